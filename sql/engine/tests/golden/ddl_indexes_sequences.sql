-- Indexes.
CREATE TABLE t (id int PRIMARY KEY, a int, b text, j json);
> CREATE TABLE
INSERT INTO t SELECT i, i % 3, CASE WHEN i > 2 THEN 'b' || i END FROM generate_series(1, 6) i;
> INSERT 0 6
CREATE INDEX ON t (a);
> CREATE INDEX
CREATE INDEX ON t (a DESC NULLS LAST);
> CREATE INDEX
CREATE INDEX ON t (a, b, a);
> CREATE INDEX
CREATE UNIQUE INDEX CONCURRENTLY ON t (b);
> CREATE INDEX
CREATE UNIQUE INDEX e ON t (a);
> ERROR 23505
CREATE INDEX t ON t (a);
> ERROR 42P07
CREATE INDEX IF NOT EXISTS t_a_idx ON t (b);
> CREATE INDEX
CREATE INDEX ON t (nothing);
> ERROR 42703
CREATE INDEX ON nothing (a);
> ERROR 42P01
CREATE INDEX ON t (j);
> ERROR 42704
CREATE INDEX ON t (a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a, a);
> ERROR 54011
SELECT indexdef FROM pg_indexes WHERE tablename = 't' ORDER BY indexname;
> [indexdef text]
> CREATE INDEX t_a_b_a1_idx ON public.t USING btree (a, b, a)
> CREATE INDEX t_a_idx ON public.t USING btree (a)
> CREATE INDEX t_a_idx1 ON public.t USING btree (a DESC NULLS LAST)
> CREATE UNIQUE INDEX t_b_idx ON public.t USING btree (b)
> CREATE UNIQUE INDEX t_pkey ON public.t USING btree (id)
SELECT id FROM t WHERE a = 1 ORDER BY id;
> [id int4]
> 1
> 4
SELECT id FROM t WHERE b = 'b4';
> [id int4]
> 4
INSERT INTO t VALUES (7, 1, 'b4');
> ERROR 23505
BEGIN;
> BEGIN
CREATE INDEX CONCURRENTLY ON t (b);
> ERROR 25001
ROLLBACK;
> ROLLBACK
ALTER INDEX t_b_idx RENAME TO t_pkey;
> ERROR 42P07
ALTER INDEX t_b_idx RENAME TO by_b;
> ALTER INDEX
ALTER TABLE t_pkey RENAME TO t_key;
> ALTER TABLE
INSERT INTO t VALUES (1);
> ERROR 23505
DROP INDEX t_key;
> ERROR 2BP01
DROP INDEX t;
> ERROR 42809
DROP TABLE by_b;
> ERROR 42809
DROP INDEX nothing;
> ERROR 42704
DROP INDEX IF EXISTS nothing, by_b, t_a_idx;
> DROP INDEX
INSERT INTO t VALUES (7, 1, 'b4');
> INSERT 0 1
SELECT id FROM t WHERE a = 1 ORDER BY id;
> [id int4]
> 1
> 4
> 7
-- Options of sequences.
CREATE SEQUENCE up;
> CREATE SEQUENCE
CREATE SEQUENCE down AS smallint INCREMENT -2;
> CREATE SEQUENCE
CREATE SEQUENCE ring MINVALUE 5 MAXVALUE 7 START 6 CYCLE;
> CREATE SEQUENCE
SELECT sequencename, data_type, start_value, min_value, max_value, increment_by, cycle FROM pg_sequences ORDER BY 1;
> [sequencename name, data_type regtype, start_value int8, min_value int8, max_value int8, increment_by int8, cycle bool]
> down|smallint|-1|-32768|-1|-2|f
> ring|bigint|6|5|7|1|t
> up|bigint|1|1|9223372036854775807|1|f
SELECT nextval('up'), nextval('down'), nextval('ring') FROM generate_series(1, 3);
> [nextval int8, nextval int8, nextval int8]
> 1|-1|6
> 2|-3|7
> 3|-5|5
CREATE SEQUENCE up;
> ERROR 42P07
CREATE SEQUENCE IF NOT EXISTS t;
> CREATE SEQUENCE
CREATE SEQUENCE e AS text;
> ERROR 22023
CREATE SEQUENCE e INCREMENT 0;
> ERROR 22023
CREATE SEQUENCE e AS int MAXVALUE 3000000000;
> ERROR 22023
CREATE SEQUENCE e AS smallint MINVALUE -40000;
> ERROR 22023
CREATE SEQUENCE e MINVALUE 5 MAXVALUE 5;
> ERROR 22023
CREATE SEQUENCE e START 0;
> ERROR 22023
CREATE SEQUENCE e MAXVALUE 5 START 6;
> ERROR 22023
CREATE SEQUENCE e CACHE 0;
> ERROR 22023
ALTER SEQUENCE nothing RESTART;
> ERROR 42P01
ALTER SEQUENCE IF EXISTS nothing RESTART;
> ALTER SEQUENCE
ALTER SEQUENCE t RESTART;
> ERROR 42809
ALTER SEQUENCE t RENAME TO e;
> ERROR 42809
ALTER SEQUENCE up RESTART WITH 0;
> ERROR 22023
ALTER SEQUENCE up CYCLE;
> ALTER SEQUENCE
SELECT nextval('up');
> [nextval int8]
> 4
ALTER SEQUENCE up INCREMENT 10;
> ALTER SEQUENCE
SELECT nextval('up') > 4;
> [?column? bool]
> t
ALTER SEQUENCE up RESTART WITH 50;
> ALTER SEQUENCE
ALTER SEQUENCE up MAXVALUE 2;
> ERROR 22023
SELECT nextval('up');
> [nextval int8]
> 50
ALTER SEQUENCE up START 7;
> ALTER SEQUENCE
SELECT nextval('up');
> [nextval int8]
> 60
ALTER SEQUENCE up RESTART;
> ALTER SEQUENCE
SELECT nextval('up');
> [nextval int8]
> 7
BEGIN;
> BEGIN
ALTER SEQUENCE up RESTART WITH 1000;
> ALTER SEQUENCE
SELECT nextval('up');
> [nextval int8]
> 1000
ROLLBACK;
> ROLLBACK
SELECT nextval('up');
> [nextval int8]
> 17
ALTER SEQUENCE up MINVALUE 15 START 15;
> ALTER SEQUENCE
SELECT nextval('up') > 17;
> [?column? bool]
> t
ALTER SEQUENCE down AS int;
> ALTER SEQUENCE
ALTER SEQUENCE ring NO MAXVALUE NO MINVALUE NO CYCLE;
> ALTER SEQUENCE
SELECT sequencename, data_type, start_value, min_value, max_value, increment_by, cycle FROM pg_sequences ORDER BY 1;
> [sequencename name, data_type regtype, start_value int8, min_value int8, max_value int8, increment_by int8, cycle bool]
> down|integer|-1|-2147483648|-1|-2|f
> ring|bigint|6|1|9223372036854775807|1|f
> up|bigint|15|15|9223372036854775807|10|t
-- Users and owners of sequences.
CREATE SEQUENCE s;
> CREATE SEQUENCE
CREATE TABLE u (a int DEFAULT nextval('s'), b text DEFAULT 'no. ' || nextval('s'), c int GENERATED ALWAYS AS IDENTITY, d serial);
> CREATE TABLE
ALTER SEQUENCE s RENAME TO "S 2";
> ALTER SEQUENCE
INSERT INTO u DEFAULT VALUES RETURNING *;
> [a int4, b text, c int4, d int4]
> 1|no. 2|1|1
DROP SEQUENCE "S 2";
> ERROR 2BP01
DROP SEQUENCE "S 2" CASCADE;
> DROP SEQUENCE
DROP SEQUENCE u_c_seq CASCADE;
> ERROR 2BP01
DROP SEQUENCE u_d_seq;
> ERROR 2BP01
INSERT INTO u DEFAULT VALUES RETURNING *;
> [a int4, b text, c int4, d int4]
> NULL|NULL|2|2
TRUNCATE u;
> TRUNCATE TABLE
INSERT INTO u DEFAULT VALUES RETURNING *;
> [a int4, b text, c int4, d int4]
> NULL|NULL|3|3
TRUNCATE u RESTART IDENTITY;
> TRUNCATE TABLE
INSERT INTO u DEFAULT VALUES RETURNING *;
> [a int4, b text, c int4, d int4]
> NULL|NULL|1|1
ALTER SEQUENCE u_c_seq OWNED BY NONE;
> ERROR 0A000
ALTER SEQUENCE u_d_seq OWNED BY NONE;
> ALTER SEQUENCE
ALTER SEQUENCE up OWNED BY u.nothing;
> ERROR 42703
ALTER SEQUENCE up OWNED BY u.a;
> ALTER SEQUENCE
ALTER TABLE t ALTER a SET DEFAULT nextval('up');
> ALTER TABLE
DROP TABLE u;
> ERROR 2BP01
DROP TABLE u CASCADE;
> DROP TABLE
DROP SEQUENCE t;
> ERROR 42809
DROP SEQUENCE nothing;
> ERROR 42P01
DROP SEQUENCE IF EXISTS nothing, ring;
> DROP SEQUENCE
SELECT sequencename FROM pg_sequences ORDER BY 1;
> [sequencename name]
> down
> u_d_seq

