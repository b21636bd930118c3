-- The fields of a record keep their collations.
CREATE TABLE words (id int PRIMARY KEY, word text COLLATE "de-x-icu", plain text);
> CREATE TABLE
INSERT INTO words VALUES (1, 'ä', 'ä');
> INSERT 0 1
CREATE FUNCTION is_early() RETURNS text LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN SELECT * INTO r FROM words; RETURN concat(r.word < 'b', r.plain COLLATE "C" < 'b'); END $$;
> CREATE FUNCTION
SELECT is_early();
> [is_early text]
> tf
CREATE FUNCTION require_early() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN CASE WHEN NEW.word < 'b' THEN NEW END; END $$;
> CREATE FUNCTION
CREATE TRIGGER early BEFORE INSERT ON words FOR EACH ROW EXECUTE FUNCTION require_early();
> CREATE TRIGGER
INSERT INTO words VALUES (2, 'Ä'), (3, 'C');
> INSERT 0 1
SELECT id FROM words ORDER BY id;
> [id int4]
> 1
> 2

-- A char(n) keeps its padding where a value only passes through.
CREATE TABLE codes (code char(4));
> CREATE TABLE
INSERT INTO codes VALUES ('ab'), ('c');
> INSERT 0 2
SELECT concat(min(code), max(code), '|'), array_agg(code ORDER BY code) FROM codes;
> [concat text, array_agg _bpchar]
> ab  c   ||{"ab  ","c   "}
SELECT concat(lag(code) OVER (ORDER BY code), CASE WHEN code = 'c' THEN code END, '|'), ARRAY[code] FROM codes ORDER BY code;
> [concat text, array _bpchar]
> ||{"ab  "}
> ab  c   ||{"c   "}

-- IN gives a common type only to the values that are no columns.
CREATE TABLE measures (size real, other numeric);
> CREATE TABLE
INSERT INTO measures VALUES (1.1, 1.1);
> INSERT 0 1
SELECT size IN (other, 5), size IN (1.1, 5), size IN (1.1, other), size IN (1.1, 5, other) FROM measures;
> [?column? bool, ?column? bool, ?column? bool, ?column? bool]
> f|t|f|t

-- Two outputs with one expression would be two keys.
SELECT g AS one, g AS two FROM generate_series(1, 1) g GROUP BY one, ROLLUP (two);
> [one int4, two int4]
> 1|1
> 1|NULL
~ ERROR 0A000
SELECT g AS one, g AS two FROM generate_series(1, 1) g GROUP BY one, two;
> [one int4, two int4]
> 1|1

SELECT CASE WHEN id > 1 THEN generate_series(1, 2) END FROM words;
> ERROR 0A000
SELECT coalesce(generate_series(1, 2), 0);
> ERROR 0A000
SELECT generate_series(1, CASE WHEN true THEN 2 END), coalesce((SELECT generate_series(1, 1)), 0);
> [generate_series int4, coalesce int4]
> 1|1
> 2|1

WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT a.n + b.n FROM r a, r b WHERE a.n < 3) TABLE r;
> ERROR 42P19
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM words LEFT JOIN r ON n = id WHERE n < 3) TABLE r;
> ERROR 42P19
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r RIGHT JOIN words ON n = id WHERE n < 3) TABLE r;
> ERROR 42P19
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r FULL JOIN words ON n = id WHERE n < 3) TABLE r;
> ERROR 42P19
WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r LEFT JOIN words ON n = id WHERE n < 3) TABLE r;
> [n int4]
> 1
> 2
> 3

CREATE TABLE parts (id int, note text) PARTITION BY LIST (id);
> CREATE TABLE
CREATE TABLE part_1 PARTITION OF parts FOR VALUES IN (1);
> CREATE TABLE
CREATE TABLE part_2 PARTITION OF parts FOR VALUES IN (2);
> CREATE TABLE
INSERT INTO parts VALUES (1, 'moves');
> INSERT 0 1
CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
> CREATE FUNCTION
CREATE TRIGGER skip BEFORE INSERT ON part_2 FOR EACH ROW EXECUTE FUNCTION skip();
> CREATE TRIGGER
-- PostgreSQL loses the row.
UPDATE parts SET id = 2;
> UPDATE 0
~ ERROR 0A000
CREATE TRIGGER shared AFTER DELETE ON parts FOR EACH ROW EXECUTE FUNCTION skip();
> CREATE TRIGGER
CREATE OR REPLACE TRIGGER shared AFTER DELETE ON part_1 FOR EACH ROW EXECUTE FUNCTION skip();
> ERROR 42710
-- PostgreSQL gives this error no code.
ALTER TRIGGER shared ON part_1 RENAME TO own;
> ERROR XX000
~ ERROR 0A000
CREATE TRIGGER twice BEFORE UPDATE OF note, note ON part_1 FOR EACH ROW EXECUTE FUNCTION skip();
> ERROR 42701

