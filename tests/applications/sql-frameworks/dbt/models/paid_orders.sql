select id, customer, day, (cents / 100.0)::numeric(9, 2) as amount from {{ ref('orders') }} where is_paid