-- The options of an identity column.
CREATE TABLE ticket (id int GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME public.ticket_numbers INCREMENT BY 2), note text);
> CREATE TABLE
SELECT pg_get_serial_sequence('ticket', 'id');
> [pg_get_serial_sequence text]
> public.ticket_numbers
CREATE TABLE other_ticket (id int GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME ticket_numbers));
> ERROR 42P07
CREATE SEQUENCE named SEQUENCE NAME other;
> ERROR 42601
INSERT INTO ticket (note) VALUES ('a'), ('b') RETURNING id;
> [id int4]
> 1
> 3
ALTER TABLE ticket ALTER id RESTART WITH 100 SET INCREMENT BY 10 SET GENERATED BY DEFAULT SET NO MAXVALUE;
> ALTER TABLE
INSERT INTO ticket VALUES (DEFAULT, 'c'), (7, 'd'), (DEFAULT, 'e') RETURNING id;
> [id int4]
> 100
> 110
> 7
ALTER TABLE ticket ALTER COLUMN id RESTART, ALTER id SET GENERATED ALWAYS;
> ALTER TABLE
INSERT INTO ticket VALUES (8, 'f');
> ERROR 428C9
INSERT INTO ticket (note) VALUES ('g') RETURNING id;
> [id int4]
> 1
ALTER TABLE ticket ALTER note RESTART;
> ERROR 55000
ALTER TABLE ticket ALTER id SET MAXVALUE 0;
> ERROR 22023
ALTER TABLE ticket ALTER note SET STATISTICS -1, ALTER note SET (n_distinct = -0.02), ALTER note RESET (n_distinct);
> ALTER TABLE
ALTER TABLE ticket SET (autovacuum_enabled = false, fillfactor = 70), RESET (fillfactor);
> ALTER TABLE
ALTER TABLE ticket ALTER missing SET STATISTICS 10;
> ERROR 42703

-- The last value of a sequence belongs to no transaction.
BEGIN ISOLATION LEVEL REPEATABLE READ;
> BEGIN
CREATE SEQUENCE fresh INCREMENT -3;
> CREATE SEQUENCE
SELECT nextval('fresh'), nextval('fresh');
> [nextval int8, nextval int8]
> -1|-4
SELECT pg_sequence_last_value('fresh');
> [pg_sequence_last_value int8]
> -4
COMMIT;
> COMMIT
BEGIN;
> BEGIN
CREATE SEQUENCE adjusted;
> CREATE SEQUENCE
SELECT setval('adjusted', 40);
> [setval int8]
> 40
SELECT last_value FROM pg_sequences WHERE sequencename = 'adjusted';
> [last_value int8]
> 40
COMMIT;
> COMMIT