CREATE PROCEDURE strict_one() LANGUAGE sql STRICT AS 'SELECT 1';
> ERROR 42P13
CREATE PROCEDURE late_output(a int DEFAULT 1, OUT b int) LANGUAGE sql AS 'SELECT a';
> ERROR 42P13
CREATE FUNCTION first_of(list anyarray) RETURNS anyelement LANGUAGE sql RETURN list[1];
> ERROR 42P13

CREATE SEQUENCE gone;
> CREATE SEQUENCE
SELECT nextval('gone');
> [nextval int8]
> 1
DROP SEQUENCE gone;
> DROP SEQUENCE
SELECT lastval();
> ERROR 55000

-- The variables of PL/pgSQL are missing.
SET plpgsql.variable_conflict = use_column;
> SET
~ ERROR 0A000
SET plpgsql.variable_conflict = error;
> SET

-- A key of partitions follows the collation of its column.
CREATE TABLE names (name text COLLATE "tr-x-icu") PARTITION BY LIST (lower(name));
> CREATE TABLE
CREATE TABLE dotless PARTITION OF names FOR VALUES IN ('ı');
> CREATE TABLE
INSERT INTO names VALUES ('I');
> INSERT 0 1
SELECT name FROM names WHERE lower(name) = 'ı';
> [name text]
> I

-- A stored body may have what a view cannot have.
CREATE TABLE queue (id int);
> CREATE TABLE
INSERT INTO queue VALUES (1), (2);
> INSERT 0 2
CREATE FUNCTION drain() RETURNS bigint LANGUAGE sql BEGIN ATOMIC WITH d AS (DELETE FROM queue RETURNING *) SELECT count(*) FROM d; END;
> CREATE FUNCTION
SELECT drain();
> [drain int8]
> 2
DROP TABLE queue;
> ERROR 2BP01

-- A generated column has no value before the triggers.
CREATE TABLE doubled (a int, b int GENERATED ALWAYS AS (a * 2) STORED);
> CREATE TABLE
CREATE TRIGGER early BEFORE INSERT ON doubled FOR EACH ROW WHEN (NEW.b < 0) EXECUTE FUNCTION skip();
> ERROR 42P17
CREATE TRIGGER early BEFORE UPDATE ON doubled FOR EACH ROW WHEN (OLD.b < NEW.a) EXECUTE FUNCTION skip();
> CREATE TRIGGER
COPY doubled FROM STDIN WHERE b > 0;
> ERROR 42P10

SELECT * FROM json_populate_record(ROW(0, 0), '{"a": "x"}') AS q (a text, b text);
> ERROR 42804
SELECT * FROM json_populate_record(ROW(0, 0), '{"f1": 1}') AS q (a int, b int);
> [a int4, b int4]
> 1|0

SELECT to_char(4.2e9::float4, 'MI99.99'), to_char('-inf'::float4, 'MI99.99'), to_char('nan'::float4, 'MI99.99'), to_char('inf'::float8, '99.99');
> [to_char text, to_char text, to_char text, to_char text]
>  ##.|-##.| ##.##| ##.##
SELECT to_char(12345678901::float8, 'FM9999999999D9999900000000000000000');
> [to_char text]
> ##########.####
SELECT jsonb '["1", 2]' @? '-$[*]', jsonb '["1"]' @? '-$[*]', jsonb '["1", 2]' @? 'strict -$[*]', jsonb '["1", 2]' @@ 'exists(-$[*])';
> [?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|f|NULL|t

-- Each family of polymorphic types has its own element.
CREATE FUNCTION families(a anyelement, b anycompatible, c anycompatible, OUT x anyarray, OUT y anycompatiblearray) LANGUAGE plpgsql AS 'BEGIN x := ARRAY[a]; y := ARRAY[b, c]; END';
> CREATE FUNCTION
SELECT * FROM families(11, 42, 34.5);
> [x _int4, y _numeric]
> {11}|{42,34.5}
CREATE FUNCTION open_family(anyarray) RETURNS anycompatible LANGUAGE sql AS 'SELECT $1[1]';
> ERROR 42P13
