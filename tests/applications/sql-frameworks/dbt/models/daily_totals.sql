{{ config(materialized='incremental', unique_key='day', on_schema_change='append_new_columns') }}

select day, sum(amount) as total from {{ ref('paid_orders') }}
{% if is_incremental() %} where day >= (select max(day) from {{ this }}) {% endif %}
group by day
