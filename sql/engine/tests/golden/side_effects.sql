-- Effects and checks that must not be left out, or come late.

CREATE TABLE log (n serial, what text);
> CREATE TABLE
CREATE TABLE three (a int PRIMARY KEY);
> CREATE TABLE
INSERT INTO three VALUES (1), (2), (3);
> INSERT 0 3
CREATE FUNCTION note(what text) RETURNS int LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log (what) VALUES (what); RETURN 1; END $$;
> CREATE FUNCTION

-- A volatile function runs although nothing reads its result.
SELECT count(*) FROM (SELECT note('subquery') FROM three) s;
> [count int8]
> 3
WITH w AS (SELECT a, note('with') FROM three) SELECT a FROM w;
> [a int4]
> 1
> 2
> 3
WITH w AS (SELECT note('unread with') FROM three) SELECT 1;
> [?column? int4]
> 1
SELECT count(*) FROM (SELECT note('union') UNION ALL SELECT note('union')) s;
> [count int8]
> 2
SELECT count(*) FROM three, LATERAL (SELECT note('lateral' || a)) s;
> [count int8]
> 3
SELECT count(*) FROM three LEFT JOIN LATERAL (SELECT note('left' || a)) s ON true;
> [count int8]
> 3
SELECT count(*) FROM three, note('from' || a);
> [count int8]
> 3
SELECT 1 FROM (SELECT sum(note('aggregate')) FROM three) s;
> [?column? int4]
> 1
SELECT count(*) FROM (SELECT note('group') FROM three GROUP BY a) s;
> [count int8]
> 3
SELECT count(*) FROM (SELECT sum(note('window')) OVER () FROM three) s;
> [count int8]
> 3
SELECT count(*) FROM (VALUES (note('values')), (note('values'))) s;
> [count int8]
> 2
SELECT count(*) FROM (SELECT note('limit') FROM three ORDER BY a DESC LIMIT 2) s;
> [count int8]
> 2
SELECT count(*) FROM (SELECT (SELECT note('scalar' || a)) FROM three) s;
> [count int8]
> 3
SELECT count(note('count')) FROM three;
> [count int8]
> 3
SELECT a FROM (SELECT a, note('filter') FROM three) s WHERE a = 1;
> [a int4]
> 1
WITH w AS (UPDATE three SET a = a RETURNING note('returning')) SELECT 1;
> [?column? int4]
> 1
CREATE VIEW noting AS SELECT a, note('view') FROM three;
> CREATE VIEW
SELECT a FROM noting;
> [a int4]
> 1
> 2
> 3
DO $$ BEGIN PERFORM note('perform') FROM three; PERFORM FROM note('perform from'); END $$;
> DO
CREATE FUNCTION several() RETURNS void LANGUAGE sql AS $$ SELECT note('first') FROM three; SELECT note('last') FROM three $$;
> CREATE FUNCTION
SELECT several();
> [several void]
> NULL
SELECT what, count(*) FROM log GROUP BY what;
> [what text, count int8]
> aggregate|3
> count|3
> filter|1
> first|3
> from1|1
> from2|1
> from3|1
> group|3
> last|3
> lateral1|1
> lateral2|1
> lateral3|1
> left1|1
> left2|1
> left3|1
> limit|2
> perform from|1
> perform|3
> returning|3
> scalar1|1
> scalar2|1
> scalar3|1
> subquery|3
> union|2
> values|2
> view|3
> window|3
> with|3

-- The trigger of a statement fires before the changes in its WITH.
TRUNCATE log;
> TRUNCATE TABLE
CREATE FUNCTION note_statement() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM note('trigger'); RETURN NULL; END $$;
> CREATE FUNCTION
CREATE TRIGGER note BEFORE INSERT ON three FOR EACH STATEMENT EXECUTE FUNCTION note_statement();
> CREATE TRIGGER
WITH w AS (INSERT INTO log (what) VALUES ('with') RETURNING 4 AS a) INSERT INTO three SELECT a FROM w;
> INSERT 0 1
SELECT what FROM log ORDER BY n;
> [what text]
> trigger
> with

-- Tools read a table by the range of all tuple ids.
SELECT count(*) FROM three WHERE ctid BETWEEN '(0,0)' AND '(4294967295,0)';
> [count int8]
> 4
SELECT current_setting('effective_cache_size'), to_regproc('acos');
> [current_setting text, to_regproc regproc]
> 4GB|acos

-- A setting counts for the next statement of a function.
CREATE SCHEMA tenant;
> CREATE SCHEMA
CREATE TABLE tenant.three (a int);
> CREATE TABLE
DO $$ BEGIN PERFORM set_config('search_path', 'tenant', true); INSERT INTO three VALUES (5); END $$;
> DO
DO $$ DECLARE old text; BEGIN old := set_config('search_path', 'tenant', true); INSERT INTO three VALUES (6); END $$;
> DO
CREATE FUNCTION enter() RETURNS text LANGUAGE sql AS $$ SELECT set_config('search_path', 'tenant', true) $$;
> CREATE FUNCTION
DO $$ BEGIN PERFORM enter(); INSERT INTO three VALUES (7); END $$;
> DO
CREATE FUNCTION store(a int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN INSERT INTO three VALUES (a); END $$;
> CREATE FUNCTION
SELECT set_config('search_path', 'tenant', true), store(8);
> [set_config text, store void]
> tenant|
SELECT a FROM tenant.three;
> [a int4]
> 5
> 6
> 7
> 8

-- A parameter passes the checks of its domain.
CREATE DOMAIN positive AS int NOT NULL CHECK (VALUE > 0);
> CREATE DOMAIN
PREPARE checked (positive) AS SELECT $1 + 1;
> PREPARE
EXECUTE checked (1);
> [?column? int4]
> 2
EXECUTE checked (-1);
> ERROR 23514
EXECUTE checked (NULL);
> ERROR 23502
DO $$ BEGIN EXECUTE 'EXECUTE checked (-1)'; END $$;
> ERROR 23514
CREATE FUNCTION withdraw(amount positive) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN amount; END $$;
> CREATE FUNCTION
SELECT withdraw(-1);
> ERROR 23514
SELECT withdraw(-a) FROM three;
> ERROR 23514
CREATE PROCEDURE pay(amount positive) LANGUAGE sql AS $$ SELECT 1 $$;
> CREATE PROCEDURE
CALL pay(-1);
> ERROR 23514
PREPARE inferred AS SELECT withdraw($1);
> PREPARE
EXECUTE inferred (-1);
> ERROR 23514
CREATE FUNCTION negated(a int) RETURNS positive LANGUAGE sql AS $$ SELECT -a $$;
> CREATE FUNCTION
SELECT negated(1) + 0;
> ERROR 23514

-- No change of a table lets a row escape its deferred check.
CREATE TABLE child (id int PRIMARY KEY, a int REFERENCES three DEFERRABLE INITIALLY DEFERRED);
> CREATE TABLE
BEGIN;
> BEGIN
INSERT INTO child VALUES (1, 99);
> INSERT 0 1
ALTER TABLE child DISABLE TRIGGER ALL;
> ERROR 55006
UPDATE child SET id = 2;
> ERROR 25P02
COMMIT;
> ROLLBACK
SELECT count(*) FROM child;
> [count int8]
> 0
