CREATE TABLE log (n int);
> CREATE TABLE
CREATE FUNCTION logged(int) RETURNS int LANGUAGE sql AS 'INSERT INTO log VALUES ($1) RETURNING n';
> CREATE FUNCTION
CREATE FUNCTION taken() RETURNS int[] LANGUAGE sql AS 'WITH d AS (DELETE FROM log RETURNING n) SELECT array_agg(n ORDER BY n) FROM d';
> CREATE FUNCTION

-- Each aggregate and each skipped row makes its volatile calls.
SELECT DISTINCT sum(logged(n)), sum(logged(n)) FROM generate_series(1, 2) n ORDER BY sum(logged(n));
> [sum int8, sum int8]
> 3|3
SELECT taken();
> [taken _int4]
> {1,1,2,2}
SELECT logged(n) FROM generate_series(1, 5) n ORDER BY n DESC OFFSET 2 LIMIT 1;
> [logged int4]
> 3
SELECT taken();
> [taken _int4]
> {3,4,5}

-- A procedure that another one calls can end the transaction.
CREATE PROCEDURE step(INOUT n int) LANGUAGE plpgsql AS 'BEGIN PERFORM logged(n); COMMIT; PERFORM logged(-n); ROLLBACK; n := n + 1; END';
> CREATE PROCEDURE
CREATE PROCEDURE steps(INOUT n int) LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN
    FOR r IN VALUES (1), (2) LOOP CALL step(n); END LOOP; DO 'BEGIN PERFORM logged(0); ROLLBACK; END'; END $$;
> CREATE PROCEDURE
CALL steps(1);
> [n int4]
> 3
DO $$ DECLARE n int := 10; BEGIN CALL steps(n); CALL step(n); PERFORM logged(99); RAISE 'late'; END $$;
> ERROR P0001
SELECT taken();
> [taken _int4]
> {1,2,10,11,12}
CREATE PROCEDURE commits() LANGUAGE plpgsql AS 'BEGIN PERFORM logged(1); COMMIT; END';
> CREATE PROCEDURE
DO $$ BEGIN CALL commits(); EXCEPTION WHEN division_by_zero THEN NULL; END $$;
> ERROR 2D000
DO $$ BEGIN EXECUTE 'CALL commits()'; END $$;
> ERROR 2D000
CREATE FUNCTION calls() RETURNS int LANGUAGE plpgsql AS 'BEGIN CALL commits(); RETURN 1; END';
> CREATE FUNCTION
CALL step(calls());
> ERROR 2D000
CREATE PROCEDURE in_sql() LANGUAGE sql AS 'CALL commits(); SELECT 1';
> CREATE PROCEDURE
CALL in_sql();
> ERROR 2D000
CREATE PROCEDURE as_owner() SECURITY DEFINER LANGUAGE plpgsql AS 'BEGIN CALL commits(); END';
> CREATE PROCEDURE
CALL as_owner();
> ERROR 2D000
SELECT taken();
> [taken _int4]
> NULL
CREATE PROCEDURE endless() LANGUAGE plpgsql AS 'BEGIN COMMIT; CALL endless(); END';
> CREATE PROCEDURE
CALL endless();
> ERROR 54001

-- A cascade copies a key that is equal, but spelled differently.
CREATE EXTENSION citext;
> CREATE EXTENSION
CREATE TABLE parents (name citext PRIMARY KEY);
> CREATE TABLE
CREATE TABLE children (name citext REFERENCES parents ON UPDATE CASCADE INITIALLY DEFERRED);
> CREATE TABLE
INSERT INTO parents VALUES ('ann');
> INSERT 0 1
INSERT INTO children VALUES ('ann');
> INSERT 0 1
UPDATE parents SET name = 'Ann';
> UPDATE 1
SELECT public.max(name)::text FROM children WHERE name OPERATOR(public.=) 'ANN';
> [max text]
> Ann
SELECT information_schema.max(name) FROM children;
> ERROR 42883

-- SET CONSTRAINTS in a function runs the checks of earlier statements.
BEGIN;
> BEGIN
INSERT INTO children VALUES ('bob');
> INSERT 0 1
DO $$ DECLARE name text COLLATE "C" := 'bob'; BEGIN
    SET CONSTRAINTS ALL IMMEDIATE; EXCEPTION WHEN foreign_key_violation THEN INSERT INTO parents VALUES (name); END $$;
> DO
COMMIT;
> COMMIT
