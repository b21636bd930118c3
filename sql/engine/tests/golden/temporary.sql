-- A temporary table hides a permanent one.
CREATE TABLE t (id int PRIMARY KEY);
> CREATE TABLE
INSERT INTO t VALUES (7);
> INSERT 0 1
SELECT pg_my_temp_schema() = 0;
> [?column? bool]
> t
SELECT * FROM pg_temp.t;
> ERROR 42P01
CREATE TEMP TABLE t (id serial PRIMARY KEY, n int UNIQUE CHECK (n > 0), s text DEFAULT 'x');
> CREATE TABLE
INSERT INTO t (n) VALUES (1), (2), (3) RETURNING *;
> [id int4, n int4, s text]
> 1|1|x
> 2|2|x
> 3|3|x
INSERT INTO t (n) VALUES (1);
> ERROR 23505
INSERT INTO t (n) VALUES (0);
> ERROR 23514
SELECT * FROM public.t;
> [id int4]
> 7
SELECT n FROM pg_temp.t ORDER BY id DESC;
> [n int4]
> 3
> 2
> 1
SELECT current_schema(), 't'::regclass = 'pg_temp.t'::regclass, 'public.t'::regclass;
> [current_schema name, ?column? bool, regclass regclass]
> public|t|public.t
SELECT relname, relkind, relpersistence, pg_table_is_visible(oid) FROM pg_class WHERE relnamespace = pg_my_temp_schema();
> [relname name, relkind char, relpersistence char, pg_table_is_visible bool]
> t_id_seq|S|t|t
> t_n_key|i|t|t
> t_pkey|i|t|t
> t|r|t|t
SELECT table_type FROM information_schema.tables WHERE table_name = 't';
> [table_type varchar]
> BASE TABLE
> LOCAL TEMPORARY
CREATE TEMP TABLE public.e (a int);
> ERROR 42P16
CREATE TEMPORARY TABLE IF NOT EXISTS t (a int);
> CREATE TABLE

-- Changes follow transactions and savepoints.
BEGIN;
> BEGIN
UPDATE t SET n = n + 10 WHERE n < 3;
> UPDATE 2
DELETE FROM t WHERE n = 3;
> DELETE 1
SAVEPOINT s;
> SAVEPOINT
TRUNCATE t;
> TRUNCATE TABLE
DROP TABLE t;
> DROP TABLE
CREATE TEMP TABLE other (a int);
> CREATE TABLE
ROLLBACK TO s;
> ROLLBACK
SELECT n FROM t ORDER BY n DESC;
> [n int4]
> 12
> 11
SELECT * FROM other;
> ERROR 42P01
ROLLBACK;
> ROLLBACK
SELECT n FROM t WHERE n >= 2;
> [n int4]
> 2
> 3
BEGIN;
> BEGIN
CREATE TABLE permanent (a int);
> CREATE TABLE
CREATE LOCAL TEMP TABLE copy AS SELECT n FROM t;
> SELECT 3
INSERT INTO permanent SELECT n FROM copy;
> INSERT 0 3
COMMIT;
> COMMIT
SELECT * FROM permanent NATURAL JOIN (SELECT n AS a FROM copy) c;
> [a int4]
> 1
> 2
> 3
CREATE INDEX CONCURRENTLY ON copy (n);
> CREATE INDEX
ALTER TABLE copy ADD m int DEFAULT 4, ALTER n TYPE text, ADD PRIMARY KEY (n);
> ALTER TABLE
SELECT * FROM copy WHERE n = '2' FOR UPDATE SKIP LOCKED;
> [n text, m int4]
> 2|4
ANALYZE copy;
> ANALYZE
BEGIN READ ONLY;
> BEGIN
LOCK TABLE copy;
> LOCK TABLE
INSERT INTO t (n) VALUES (9) RETURNING n;
> [n int4]
> 9
DELETE FROM permanent;
> ERROR 25006
ROLLBACK;
> ROLLBACK

-- Temporary and permanent objects.
CREATE TEMP TABLE e (a int REFERENCES public.t);
> ERROR 42P16
CREATE TABLE e (a int REFERENCES t);
> ERROR 42P16
CREATE TEMP TABLE child (a int REFERENCES t ON DELETE CASCADE);
> CREATE TABLE
INSERT INTO child VALUES (1), (2);
> INSERT 0 2
INSERT INTO child VALUES (99);
> ERROR 23503
DELETE FROM t WHERE id = 1;
> DELETE 1
CREATE VIEW v AS SELECT * FROM child;
> CREATE VIEW
CREATE VIEW public.e AS SELECT * FROM child;
> ERROR 42P16
SELECT a, relpersistence FROM v, pg_class WHERE relname = 'v';
> [a int4, relpersistence char]
> 2|t
CREATE TEMP VIEW w AS SELECT * FROM permanent;
> CREATE VIEW
DROP TABLE permanent;
> ERROR 2BP01
CREATE TEMP SEQUENCE q START 5;
> CREATE SEQUENCE
SELECT nextval('q'), nextval('q');
> [nextval int8, nextval int8]
> 5|6
CREATE TYPE pg_temp.mood AS ENUM ('sad', 'ok');
> CREATE TYPE
CREATE TABLE pg_temp.typed (m mood);
> CREATE TABLE
INSERT INTO typed VALUES ('ok') RETURNING m > 'sad';
> [?column? bool]
> t

-- ON COMMIT.
CREATE TABLE e (a int) ON COMMIT DROP;
> ERROR 42P16
CREATE TEMP TABLE emptied (a int PRIMARY KEY) ON COMMIT DELETE ROWS;
> CREATE TABLE
INSERT INTO emptied VALUES (1);
> INSERT 0 1
SELECT * FROM emptied;
> [a int4]
BEGIN;
> BEGIN
INSERT INTO emptied VALUES (1);
> INSERT 0 1
CREATE TEMP TABLE dropped ON COMMIT DROP AS SELECT * FROM emptied;
> SELECT 1
SELECT * FROM dropped;
> [a int4]
> 1
SAVEPOINT s;
> SAVEPOINT
DROP TABLE dropped, emptied;
> DROP TABLE
ROLLBACK TO s;
> ROLLBACK
COMMIT;
> COMMIT
SELECT * FROM emptied;
> [a int4]
SELECT * FROM dropped;
> ERROR 42P01
CREATE TEMP TABLE e (a int REFERENCES emptied);
> ERROR 0A000

-- DISCARD.
DISCARD TEMP;
> DISCARD TEMP
SELECT * FROM t;
> [id int4]
> 7
CREATE TEMP TABLE t (a text);
> CREATE TABLE
SELECT * FROM t;
> [a text]
DISCARD ALL;
> DISCARD ALL
SELECT * FROM t;
> [id int4]
> 7

-- The OID of a discarded sequence is used again.
DISCARD TEMP;
> DISCARD TEMP
CREATE TEMP SEQUENCE again;
> CREATE SEQUENCE
SELECT nextval('again');
> [nextval int8]
> 1
DISCARD TEMP;
> DISCARD TEMP
CREATE TEMP SEQUENCE again;
> CREATE SEQUENCE
SELECT currval('again');
> ERROR 55000
DROP SCHEMA pg_temp CASCADE;
> ERROR 3F000
