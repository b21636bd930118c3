models:
  - name: paid_orders
    description: Orders that are paid
    columns:
      - name: id
        data_tests: [unique, not_null]
      - name: customer
        description: The buyer
        data_tests:
          - relationships: {arguments: {to: ref('customers'), field: id}}
  - name: customer_totals
    columns:
      - name: name
        data_tests:
          - accepted_values: {arguments: {values: [ann, bob]}}
