CREATE TABLE t (id int PRIMARY KEY);
> CREATE TABLE
BEGIN;
> BEGIN
INSERT INTO t VALUES (1);
> INSERT 0 1
SAVEPOINT a;
> SAVEPOINT
INSERT INTO t VALUES (2);
> INSERT 0 1
SAVEPOINT b;
> SAVEPOINT
INSERT INTO t VALUES (1);
> ERROR 23505
SELECT 1;
> ERROR 25P02
RELEASE b;
> ERROR 25P02
ROLLBACK TO b;
> ROLLBACK
SELECT * FROM t;
> [id int4]
> 1
> 2
ROLLBACK TO a;
> ROLLBACK
ROLLBACK TO b;
> ERROR 3B001
ROLLBACK TO a;
> ROLLBACK
RELEASE a;
> RELEASE
COMMIT;
> COMMIT
SELECT * FROM t;
> [id int4]
> 1
-- A failed transaction is rolled back by COMMIT.
BEGIN;
> BEGIN
INSERT INTO t VALUES (3);
> INSERT 0 1
SELECT 1 / 0;
> ERROR 22012
COMMIT;
> ROLLBACK
-- The statements of one text are one transaction.
INSERT INTO t VALUES (4); INSERT INTO t VALUES (1);
> ERROR 23505
INSERT INTO t VALUES (5); COMMIT; INSERT INTO t VALUES (6); SELECT 1 / 0;
> ERROR 22012
SELECT * FROM t;
> [id int4]
> 1
> 5
SAVEPOINT outside;
> ERROR 25P01
COMMIT;
> COMMIT
START TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY;
> START TRANSACTION
SHOW transaction_isolation;
> [transaction_isolation text]
> repeatable read
DELETE FROM t;
> ERROR 25006
ROLLBACK;
> ROLLBACK
SHOW transaction_isolation;
> [transaction_isolation text]
> read committed
BEGIN;
> BEGIN
SELECT count(*) FROM t;
> [count int8]
> 2
SET TRANSACTION ISOLATION LEVEL SERIALIZABLE;
> ERROR 25001
ROLLBACK;
> ROLLBACK
BEGIN;
> BEGIN
VACUUM t;
> ERROR 25001
ROLLBACK;
> ROLLBACK
VACUUM ANALYZE t;
> VACUUM
ANALYZE nothing;
> ERROR 42P01
-- Variables roll back.
BEGIN;
> BEGIN
SET application_name = 'inside';
> SET
SAVEPOINT a;
> SAVEPOINT
SET application_name = 'later';
> SET
ROLLBACK TO a;
> ROLLBACK
SHOW application_name;
> [application_name text]
> inside
ROLLBACK;
> ROLLBACK
SHOW application_name;
> [application_name text]
>
-- Prepared statements are planned again after a schema change.
PREPARE find AS SELECT * FROM t WHERE id = $1;
> PREPARE
PREPARE find AS SELECT 1;
> ERROR 42P05
EXECUTE find (2 + 3);
> [id int4]
> 5
EXECUTE find;
> ERROR 42601
TRUNCATE t;
> TRUNCATE TABLE
INSERT INTO t SELECT generate_series(1, 4);
> INSERT 0 4
EXECUTE find (4);
> [id int4]
> 4
ALTER TABLE t ADD note text;
> ALTER TABLE
EXECUTE find (4);
> ERROR 0A000
DEALLOCATE find;
> DEALLOCATE
EXECUTE find (4);
> ERROR 26000
PREPARE types (int8) AS SELECT $1, $2, $3 + 1.5, $4 = ANY ($5::int2[]);
> PREPARE
EXECUTE types (1, 'a', 2, 3, '{3}');
> [?column? int8, ?column? text, ?column? numeric, ?column? bool]
> 1|a|3.5|t
-- Cursors.
DECLARE c CURSOR FOR SELECT 1;
> ERROR 25P01
BEGIN;
> BEGIN
DECLARE c CURSOR FOR SELECT id FROM t ORDER BY id;
> DECLARE CURSOR
DECLARE held CURSOR WITH HOLD FOR SELECT id FROM t;
> DECLARE CURSOR
DELETE FROM t;
> DELETE 4
FETCH c;
> [id int4]
> 1
MOVE 1 IN c;
> MOVE 1
FETCH 5 FROM c;
> [id int4]
> 3
> 4
FETCH ALL FROM c;
> [id int4]
COMMIT;
> COMMIT
FETCH c;
> ERROR 34000
FETCH 1 FROM held;
> [id int4]
> 1
CLOSE held;
> CLOSE CURSOR
CLOSE held;
> ERROR 34000
SET statement_timeout = 50;
> SET
SELECT pg_sleep(10);
> ERROR 57014
SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 100000) b;
> ERROR 57014
DISCARD ALL;
> DISCARD ALL
SELECT pg_sleep(0.06);
> [pg_sleep void]
>

-- The end of a savepoint ends the cursors and the READ ONLY that began after it.
CREATE TABLE undone (id serial, v int CHECK (v > 0));
> CREATE TABLE
BEGIN;
> BEGIN
DECLARE earlier CURSOR FOR SELECT 1;
> DECLARE CURSOR
SAVEPOINT s;
> SAVEPOINT
DECLARE later CURSOR FOR SELECT 2;
> DECLARE CURSOR
ROLLBACK TO s;
> ROLLBACK
FETCH earlier;
> [?column? int4]
> 1
SET TRANSACTION READ ONLY;
> SET
RELEASE s;
> RELEASE
INSERT INTO undone (v) VALUES (4);
> INSERT 0 1
FETCH later;
> ERROR 34000
ROLLBACK;
> ROLLBACK

-- A statement that fails has still taken its number. A changed sequence goes on after the last number that was taken.
INSERT INTO undone (v) VALUES (0);
> ERROR 23514
SELECT currval('undone_id_seq');
> [currval int8]
> 2
ALTER SEQUENCE undone_id_seq INCREMENT BY 10;
> ALTER SEQUENCE
SELECT nextval('undone_id_seq');
> [nextval int8]
> 12
