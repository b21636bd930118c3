CREATE TABLE kinds (id int PRIMARY KEY);
> CREATE TABLE
INSERT INTO kinds VALUES (1), (2);
> INSERT 0 2
CREATE TABLE log (id int, day date NOT NULL, kind int REFERENCES kinds ON DELETE CASCADE, note text CHECK (note <> ''), PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
> CREATE TABLE
CREATE TABLE log_old PARTITION OF log FOR VALUES FROM (MINVALUE) TO ('2021-01-01');
> CREATE TABLE
CREATE TABLE log_new PARTITION OF log FOR VALUES FROM ('2021-01-01') TO ('2024-01-01') PARTITION BY HASH (id);
> CREATE TABLE
CREATE TABLE log_even PARTITION OF log_new FOR VALUES WITH (modulus 2, remainder 0);
> CREATE TABLE
CREATE TABLE log_odd PARTITION OF log_new FOR VALUES WITH (modulus 2, remainder 1);
> CREATE TABLE
CREATE TABLE overlapping PARTITION OF log FOR VALUES FROM ('2020-06-01') TO ('2020-08-01');
> ERROR 42P17
CREATE INDEX ON log (note);
> CREATE INDEX
CREATE UNIQUE INDEX ON log (note);
> ERROR 0A000
INSERT INTO log SELECT n, date '2020-01-01' + 120 * n, 1 + n % 2, n FROM generate_series(1, 8) n;
> INSERT 0 8
SELECT tableoid::regclass, id FROM log ORDER BY id;
> [tableoid regclass, id int4]
> log_old|1
> log_old|2
> log_old|3
> log_odd|4
> log_odd|5
> log_odd|6
> log_odd|7
> log_odd|8
INSERT INTO log VALUES (9, '2030-01-01');
> ERROR 23514
INSERT INTO log_old VALUES (9, '2022-01-01');
> ERROR 23514
INSERT INTO log VALUES (9, '2022-01-01', 3);
> ERROR 23503
INSERT INTO log_old VALUES (9, '2000-01-01', 1, '');
> ERROR 23514
CREATE TABLE log_rest PARTITION OF log DEFAULT;
> CREATE TABLE
INSERT INTO log VALUES (9, '2030-01-01') RETURNING tableoid::regclass;
> [tableoid regclass]
> log_rest
CREATE TABLE log_later PARTITION OF log FOR VALUES FROM ('2029-01-01') TO (MAXVALUE);
> ERROR 23514
UPDATE log SET day = '2023-01-01' WHERE id = 1 RETURNING tableoid::regclass, id;
> [tableoid regclass, id int4]
> log_even|1
UPDATE log_old SET day = '2023-01-01';
> ERROR 23514
INSERT INTO log VALUES (1, '2023-01-01', 1, 'again') ON CONFLICT (id, day) DO UPDATE SET note = excluded.note RETURNING note;
> [note text]
> again
MERGE INTO log USING (VALUES (2), (20)) v (n) ON id = n WHEN MATCHED THEN UPDATE SET day = '2040-01-01' WHEN NOT MATCHED THEN INSERT VALUES (n, '2001-01-01');
> MERGE 2
SELECT id FROM log WHERE day >= '2021-01-01' AND day < '2022-01-01' ORDER BY id;
> [id int4]
> 4
> 5
> 6
SELECT id FROM log WHERE day IN ('2040-01-01', '2001-01-01') OR day IS NULL ORDER BY id;
> [id int4]
> 2
> 20
SELECT count(*) FROM ONLY log;
> [count int8]
> 0
DELETE FROM kinds WHERE id = 2;
> DELETE 1
SELECT tableoid::regclass, id FROM log ORDER BY id;
> [tableoid regclass, id int4]
> log_rest|2
> log_odd|4
> log_odd|6
> log_odd|8
> log_rest|9
> log_old|20
ALTER TABLE log ADD size int DEFAULT 5;
> ALTER TABLE
ALTER TABLE log ALTER size TYPE bigint;
> ALTER TABLE
ALTER TABLE log RENAME size TO bytes;
> ALTER TABLE
SELECT id, bytes FROM log_old ORDER BY id;
> [id int4, bytes int8]
> 20|5
ALTER TABLE ONLY log DROP bytes;
> ERROR 42P16
ALTER TABLE log_old DROP bytes;
> ERROR 42P16
ALTER TABLE log DROP day;
> ERROR 42P16
ALTER TABLE log DROP bytes;
> ALTER TABLE
ALTER TABLE log DETACH PARTITION log_old;
> ALTER TABLE
SELECT count(*) FROM log;
> [count int8]
> 5
ALTER TABLE log ATTACH PARTITION log_old FOR VALUES FROM ('2010-01-01') TO ('2021-01-01');
> ERROR 23514
ALTER TABLE log ATTACH PARTITION log_old FOR VALUES FROM ('2000-01-01') TO ('2021-01-01');
> ALTER TABLE
SELECT * FROM pg_partition_tree('log') ORDER BY level, relid::text;
> [relid regclass, parentrelid regclass, isleaf bool, level int4]
> log|NULL|f|0
> log_new|log|f|1
> log_old|log|t|1
> log_rest|log|t|1
> log_even|log_new|t|2
> log_odd|log_new|t|2
SELECT pg_partition_root('log_odd'), array(SELECT pg_partition_ancestors('log_odd')::text);
> [pg_partition_root regclass, array _text]
> log|{log_odd,log_new,log}
SELECT relname, relkind, pg_get_expr(relpartbound, oid), pg_get_partkeydef(oid) FROM pg_class WHERE relname LIKE 'log%' AND relkind IN ('r', 'p') ORDER BY 1;
> [relname name, relkind char, pg_get_expr text, pg_get_partkeydef text]
> log|p|NULL|RANGE (day)
> log_even|r|FOR VALUES WITH (modulus 2, remainder 0)|NULL
> log_new|p|FOR VALUES FROM ('2021-01-01') TO ('2024-01-01')|HASH (id)
> log_odd|r|FOR VALUES WITH (modulus 2, remainder 1)|NULL
> log_old|r|FOR VALUES FROM ('2000-01-01') TO ('2021-01-01')|NULL
> log_rest|r|DEFAULT|NULL
SELECT pg_get_partition_constraintdef('log_old'::regclass);
> [pg_get_partition_constraintdef text]
> ((day IS NOT NULL) AND (day >= '2000-01-01'::date) AND (day < '2021-01-01'::date))
CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END';
> CREATE FUNCTION
CREATE TRIGGER guard BEFORE INSERT ON log FOR EACH ROW EXECUTE FUNCTION refuse();
> CREATE TRIGGER
INSERT INTO log_old VALUES (30, '2002-01-01');
> ERROR P0001
DROP TRIGGER guard ON log_old;
> ERROR 2BP01
DROP TRIGGER guard ON log;
> DROP TRIGGER
INSERT INTO log_old VALUES (30, '2002-01-01');
> INSERT 0 1
DROP TABLE log_new;
> DROP TABLE
SELECT id FROM log ORDER BY id;
> [id int4]
> 2
> 9
> 20
> 30
TRUNCATE log;
> TRUNCATE TABLE
SELECT count(*) FROM log_old;
> [count int8]
> 0
CREATE TABLE words (word text, n int, UNIQUE (word, n) DEFERRABLE INITIALLY DEFERRED) PARTITION BY LIST (word);
> CREATE TABLE
CREATE TABLE some_words PARTITION OF words FOR VALUES IN ('a', NULL);
> CREATE TABLE
INSERT INTO words VALUES ('a', 1), (NULL, 2);
> INSERT 0 2
SELECT n FROM words WHERE word IS NULL;
> [n int4]
> 2
BEGIN;
> BEGIN
SET CONSTRAINTS words_word_n_key IMMEDIATE;
> SET CONSTRAINTS
INSERT INTO words VALUES ('a', 1);
> ERROR 23505
ROLLBACK;
> ROLLBACK
DROP TABLE words;
> DROP TABLE
SELECT to_regclass('some_words');
> [to_regclass regclass]
> NULL

-- Numbers get the partitions that they get in PostgreSQL, so that a dump loads.
CREATE TABLE by_amount (amount numeric, weight float8, share float4) PARTITION BY HASH (amount, weight, share);
> CREATE TABLE
CREATE TABLE by_amount_0 PARTITION OF by_amount FOR VALUES WITH (MODULUS 3, REMAINDER 0);
> CREATE TABLE
CREATE TABLE by_amount_1 PARTITION OF by_amount FOR VALUES WITH (MODULUS 3, REMAINDER 1);
> CREATE TABLE
CREATE TABLE by_amount_2 PARTITION OF by_amount FOR VALUES WITH (MODULUS 3, REMAINDER 2);
> CREATE TABLE
INSERT INTO by_amount (amount) SELECT unnest('{0,0.00,1,1.50,1.5,-1.5,0.0001,0.00001,10000,12345678.9,1e40,NaN,Infinity}'::numeric[]);
> INSERT 0 13
INSERT INTO by_amount (weight) SELECT unnest('{0,-0,1,-2.5,1e100,NaN,-Infinity}'::float8[]);
> INSERT 0 7
INSERT INTO by_amount (share) SELECT unnest('{0,0.1,3,-7,NaN}'::float4[]);
> INSERT 0 5
SELECT tableoid::regclass::text AS part, * FROM by_amount;
> [part text, amount numeric, weight float8, share float4]
> by_amount_0|-1.5|NULL|NULL
> by_amount_0|0.00001|NULL|NULL
> by_amount_0|1.50|NULL|NULL
> by_amount_0|1.5|NULL|NULL
> by_amount_0|10000000000000000000000000000000000000000|NULL|NULL
> by_amount_0|12345678.9|NULL|NULL
> by_amount_0|Infinity|NULL|NULL
> by_amount_0|NULL|-0|NULL
> by_amount_0|NULL|-2.5|NULL
> by_amount_0|NULL|0|NULL
> by_amount_0|NULL|1e+100|NULL
> by_amount_0|NULL|NULL|0
> by_amount_0|NaN|NULL|NULL
> by_amount_1|1|NULL|NULL
> by_amount_1|NULL|-Infinity|NULL
> by_amount_1|NULL|1|NULL
> by_amount_1|NULL|NULL|-7
> by_amount_1|NULL|NULL|NaN
> by_amount_1|NULL|NaN|NULL
> by_amount_2|0.0001|NULL|NULL
> by_amount_2|0.00|NULL|NULL
> by_amount_2|0|NULL|NULL
> by_amount_2|10000|NULL|NULL
> by_amount_2|NULL|NULL|0.1
> by_amount_2|NULL|NULL|3
SELECT amount FROM by_amount WHERE amount = 1.500 AND weight IS NULL AND share IS NULL;
> [amount numeric]
> 1.5
> 1.50

-- A view of a partitioned table is updatable.
CREATE TABLE reading (day int PRIMARY KEY, value text DEFAULT 'none') PARTITION BY RANGE (day);
> CREATE TABLE
CREATE VIEW early_readings AS SELECT value AS v, day FROM reading WHERE day < 15;
> CREATE VIEW
DELETE FROM early_readings;
> DELETE 0
INSERT INTO early_readings VALUES ('a', 1);
> ERROR 23514
CREATE TABLE reading_1 PARTITION OF reading FOR VALUES FROM (0) TO (10);
> CREATE TABLE
CREATE TABLE reading_2 PARTITION OF reading FOR VALUES FROM (10) TO (20);
> CREATE TABLE
INSERT INTO early_readings VALUES ('a', 1), (DEFAULT, 2), ('c', 11), ('d', 17) RETURNING *;
> [v text, day int4]
> a|1
> c|11
> d|17
> none|2
INSERT INTO early_readings VALUES ('b', 2) ON CONFLICT (day) DO UPDATE SET v = excluded.v RETURNING *;
> [v text, day int4]
> b|2
UPDATE early_readings SET day = 12 WHERE v = 'a' RETURNING *;
> [v text, day int4]
> a|12
UPDATE early_readings SET v = upper(v);
> UPDATE 3
DELETE FROM early_readings WHERE day > 11 RETURNING v;
> [v text]
> A
SELECT tableoid::regclass::text AS part, * FROM reading;
> [part text, day int4, value text]
> reading_1|2|B
> reading_2|11|C
> reading_2|17|d
CREATE VIEW both_readings AS TABLE reading_1 UNION ALL TABLE reading_2;
> CREATE VIEW
DELETE FROM both_readings;
> ERROR 55000
SELECT table_name::text, is_updatable::text FROM information_schema.views WHERE table_name LIKE '%readings';
> [table_name text, is_updatable text]
> both_readings|NO
> early_readings|YES

-- An attached table keeps the order of its columns.
CREATE TABLE reading (gone int, day int NOT NULL, value text, twice int GENERATED ALWAYS AS (day * 2) STORED) PARTITION BY RANGE (day);
> ERROR 42P07
ALTER TABLE reading DROP gone;
> ERROR 42703
CREATE TABLE turned (value text DEFAULT 'none' CHECK (value <> ''), twice int GENERATED ALWAYS AS (day * 2) STORED, day int PRIMARY KEY);
> CREATE TABLE
COMMENT ON COLUMN turned.value IS 'measured';
> COMMENT
INSERT INTO turned VALUES ('a', DEFAULT, 11);
> INSERT 0 1
ALTER TABLE reading ATTACH PARTITION turned FOR VALUES FROM (10) TO (20);
> ERROR 42804
CREATE FUNCTION note_row() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.value := NEW::text; RETURN NEW; END';
> CREATE FUNCTION
CREATE TRIGGER noted BEFORE UPDATE OF value ON reading FOR EACH ROW EXECUTE FUNCTION note_row();
> CREATE TRIGGER
INSERT INTO turned VALUES ('b', DEFAULT, 12) RETURNING *;
> [value text, twice int4, day int4]
> b|24|12
INSERT INTO reading VALUES (13, 'c') RETURNING *;
> [day int4, value text]
> 13|c
UPDATE reading SET value = 'd' WHERE day = 13 RETURNING *;
> [day int4, value text]
> 13|(13,d)
SELECT *, turned::text, to_json(turned), ('(x,2,1)'::turned).day FROM turned;
> [value text, twice int4, day int4, turned text, to_json json, day int4]
> a|22|11|(a,22,11)|{"value":"a","twice":22,"day":11}|1
> b|24|12|(b,24,12)|{"value":"b","twice":24,"day":12}|1
SELECT *, reading::text FROM reading;
> [day int4, value text, reading text]
> 11|C|(11,C)
> 13|(13,d)|(13,"(13,d)")
> 17|d|(17,d)
> 2|B|(2,B)
SELECT attname, attnum, col_description(attrelid, attnum), pg_get_expr(adbin, adrelid) FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) WHERE attrelid = 'turned'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY 2;
> [attname name, attnum int2, col_description text, pg_get_expr text]
> value|1|measured|'none'::text
> twice|2|NULL|(day * 2)
> day|3|NULL|NULL
SELECT conname, conkey FROM pg_constraint WHERE conrelid = 'turned'::regclass;
> [conname name, conkey _int2]
> turned_pkey|{3}
> turned_value_check|{1}
SELECT indkey, tgattr FROM pg_index JOIN pg_trigger ON tgrelid = indrelid WHERE indrelid = 'turned'::regclass;
> [indkey int2vector, tgattr int2vector]
ALTER TABLE reading ADD later int DEFAULT 7;
> ALTER TABLE
CREATE TABLE like_turned (LIKE turned INCLUDING ALL);
> CREATE TABLE
INSERT INTO like_turned VALUES ('e', DEFAULT, 1) RETURNING *;
> [value text, twice int4, day int4]
> e|2|1
ALTER TABLE reading DETACH PARTITION turned;
> ERROR 42P01
SELECT * FROM turned;
> [value text, twice int4, day int4]
> a|22|11
> b|24|12
SELECT column_name FROM information_schema.columns WHERE table_name = 'turned' ORDER BY ordinal_position;
> [column_name name]
> value
> twice
> day
CREATE VIEW turned_days AS SELECT day, value FROM turned WHERE twice > 22;
> CREATE VIEW
SELECT * FROM turned_days;
> [day int4, value text]
> 12|b
ALTER TABLE turned DROP value;
> ERROR 2BP01
CREATE TRIGGER noted BEFORE INSERT ON turned FOR EACH ROW WHEN (NEW.day = 14) EXECUTE FUNCTION note_row();
> CREATE TRIGGER
INSERT INTO turned (day) VALUES (14), (15) RETURNING day, value LIKE '(%';
> [day int4, ?column? bool]
> 14|t
> 15|f
