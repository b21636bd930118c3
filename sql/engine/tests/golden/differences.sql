-- Statements for which a comparison with PostgreSQL has once found a wrong answer.

CREATE TABLE item (id int PRIMARY KEY, kind int, code char(3));
> CREATE TABLE
INSERT INTO item VALUES (1, 1, 'a'), (2, 1, 'abc'), (3, NULL, NULL);
> INSERT 0 3

-- NULLIF has the type that the comparison takes on its left.
SELECT NULLIF(1, 2.5), NULLIF(1::int2, 2::int8), NULLIF(3, 2::float4), NULLIF(1::float4, 1.5), NULLIF(1.5, 2::float8);
> [nullif numeric, nullif int2, nullif float8, nullif float4, nullif float8]
> 1|1|3|1|1.5
SELECT NULLIF('a'::varchar, 'b'), NULLIF('a'::char(2), 'b'::text), NULLIF('a'::char(2), 'b'), NULLIF('a'::name, 'b'::text);
> [nullif text, nullif text, nullif bpchar, nullif name]
> a|a|a |a
SELECT NULLIF(DATE '2000-01-01', TIMESTAMP '2000-01-02');
> [nullif date]
> 2000-01-01

-- A subscript keeps the name of its array.
SELECT ('{1}'::int4[])[1], (CASE WHEN true THEN ARRAY[1] END)[1:1];
> [int4 int4, case _int4]
> 1|{1}

-- Patterns and some functions see the trailing spaces of char(n).
SELECT id, code LIKE 'a', code LIKE 'a %', code NOT ILIKE '___', code ~ 'a$', code LIKE code FROM item;
> [id int4, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> 1|f|t|f|f|f
> 2|f|f|f|f|t
> 3|NULL|NULL|NULL|NULL|NULL
SELECT concat(code, '.'), format('%s.', code), octet_length(code), to_json(code), code || '.', length(code) FROM item;
> [concat text, format text, octet_length int4, to_json json, ?column? text, length int4]
> .|.|NULL|NULL|NULL|NULL
> a  .|a  .|3|"a  "|a.|1
> abc.|abc.|3|"abc"|abc.|3
SELECT min(code), 1 FROM item;
> [min bpchar, ?column? int4]
> a  |1

SELECT array_agg(DISTINCT kind ORDER BY id) FROM item;
> ERROR 42P10
SELECT string_agg(DISTINCT code, ',' ORDER BY code DESC), sum(DISTINCT id ORDER BY id) FROM item;
> [string_agg text, sum int8]
> abc,a|6

-- Subqueries must not see the rows of their own INSERT. Holdfast refuses the statements in which they would.
INSERT INTO item VALUES (4, 1) RETURNING (SELECT count(*) FROM item other WHERE other.kind = item.kind);
> [count int8]
> 2
INSERT INTO item SELECT id + 10, kind FROM item WHERE id < 3 RETURNING (SELECT item.id);
> [id int4]
> 11
> 12
INSERT INTO item VALUES (5, 1), (6, 1) RETURNING (SELECT count(*) FROM item other WHERE other.kind = item.kind);
> [count int8]
> 5
> 5

-- Constants that are equal in SQL may still give different results.
SELECT max(d + interval '1 mon') AS a, max(d + interval '30 days') AS b, sum(1.0) AS c, sum(1.000) AS d FROM (VALUES (date '2026-01-01')) v (d);
> [a timestamp, b timestamp, c numeric, d numeric]
> 2026-02-01 00:00:00|2026-01-31 00:00:00|1.0|1.000
-- An aggregate belongs to the query whose columns it reads, also in FILTER. Holdfast refuses one of an outer query.
SELECT (SELECT count(*) FILTER (WHERE v.x > 0)) FROM (VALUES (1), (2)) v (x);
> [count int8]
> 2
~ ERROR 0A000

-- Functions and system relations that only PostgreSQL has are missing features, and not wrong names.
SELECT count(*) > 0 FROM pg_ts_config_map;
> [?column? bool]
> t
~ ERROR 0A000
SELECT count(*) > 0 FROM information_schema.sql_parts;
> [?column? bool]
> t
~ ERROR 0A000
SELECT sind(30);
> [sind float8]
> 0.5
~ ERROR 0A000
SELECT pg_stat_get_numscans(0);
> [pg_stat_get_numscans int8]
> 0
~ ERROR 0A000
TABLE sql_parts;
> ERROR 42P01
