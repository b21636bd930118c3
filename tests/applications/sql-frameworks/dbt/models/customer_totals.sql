{{ config(materialized='table', indexes=[{'columns': ['name'], 'unique': true}]) }}

select name, coalesce(sum(amount), 0) as total
from {{ ref('customers') }} c left join {{ ref('paid_orders') }} on customer = c.id
group by name
