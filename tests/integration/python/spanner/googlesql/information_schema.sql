-- The schema
CREATE SEQUENCE review_ids OPTIONS (sequence_kind = 'bit_reversed_positive')
CREATE TABLE Singers (id INT64 NOT NULL, Name STRING(20) NOT NULL, Rank INT64 DEFAULT (7), Loud STRING(20) AS (UPPER(Name)) STORED, CONSTRAINT Positive CHECK (Rank > 0)) PRIMARY KEY (id)
CREATE TABLE albums (id INT64 NOT NULL, number INT64, Title STRING(MAX)) PRIMARY KEY (id, number DESC), INTERLEAVE IN PARENT Singers ON DELETE CASCADE
CREATE TABLE reviews (Singer INT64, id INT64 DEFAULT (GET_NEXT_SEQUENCE_VALUE(SEQUENCE review_ids)), Album INT64, Written TIMESTAMP OPTIONS (allow_commit_timestamp = true), CONSTRAINT ToSinger FOREIGN KEY (Singer) REFERENCES Singers (id) ON DELETE CASCADE) PRIMARY KEY (Singer, id), ROW DELETION POLICY (OLDER_THAN(Written, INTERVAL 30 DAY))
CREATE TABLE kinds (B BOOL, F FLOAT64, G FLOAT32, N NUMERIC, Y BYTES(5), D DATE, J JSON, A ARRAY<STRING(3)>) PRIMARY KEY (D)
CREATE UNIQUE INDEX ByName ON Singers (Name) STORING (Rank)
CREATE NULL_FILTERED INDEX ByTitle ON albums (id, Title DESC), INTERLEAVE IN Singers
CREATE VIEW ranked SQL SECURITY INVOKER AS SELECT s.id, s.Name FROM Singers AS s WHERE s.Rank > 1
-- Whole tables, without the indexes that Spanner creates for foreign keys, because their names contain a hash
SELECT * FROM INFORMATION_SCHEMA.SCHEMATA WHERE SCHEMA_NAME = ''
SELECT * FROM INFORMATION_SCHEMA.TABLES WHERE TABLE_SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.COLUMNS WHERE TABLE_SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.COLUMN_OPTIONS WHERE TABLE_SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.INDEXES WHERE TABLE_SCHEMA = '' AND NOT SPANNER_IS_MANAGED
SELECT * FROM INFORMATION_SCHEMA.INDEX_COLUMNS WHERE TABLE_SCHEMA = '' AND INDEX_NAME NOT LIKE 'IDX%'
SELECT * FROM INFORMATION_SCHEMA.TABLE_CONSTRAINTS WHERE TABLE_SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.KEY_COLUMN_USAGE WHERE TABLE_SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.CONSTRAINT_COLUMN_USAGE WHERE TABLE_SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.VIEWS WHERE TABLE_SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.CHECK_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.SEQUENCES WHERE SCHEMA = ''
SELECT * FROM INFORMATION_SCHEMA.DATABASE_OPTIONS WHERE SCHEMA_NAME = ''
SELECT * FROM INFORMATION_SCHEMA.MISSING
SELECT * FROM TABLES
-- Queries of Google's client and its DB-API
SELECT TABLE_NAME FROM INFORMATION_SCHEMA.TABLES WHERE TABLE_SCHEMA = @schema AND SPANNER_STATE = 'COMMITTED' -- with {"schema STRING": ""}
SELECT table_name FROM information_schema.tables WHERE table_catalog = '' AND table_schema = @table_schema AND table_type = 'BASE TABLE' -- with {"table_schema STRING": ""}
SELECT table_name FROM information_schema.tables WHERE table_catalog = '' AND table_schema = @table_schema -- with {"table_schema STRING": ""}
SELECT COLUMN_NAME, IS_NULLABLE, SPANNER_TYPE FROM INFORMATION_SCHEMA.COLUMNS WHERE TABLE_SCHEMA = @schema_name AND TABLE_NAME = @table_name -- with {"schema_name STRING": "", "table_name STRING": "kinds"}
SELECT EXISTS( SELECT TABLE_NAME FROM INFORMATION_SCHEMA.TABLES WHERE TABLE_SCHEMA = @schema_name AND TABLE_NAME = @table_id ) -- with {"schema_name STRING": "", "table_id STRING": "Singers"}
-- Queries of sqlalchemy-spanner
ALTER TABLE reviews ADD CONSTRAINT ToAlbum FOREIGN KEY (Singer, Album) REFERENCES albums (id, number)
SELECT true FROM INFORMATION_SCHEMA.TABLES WHERE TABLE_SCHEMA="" AND TABLE_NAME="Singers" LIMIT 1
SELECT true FROM INFORMATION_SCHEMA.SEQUENCES WHERE NAME="review_ids" AND SCHEMA="" LIMIT 1
SELECT schema_name FROM information_schema.schemata
SELECT table_name FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND table_schema = ''
SELECT true FROM INFORMATION_SCHEMA.TABLES WHERE TABLE_SCHEMA="" AND TABLE_NAME="missing" LIMIT 1
SELECT table_name FROM information_schema.views WHERE TABLE_SCHEMA=''
SELECT view_definition FROM information_schema.views WHERE TABLE_SCHEMA='' AND TABLE_NAME='ranked'
SELECT name FROM information_schema.sequences WHERE SCHEMA=''
SELECT ccu.CONSTRAINT_NAME, ccu.COLUMN_NAME FROM INFORMATION_SCHEMA.TABLE_CONSTRAINTS AS tc JOIN INFORMATION_SCHEMA.CONSTRAINT_COLUMN_USAGE AS ccu USING (TABLE_CATALOG, TABLE_SCHEMA, CONSTRAINT_NAME) WHERE tc.TABLE_NAME="Singers" AND tc.TABLE_SCHEMA="" AND tc.CONSTRAINT_TYPE = "UNIQUE" AND tc.CONSTRAINT_NAME IS NOT NULL
SELECT col.table_schema, col.table_name, col.column_name, col.spanner_type, col.is_nullable, col.generation_expression, col.column_default FROM information_schema.columns as col JOIN information_schema.tables AS t USING (TABLE_CATALOG, TABLE_SCHEMA, TABLE_NAME) WHERE (col.table_name = 'reviews' OR col.table_name = 'albums' OR col.table_name = 'kinds' OR col.table_name = 'Singers' OR col.table_name = 'ranked') AND (t.table_type = 'BASE TABLE' OR t.table_type = 'VIEW') AND col.table_schema = '' AND col.table_catalog = '' ORDER BY col.table_catalog, col.table_schema, col.table_name, col.ordinal_position
SELECT tc.table_schema, tc.table_name, kcu.column_name FROM INFORMATION_SCHEMA.TABLE_CONSTRAINTS AS tc JOIN INFORMATION_SCHEMA.KEY_COLUMN_USAGE AS kcu USING (TABLE_CATALOG, TABLE_SCHEMA, CONSTRAINT_NAME) JOIN information_schema.tables AS t ON tc.TABLE_CATALOG = t.TABLE_CATALOG AND tc.TABLE_SCHEMA = t.TABLE_SCHEMA AND tc.TABLE_NAME = t.TABLE_NAME WHERE (tc.table_name = 'reviews' OR tc.table_name = 'albums' OR tc.table_name = 'kinds' OR tc.table_name = 'Singers' OR tc.table_name = 'ranked') AND (t.table_type = 'BASE TABLE' OR t.table_type = 'VIEW') AND tc.table_schema = '' AND tc.CONSTRAINT_TYPE = "PRIMARY KEY" ORDER BY tc.table_catalog ASC, tc.table_schema ASC, tc.table_name ASC, kcu.ordinal_position ASC
SELECT tc.table_schema, tc.table_name, tc.constraint_name, tc_uq.table_name, tc_uq.table_schema, ARRAY( SELECT (kcu.column_name, kcu_uq.column_name) FROM information_schema.key_column_usage AS kcu JOIN information_schema.key_column_usage AS kcu_uq ON kcu_uq.constraint_catalog = rc.unique_constraint_catalog AND kcu_uq.constraint_schema = rc.unique_constraint_schema AND kcu_uq.constraint_name = rc.unique_constraint_name AND kcu_uq.ordinal_position = kcu.ordinal_position WHERE kcu.constraint_catalog = tc.constraint_catalog AND kcu.constraint_schema = tc.constraint_schema AND kcu.constraint_name = tc.constraint_name ORDER BY kcu.ordinal_position ) FROM information_schema.table_constraints AS tc JOIN information_schema.referential_constraints AS rc ON rc.constraint_catalog = tc.constraint_catalog AND rc.constraint_schema = tc.constraint_schema AND rc.constraint_name = tc.constraint_name JOIN information_schema.table_constraints AS tc_uq ON tc_uq.constraint_catalog = rc.unique_constraint_catalog AND tc_uq.constraint_schema = rc.unique_constraint_schema AND tc_uq.constraint_name = rc.unique_constraint_name JOIN information_schema.tables AS t ON t.table_catalog = tc.table_catalog AND t.table_schema = tc.table_schema AND t.table_name = tc.table_name WHERE (tc.table_name = 'reviews' OR tc.table_name = 'albums' OR tc.table_name = 'kinds' OR tc.table_name = 'Singers' OR tc.table_name = 'ranked') AND (t.table_type = 'BASE TABLE' OR t.table_type = 'VIEW') AND tc.table_schema = '' AND tc.constraint_type = "FOREIGN KEY"
SELECT i.table_schema, i.table_name, i.index_name, ARRAY( SELECT ic.column_name FROM information_schema.index_columns ic WHERE ic.index_name = i.index_name AND ic.table_catalog = i.table_catalog AND ic.table_schema = i.table_schema AND ic.table_name = i.table_name AND ic.column_ordering is not null ORDER BY ic.ordinal_position ) as columns, i.is_unique, ARRAY( SELECT ic.column_ordering FROM information_schema.index_columns ic WHERE ic.index_name = i.index_name AND ic.table_catalog = i.table_catalog AND ic.table_schema = i.table_schema AND ic.table_name = i.table_name AND ic.column_ordering is not null ORDER BY ic.ordinal_position ) as column_orderings, ARRAY( SELECT storing.column_name FROM information_schema.index_columns storing WHERE storing.index_name = i.index_name AND storing.table_catalog = i.table_catalog AND storing.table_schema = i.table_schema AND storing.table_name = i.table_name AND storing.column_ordering is null ORDER BY storing.ordinal_position ) as storing_columns, FROM information_schema.indexes as i JOIN information_schema.tables AS t ON i.table_catalog = t.table_catalog AND i.table_schema = t.table_schema AND i.table_name = t.table_name WHERE (i.table_name = 'reviews' OR i.table_name = 'albums' OR i.table_name = 'kinds' OR i.table_name = 'Singers' OR i.table_name = 'ranked') AND (t.table_type = 'BASE TABLE' OR t.table_type = 'VIEW') AND i.table_schema = '' AND i.index_type != 'PRIMARY_KEY' AND i.index_type != 'SEARCH' AND i.spanner_is_managed = FALSE GROUP BY i.table_catalog, i.table_schema, i.table_name, i.index_name, i.is_unique ORDER BY i.index_name
