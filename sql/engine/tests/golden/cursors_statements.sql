-- Cursors that functions open and pass on, scrolling, and the other statements of PL/pgSQL.
CREATE TABLE t (id int PRIMARY KEY, c char(3));
> CREATE TABLE
INSERT INTO t SELECT g, 'a' FROM generate_series(1, 5) g;
> INSERT 0 5
CREATE FUNCTION named(r refcursor) RETURNS refcursor LANGUAGE plpgsql AS $$BEGIN OPEN r FOR SELECT * FROM t ORDER BY id; RETURN r; END$$;
> CREATE FUNCTION
CREATE FUNCTION two() RETURNS SETOF refcursor LANGUAGE plpgsql AS $$DECLARE a CURSOR FOR SELECT 1; b refcursor := 'b'; BEGIN OPEN a; RETURN NEXT a; OPEN b FOR EXECUTE 'SELECT $1' USING 2; RETURN NEXT b; END$$;
> CREATE FUNCTION
CREATE FUNCTION take(r refcursor) RETURNS int LANGUAGE plpgsql AS $$DECLARE v t; BEGIN FETCH r INTO v; RETURN v.id; END$$;
> CREATE FUNCTION
BEGIN;
> BEGIN
SELECT named('x');
> [named refcursor]
> x
FETCH 2 FROM x;
> [id int4, c bpchar]
> 1|a
> 2|a
SELECT take('x'), take('x');
> [take int4, take int4]
> 3|4
FETCH ALL x;
> [id int4, c bpchar]
> 5|a
SELECT take('x');
> [take int4]
> NULL
SELECT * FROM two();
> [two refcursor]
> a
> b
FETCH a;
> [?column? int4]
> 1
FETCH b;
> [?column? int4]
> 2
CLOSE a;
> CLOSE CURSOR
SAVEPOINT s;
> SAVEPOINT
SELECT named('y');
> [named refcursor]
> y
SELECT named('y');
> ERROR 42P03
ROLLBACK TO s;
> ROLLBACK
SELECT named('y');
> [named refcursor]
> y
COMMIT;
> COMMIT
FETCH x;
> ERROR 34000
SELECT take('x');
> ERROR 34000
SELECT take(NULL);
> ERROR 22004
SELECT take(named(NULL));
> [take int4]
> 1
BEGIN;
> BEGIN
DECLARE s SCROLL CURSOR WITH HOLD FOR SELECT id, c FROM t ORDER BY id;
> DECLARE CURSOR
FETCH LAST s;
> [id int4, c bpchar]
> 5|a
FETCH PRIOR s;
> [id int4, c bpchar]
> 4|a
FETCH BACKWARD 2 FROM s;
> [id int4, c bpchar]
> 2|a
> 3|a
FETCH 0 s;
> [id int4, c bpchar]
> 2|a
FETCH ABSOLUTE -2 s;
> [id int4, c bpchar]
> 4|a
FETCH RELATIVE -3 s;
> [id int4, c bpchar]
> 1|a
FETCH BACKWARD ALL s;
> [id int4, c bpchar]
FETCH -1 s;
> [id int4, c bpchar]
MOVE ALL s;
> MOVE 5
FETCH NEXT s;
> [id int4, c bpchar]
FETCH BACKWARD 1 s;
> [id int4, c bpchar]
> 5|a
FETCH ABSOLUTE 9 s;
> [id int4, c bpchar]
FETCH FIRST s;
> [id int4, c bpchar]
> 1|a
SELECT take('s');
> [take int4]
> 2
COMMIT;
> COMMIT
FETCH FORWARD 2 s;
> [id int4, c bpchar]
> 3|a
> 4|a
CLOSE ALL;
> CLOSE CURSOR ALL
FETCH s;
> ERROR 34000
CREATE FUNCTION moves() RETURNS text LANGUAGE plpgsql AS $$DECLARE c SCROLL CURSOR (low int, high int) FOR SELECT id FROM t WHERE id BETWEEN low AND high ORDER BY id; a int; b int; d int; n int; BEGIN OPEN c(high := 4, low := 2); FETCH LAST FROM c INTO a; FETCH RELATIVE 1 - 3 FROM c INTO b; MOVE FORWARD ALL FROM c; GET DIAGNOSTICS n = ROW_COUNT; FETCH c INTO d; CLOSE c; RETURN concat_ws(' ', a, b, n, d, FOUND); END$$;
> CREATE FUNCTION
SELECT moves(), moves();
> [moves text, moves text]
> 4 2 2 f|4 2 2 f
DO $$DECLARE c refcursor := 'lost'; BEGIN BEGIN OPEN c FOR SELECT 1; RAISE division_by_zero; EXCEPTION WHEN OTHERS THEN NULL; END; CLOSE c; END$$;
> ERROR 34000
DO $$DECLARE c int; BEGIN OPEN c FOR SELECT 1; END$$;
> ERROR 42804
-- Slices and parts of variables.
CREATE TYPE pair AS (a int, b text[]);
> CREATE TYPE
CREATE FUNCTION parts() RETURNS text LANGUAGE plpgsql AS $$DECLARE m int[] := '{{1,2},{3,4}}'; s int[]; p pair[]; j jsonb; r text := ''; BEGIN m[2][1] := 9; FOREACH s SLICE 1 IN ARRAY m LOOP r := r || s::text; END LOOP; p[1].a := 5; p[1].b[2] := 'x'; j['k']['l'] := '7'; RETURN r || p::text || j::text; END$$;
> CREATE FUNCTION
SELECT parts();
> [parts text]
> {1,2}{9,4}{"(5,[2:2]={x})"}{"k": {"l": 7}}
DO $$DECLARE s int[]; BEGIN FOREACH s SLICE 2 IN ARRAY ARRAY[1] LOOP END LOOP; END$$;
> ERROR 2202E
CREATE TABLE u (p pair);
> CREATE TABLE
INSERT INTO u VALUES (NULL), ((1, '{a}'));
> INSERT 0 2
UPDATE u SET p.a = coalesce((p).a, 0) + 1 RETURNING p;
> [p enum]
> (1,)
> (2,{a})
UPDATE u SET p.a = 7, p.b = '{z}' RETURNING p;
> [p enum]
> (7,{z})
> (7,{z})
UPDATE u SET p.c = 1;
> ERROR 42703
UPDATE u SET u.p = NULL;
> ERROR 42703
-- Statements within functions.
PREPARE q (int) AS SELECT id FROM t WHERE id > $1 ORDER BY id;
> PREPARE
PREPARE all_ids AS SELECT id FROM t;
> PREPARE
CREATE FUNCTION first_of(s text) RETURNS text LANGUAGE plpgsql AS $$DECLARE r text; BEGIN EXECUTE s INTO r; RETURN r; END$$;
> CREATE FUNCTION
SELECT first_of('EXECUTE q(3)'), first_of('SHOW timezone'), first_of('EXPLAIN TABLE t') ~ 'rows=\d+';
> [first_of text, first_of text, ?column? bool]
> 4|UTC|t
SELECT first_of('EXECUTE q');
> ERROR 42601
CREATE TEMP TABLE copied AS EXECUTE all_ids;
> SELECT 5
DEALLOCATE q;
> DEALLOCATE
SELECT first_of('EXECUTE q(3)');
> ERROR 26000
CREATE TABLE child (id int REFERENCES t DEFERRABLE);
> CREATE TABLE
DO $$BEGIN SET CONSTRAINTS ALL DEFERRED; INSERT INTO child VALUES (6); INSERT INTO t VALUES (6); END$$;
> DO
DO $$BEGIN SET CONSTRAINTS ALL DEFERRED; INSERT INTO child VALUES (7); SET CONSTRAINTS ALL IMMEDIATE; INSERT INTO t VALUES (7); END$$;
> ERROR 23503
DO $$BEGIN SET CONSTRAINTS ALL DEFERRED; INSERT INTO child VALUES (7); BEGIN INSERT INTO t VALUES (7); SET CONSTRAINTS ALL IMMEDIATE; RAISE 'undo'; EXCEPTION WHEN OTHERS THEN NULL; END; END$$;
> ERROR 23503
DO $$BEGIN EXECUTE format('LISTEN %I', 'a b'); UNLISTEN *; COMMIT AND CHAIN; END$$;
> DO
DO $$DECLARE n text; BEGIN RAISE 'x' USING DATATYPE = 'd'; EXCEPTION WHEN OTHERS THEN GET STACKED DIAGNOSTICS n = PG_DATATYPE_NAME; ASSERT n = 'd'; END$$;
> DO
CREATE FUNCTION is(a int, b int) RETURNS bool RETURN a = b;
> CREATE FUNCTION
SELECT is(1, 1);
> [is bool]
> t
-- A body after RETURN ignores the temporary tables of its caller.
CREATE FUNCTION largest() RETURNS int RETURN (SELECT max(id) FROM t);
> CREATE FUNCTION
CREATE TEMP TABLE t AS SELECT 99 AS id;
> SELECT 1
SELECT largest(), max(id) FROM t;
> [largest int4, max int4]
> 6|99
DROP TABLE t;
> DROP TABLE
-- Arguments of built-in functions.
SELECT format('%s-%s', VARIADIC ARRAY[1, 2]), concat_ws(',', VARIADIC ARRAY['a', NULL, 'b']), concat(VARIADIC NULL::int[]), format('x', VARIADIC NULL::text[]);
> [format text, concat_ws text, concat text, format text]
> 1-2|a,b|NULL|x
SELECT jsonb_build_object(VARIADIC ARRAY['a', '1']), num_nulls(VARIADIC ARRAY[1, NULL]), json_extract_path('{"a": {"b": 1}}', VARIADIC '{a,b}'), json_build_array(VARIADIC '{}'::int[]);
> [jsonb_build_object jsonb, num_nulls int4, json_extract_path json, json_build_array json]
> {"a": "1"}|1|1|[]
SELECT concat(VARIADIC 1);
> ERROR 42804
SELECT lower(VARIADIC ARRAY['a']);
> ERROR 42883
SELECT make_date(day => 3, year => 2001, month => 2), jsonb_set('{}', '{a}', '1', create_if_missing => false);
> [make_date date, jsonb_set jsonb]
> 2001-02-03|{}
SELECT make_date(2001, day => 3);
> ERROR 42883
SELECT parse_ident(' A."b""c" . d1'), parse_ident('f.g(1)', false), pg_size_bytes('1.5 kB'), factorial(20);
> [parse_ident _text, parse_ident _text, pg_size_bytes int8, factorial numeric]
> {a,"b\"c",d1}|{f,g}|1536|2432902008176640000
SELECT parse_ident('a.');
> ERROR 22023
SELECT parse_ident('a b');
> ERROR 22023
-- Numbers of transactions.
BEGIN;
> BEGIN
SELECT txid_current_if_assigned();
> [txid_current_if_assigned int8]
> NULL
CREATE TEMP TABLE numbers AS SELECT txid_current() AS n;
> SELECT 1
SELECT n = txid_current(), n = pg_current_xact_id()::text::bigint FROM numbers;
> [?column? bool, ?column? bool]
> t|t
COMMIT;
> COMMIT
SELECT n < txid_current() FROM numbers;
> [?column? bool]
> t
CREATE TABLE events (x xid8 PRIMARY KEY DEFAULT pg_current_xact_id(), d interval day to second(2), s interval second);
> CREATE TABLE
INSERT INTO events (d, s) VALUES ('1 day 1.239 s', '90') RETURNING d, s, x > '0';
> [d interval, s interval, ?column? bool]
> 1 day 00:00:01.24|00:01:30|t
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'events'::regclass AND attnum > 0 ORDER BY attnum;
> [format_type text]
> xid8
> interval day to second(2)
> interval second
-- Domains in arrays and in copies of tables.
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
> CREATE DOMAIN
CREATE DOMAIN positives AS positive[];
> CREATE DOMAIN
CREATE TABLE d (one positive, many positive[], nested positives);
> CREATE TABLE
INSERT INTO d VALUES (1, '{1,NULL}', '{2}');
> INSERT 0 1
INSERT INTO d (many) VALUES ('{1,0}');
> ERROR 23514
INSERT INTO d (nested) VALUES ('{0}');
> ERROR 23514
UPDATE d SET many[2] = -1;
> ERROR 23514
SELECT '{3,-3}'::positive[];
> ERROR 23514
CREATE TABLE e AS TABLE d;
> SELECT 1
INSERT INTO e VALUES (0);
> ERROR 23514
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'e'::regclass AND attnum > 0 ORDER BY attnum;
> [format_type text]
> positive
> positive[]
> positives
DROP DOMAIN positive;
> ERROR 2BP01
-- Aggregates of users.
CREATE FUNCTION joined(text, text) RETURNS text LANGUAGE sql AS $$SELECT concat_ws(', ', $1, $2)$$;
> CREATE FUNCTION
CREATE AGGREGATE group_concat(text) (SFUNC = joined, STYPE = text);
> CREATE AGGREGATE
CREATE FUNCTION keep(anyelement, anyelement) RETURNS anyelement STRICT LANGUAGE sql AS 'SELECT $1';
> CREATE FUNCTION
CREATE AGGREGATE first(anyelement) (SFUNC = keep, STYPE = anyelement, PARALLEL = safe);
> CREATE AGGREGATE
CREATE FUNCTION middle(numeric[]) RETURNS numeric LANGUAGE sql AS 'SELECT $1[(cardinality($1) + 1) / 2]';
> CREATE FUNCTION
CREATE AGGREGATE median(numeric) (SFUNC = array_append, STYPE = numeric[], FINALFUNC = middle, INITCOND = '{}');
> CREATE AGGREGATE
CREATE AGGREGATE flat(anycompatiblearray) (SFUNC = array_cat, STYPE = anycompatiblearray, COMBINEFUNC = array_cat);
> CREATE AGGREGATE
CREATE FUNCTION larger(uuid, uuid) RETURNS uuid STRICT RETURN greatest($1, $2);
> CREATE FUNCTION
CREATE AGGREGATE max(uuid) (SFUNC = larger, STYPE = uuid, SORTOP = operator (>));
> CREATE AGGREGATE
CREATE FUNCTION one_more(bigint) RETURNS bigint RETURN $1 + 1;
> CREATE FUNCTION
CREATE AGGREGATE counted(*) (SFUNC = one_more, STYPE = bigint, INITCOND = 0);
> CREATE AGGREGATE
SELECT id % 2, group_concat(id::text ORDER BY id DESC), first(nullif(id, 1) ORDER BY id), median(id ORDER BY id), counted(*) FILTER (WHERE id > 2) FROM t GROUP BY 1 ORDER BY 1;
> [?column? int4, group_concat text, first int4, median numeric, counted int8]
> 0|6, 4, 2|2|4|2
> 1|5, 3, 1|3|3|2
SELECT first(id), median(id), counted(*), max(id) FROM t WHERE false;
> [first int4, median numeric, counted int8, max int4]
> NULL|NULL|0|NULL
SELECT id, group_concat(id::text) OVER (ORDER BY id ROWS 1 PRECEDING), public.first(id) OVER (ORDER BY id) FROM t WHERE id < 4;
> [id int4, group_concat text, first int4]
> 1|1|1
> 2|1, 2|1
> 3|2, 3|1
SELECT flat(ARRAY[id, -id] ORDER BY id), max(md5(id::text)::uuid), max(id), group_concat(DISTINCT c) FROM t;
> [flat _int4, max uuid, max int4, group_concat text]
> {1,-1,2,-2,3,-3,4,-4,5,-5,6,-6}|eccbc87e-4b5c-e2fe-2830-8fd9f2a7baf3|6|a
CREATE VIEW summary AS SELECT group_concat(id::text ORDER BY id) FILTER (WHERE id < 3) FROM t;
> CREATE VIEW
TABLE summary;
> [group_concat text]
> 1, 2
SELECT group_concat(id::text), id FROM t;
> ERROR 42803
SELECT 1 FROM t WHERE first(id) > 0;
> ERROR 42803
DROP FUNCTION joined;
> ERROR 2BP01
DROP AGGREGATE group_concat(text);
> ERROR 2BP01
ALTER AGGREGATE group_concat(text) RENAME TO listed;
> ALTER AGGREGATE
TABLE summary;
> [group_concat text]
> 1, 2
CREATE AGGREGATE wrong(text) (SFUNC = joined, STYPE = int);
> ERROR 42883
SELECT aggfnoid::text, aggtransfn::text, aggfinalfn::text, aggtranstype::regtype, agginitval FROM pg_aggregate WHERE aggfnoid > 16000::oid AND aggfnoid::text IN ('median', 'first') ORDER BY 1;
> [aggfnoid text, aggtransfn text, aggfinalfn text, aggtranstype regtype, agginitval text]
> first|keep|-|anyelement|NULL
> median|array_append|middle|numeric[]|{}
-- Built-in triggers.
CREATE TABLE film (title text, about varchar, words tsvector, language regconfig DEFAULT 'german', n numeric);
> CREATE TABLE
CREATE TRIGGER a BEFORE INSERT OR UPDATE ON film FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger('words', 'pg_catalog.english', 'title', 'about');
> CREATE TRIGGER
CREATE TRIGGER z BEFORE UPDATE ON film FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
> CREATE TRIGGER
INSERT INTO film (title, about, n) VALUES ('The Dogs', 'running dogs', 1.0), (NULL, NULL, 2) RETURNING words;
> [words tsvector]
>
> 'dog':2,4 'run':3
UPDATE film SET n = 1.0;
> UPDATE 1
UPDATE film SET n = 1.00, words = 'own' RETURNING words;
> [words tsvector]
> 'own'
> 'own'
CREATE OR REPLACE TRIGGER a BEFORE UPDATE ON film FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger_column(words, language, title);
> CREATE TRIGGER
UPDATE film SET title = 'Die Häuser' RETURNING words;
> [words tsvector]
> 'haus':2
> 'haus':2
SELECT pg_get_triggerdef(oid, true) FROM pg_trigger WHERE tgrelid = 'film'::regclass ORDER BY tgname;
> [pg_get_triggerdef text]
> CREATE TRIGGER a BEFORE UPDATE ON film FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger_column('words', 'language', 'title')
> CREATE TRIGGER z BEFORE UPDATE ON film FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()
SELECT to_tsvector('french', 'Les chevaux mangeaient'), to_tsvector('spanish', 'Los niños corrían'), to_tsvector('russian', 'и ёжики бегали the running');
> [to_tsvector tsvector, to_tsvector tsvector, to_tsvector tsvector]
> 'cheval':2 'le':1 'mang':3|'corr':3 'niñ':2|'run':5 'бега':3 'ежик':2
-- A stored expression keeps all parts of a call.
CREATE VIEW calls AS SELECT counted(*), listed(DISTINCT c), concat(VARIADIC ARRAY[1, 2]), make_date(day => 3, year => 2001, month => 2), jsonb_path_query_array('[1, 2]', vars => '{"a": 1}', path => '$[*] ? (@ > $a)'), max(m.r::text) FROM t, (SELECT '{[1,2)}'::int4multirange AS r) m;
> CREATE VIEW
TABLE calls;
> [counted int8, listed text, concat text, make_date date, jsonb_path_query_array jsonb, max text]
> 6|a|12|2001-02-03|[2]|{[1,2)}
CREATE VIEW running AS SELECT id, listed(id::text) OVER (ORDER BY id) FROM t WHERE id < 3;
> CREATE VIEW
TABLE running;
> [id int4, listed text]
> 1|1
> 2|1, 2
DROP AGGREGATE joined(text, text);
> ERROR 42809
DROP AGGREGATE counted(*) CASCADE;
> DROP AGGREGATE
CREATE AGGREGATE joined(text) (SFUNC = joined, STYPE = text);
> CREATE AGGREGATE
SELECT joined(id::text ORDER BY id), joined('a', 'b') FROM t;
> [joined text, joined text]
> 1, 2, 3, 4, 5, 6|a, b
