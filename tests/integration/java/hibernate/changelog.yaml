# Liquibase creates the tables of `Shop.java`. It derives the statements that undo each change, unless a change has `rollback`.
databaseChangeLog:
  - changeSet:
      id: tables
      author: shop
      changes:
        - createSequence: {sequenceName: purchase_seq, incrementBy: 50}
        - createTable:
            tableName: customer
            remarks: People who buy
            columns:
              - column: {name: id, type: bigint, autoIncrement: true, constraints: {primaryKey: true}}
              - column: {name: login, type: varchar(20), constraints: {nullable: false, unique: true}}
        - createTable:
            tableName: product
            columns:
              - column: {name: id, type: uuid, constraints: {primaryKey: true}}
              - column: {name: name, type: varchar(255)}
              - column: {name: price, type: int, defaultValueNumeric: 0}
        - createTable:
            tableName: purchase
            columns:
              - column: {name: id, type: bigint, constraints: {primaryKey: true}}
              - column: {name: placed, type: timestamp with time zone, defaultValueComputed: now()}
              - column: {name: customer_id, type: bigint, constraints: {foreignKeyName: buyer, references: customer(id)}}
        - createTable:
            tableName: purchase_product
            columns:
              - column: {name: purchase_id, type: bigint, constraints: {primaryKey: true, foreignKeyName: whole, references: purchase(id)}}
              - column: {name: products_id, type: uuid, constraints: {primaryKey: true, foreignKeyName: part, references: product(id)}}
  - changeSet:
      id: first-customer
      author: shop
      changes:
        - insert: {tableName: customer, columns: [column: {name: login, value: ann}]}
      rollback:
        - delete: {tableName: customer}
  - changeSet:
      id: names-and-versions
      author: shop
      preConditions:
        - foreignKeyConstraintExists: {foreignKeyTableName: purchase, foreignKeyName: buyer}
        - not: [indexExists: {indexName: purchases_of_customer}]
      changes:
        - renameColumn: {tableName: customer, oldColumnName: login, newColumnName: name}
        - addColumn: {tableName: customer, columns: [column: {name: version, type: int}]}
        - addNotNullConstraint: {tableName: customer, columnName: version, defaultNullValue: 0}
        - createIndex:
            tableName: purchase
            indexName: purchases_of_customer
            columns: [column: {name: customer_id}, column: {name: placed, descending: true}]
        - createView: {viewName: buyers, selectQuery: SELECT DISTINCT name FROM customer c JOIN purchase ON customer_id = c.id}
  - changeSet:
      id: cents
      author: shop
      changes:
        - modifyDataType: {tableName: product, columnName: price, newDataType: "numeric(9, 2)"}
      rollback:
        - modifyDataType: {tableName: product, columnName: price, newDataType: int}
