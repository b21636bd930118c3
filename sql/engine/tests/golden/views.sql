-- Definitions.
CREATE TABLE t (id int PRIMARY KEY, a int, s varchar(10), at timestamptz);
> CREATE TABLE
CREATE TABLE u (id bigint, b text);
> CREATE TABLE
INSERT INTO t VALUES (1, 10, 'x', '2020-01-01 00:00+00'), (2, 20, 'y', '2020-01-01 09:00+00'), (3, NULL, NULL, NULL);
> INSERT 0 3
INSERT INTO u VALUES (1, 'one'), (4, 'four');
> INSERT 0 2
CREATE VIEW v AS SELECT * FROM t WHERE a > 10;
> CREATE VIEW
SELECT * FROM v;
> [id int4, a int4, s varchar, at timestamptz]
> 2|20|y|2020-01-01 09:00:00+00
SELECT public.v.id, v::text FROM public.v;
> [id int4, v text]
> 2|(2,20,y,"2020-01-01 09:00:00+00")
SELECT x FROM v w (x);
> [x int4]
> 2
CREATE VIEW v AS SELECT 1;
> ERROR 42P07
CREATE VIEW t AS SELECT 1;
> ERROR 42P07
CREATE OR REPLACE VIEW t AS SELECT 1;
> ERROR 42809
CREATE VIEW e AS SELECT * FROM nothing;
> ERROR 42P01
CREATE VIEW e AS SELECT * FROM t, u;
> ERROR 42701
CREATE VIEW e (a, b) AS SELECT 1;
> ERROR 42601
CREATE VIEW e AS SELECT ROW(1, 2);
> ERROR 42P16
CREATE VIEW e AS SELECT $1;
> ERROR 42P02
CREATE VIEW named (x) AS SELECT id, a, 'text' AS c, NULL AS n FROM t ORDER BY id DESC LIMIT 2;
> CREATE VIEW
SELECT * FROM named;
> [x int4, a int4, c text, n text]
> 2|20|text|NULL
> 3|NULL|text|NULL
CREATE VIEW joined AS SELECT * FROM t FULL JOIN u USING (id);
> CREATE VIEW
SELECT * FROM joined;
> [id int8, a int4, s varchar, at timestamptz, b text]
> 1|10|x|2020-01-01 00:00:00+00|one
> 2|20|y|2020-01-01 09:00:00+00|NULL
> 3|NULL|NULL|NULL|NULL
> 4|NULL|NULL|NULL|four
CREATE VIEW grouped AS SELECT a IS NULL AS later, count(*), string_agg(DISTINCT s, ',' ORDER BY s) FROM t GROUP BY later;
> CREATE VIEW
CREATE VIEW nested AS SELECT id, (SELECT max(a) FROM t WHERE a < outer_t.a) FROM t outer_t WHERE EXISTS (SELECT FROM v);
> CREATE VIEW
CREATE VIEW hidden AS WITH w AS (SELECT 7 AS id) SELECT w.id, b FROM w, u WHERE u.id = 1;
> CREATE VIEW
CREATE VIEW captured AS SELECT (SELECT a FROM u t LIMIT 1) FROM t;
> CREATE VIEW
CREATE VIEW whole AS SELECT to_json(t)::text AS j, to_json(ROW(t.*))::text AS r FROM t WHERE id = 3;
> CREATE VIEW
CREATE VIEW catalog AS SELECT relname FROM pg_class WHERE oid = 't'::regclass;
> CREATE VIEW
SET TIME ZONE 'Asia/Tokyo';
> SET
CREATE VIEW early AS SELECT id FROM t WHERE at < '2020-01-01 12:00';
> CREATE VIEW
SET TIME ZONE 'UTC';
> SET
SELECT * FROM early;
> [id int4]
> 1

-- A view means the same after names have changed, and after columns were added.
ALTER TABLE t ADD later int DEFAULT 5, ADD b text DEFAULT 'new';
> ALTER TABLE
ALTER TABLE t RENAME a TO renamed;
> ALTER TABLE
ALTER TABLE t RENAME id TO "The Key";
> ALTER TABLE
ALTER TABLE u ADD a int DEFAULT -1;
> ALTER TABLE
ALTER TABLE u RENAME TO w;
> ALTER TABLE
ALTER TABLE t RENAME TO t2;
> ALTER TABLE
CREATE TABLE t (other int);
> CREATE TABLE
SELECT * FROM v;
> [id int4, a int4, s varchar, at timestamptz]
> 2|20|y|2020-01-01 09:00:00+00
SELECT * FROM joined;
> [id int8, a int4, s varchar, at timestamptz, b text]
> 1|10|x|2020-01-01 00:00:00+00|one
> 2|20|y|2020-01-01 09:00:00+00|NULL
> 3|NULL|NULL|NULL|NULL
> 4|NULL|NULL|NULL|four
SELECT * FROM grouped;
> [later bool, count int8, string_agg text]
> f|2|x,y
> t|1|NULL
SELECT * FROM nested;
> [id int4, max int4]
> 1|NULL
> 2|10
> 3|NULL
SELECT * FROM hidden;
> [id int4, b text]
> 7|one
SELECT * FROM captured;
> [a int4]
> 10
> 20
> NULL
SELECT r FROM whole;
> [r text]
> {"f1":3,"f2":null,"f3":null,"f4":null}
SELECT * FROM catalog;
> [relname name]
> t2
SET search_path = pg_catalog;
> SET
SELECT * FROM public.nested;
> [id int4, max int4]
> 1|NULL
> 2|10
> 3|NULL
RESET search_path;
> RESET

-- Replacing and renaming.
CREATE VIEW plain AS SELECT other FROM t;
> CREATE VIEW
CREATE OR REPLACE VIEW plain AS SELECT other AS x FROM t;
> ERROR 42P16
CREATE OR REPLACE VIEW plain AS SELECT other::bigint FROM t;
> ERROR 42P16
CREATE OR REPLACE VIEW plain AS SELECT FROM t;
> ERROR 42P16
CREATE VIEW above AS SELECT * FROM plain;
> CREATE VIEW
COMMENT ON VIEW plain IS 'about';
> COMMENT
COMMENT ON COLUMN plain.other IS 'column';
> COMMENT
COMMENT ON TABLE plain IS 'about';
> ERROR 42809
CREATE OR REPLACE VIEW plain AS SELECT 1 AS other, 2 AS more;
> CREATE VIEW
SELECT * FROM above;
> [other int4]
> 1
SELECT obj_description('plain'::regclass, 'pg_class'), col_description('plain'::regclass, 1);
> [obj_description text, col_description text]
> about|column
ALTER VIEW plain RENAME COLUMN other TO first;
> ALTER VIEW
ALTER VIEW plain RENAME TO simple;
> ALTER VIEW
ALTER TABLE simple RENAME TO simplest;
> ALTER TABLE
ALTER VIEW t RENAME TO x;
> ERROR 42809
SELECT * FROM above, simplest;
> [other int4, first int4, more int4]
> 1|1|2
BEGIN;
> BEGIN
-- PostgreSQL notices the cycle only when the view is read.
CREATE OR REPLACE VIEW simplest AS SELECT other AS first, 2 AS more FROM above;
> CREATE VIEW
~ ERROR 42P17
ROLLBACK;
> ROLLBACK

-- A view is no table.
CREATE INDEX ON v (id);
> ERROR 42809
TRUNCATE v;
> ERROR 42809
ALTER TABLE v ADD x int;
> ERROR 42809
CREATE TABLE e (a int REFERENCES v (id));
> ERROR 42809
DROP TABLE v;
> ERROR 42809
DROP VIEW t;
> ERROR 42809
DROP VIEW nothing;
> ERROR 42P01
DROP VIEW IF EXISTS nothing;
> DROP VIEW

-- The catalog.
SELECT relname, relkind, relnatts, relhasrules FROM pg_class WHERE relname IN ('v', 'named');
> [relname name, relkind char, relnatts int2, relhasrules bool]
> named|v|4|t
> v|v|4|t
SELECT table_name, table_type FROM information_schema.tables WHERE table_name IN ('v', 't');
> [table_name name, table_type varchar]
> t|BASE TABLE
> v|VIEW
SELECT column_name, data_type, character_maximum_length FROM information_schema.columns WHERE table_name = 'v';
> [column_name name, data_type varchar, character_maximum_length int4]
> at|timestamp with time zone|NULL
> a|integer|NULL
> id|integer|NULL
> s|character varying|10
SELECT tablename FROM pg_tables WHERE schemaname = 'public';
> [tablename name]
> t
> t2
> w
SELECT viewname FROM pg_views WHERE schemaname = 'public';
> [viewname name]
> above
> captured
> catalog
> early
> grouped
> hidden
> joined
> named
> nested
> simplest
> v
> whole
CREATE VIEW shown AS SELECT other, other + 1 AS next FROM t WHERE other > 1;
> CREATE VIEW
SELECT pg_get_viewdef('shown'), pg_get_viewdef('shown'::regclass, true), pg_get_viewdef('t');
> [pg_get_viewdef text, pg_get_viewdef text, pg_get_viewdef text]
>  SELECT t.other,\n    (t.other + 1) AS next\n   FROM t\n  WHERE (t.other > 1);| SELECT t.other,\n    t.other + 1 AS next\n   FROM t\n  WHERE t.other > 1;|NULL
SELECT view_definition FROM information_schema.views WHERE table_name = 'shown';
> [view_definition varchar]
>  SELECT t.other,\n    (t.other + 1) AS next\n   FROM t\n  WHERE (t.other > 1);
SELECT ev_class::regclass, refobjid::regclass, refobjsubid, deptype FROM pg_rewrite r JOIN pg_depend d ON d.objid = r.oid AND classid = 'pg_rewrite'::regclass WHERE ev_class = 'shown'::regclass;
> [ev_class regclass, refobjid regclass, refobjsubid int4, deptype char]
> shown|shown|0|i
> shown|shown|0|n
> shown|t|1|n

-- Dependencies.
ALTER TABLE t ALTER other TYPE bigint;
> ERROR 0A000
ALTER TABLE t2 ALTER later TYPE bigint;
> ALTER TABLE
ALTER TABLE t2 DROP later;
> ALTER TABLE
ALTER TABLE t DROP other;
> ERROR 2BP01
DROP TABLE t;
> ERROR 2BP01
DROP VIEW simplest;
> ERROR 2BP01
DROP VIEW simplest, above;
> DROP VIEW
ALTER TABLE t2 DROP renamed CASCADE;
> ALTER TABLE
SELECT viewname FROM pg_views WHERE schemaname = 'public';
> [viewname name]
> catalog
> early
> hidden
> shown
CREATE TYPE mood AS ENUM ('sad', 'ok');
> CREATE TYPE
CREATE SEQUENCE q;
> CREATE SEQUENCE
CREATE VIEW typed AS SELECT 'ok'::mood > 'sad' AS is_better, nextval('q');
> CREATE VIEW
ALTER TYPE mood RENAME TO feeling;
> ALTER TYPE
ALTER SEQUENCE q RENAME TO q2;
> ALTER SEQUENCE
SELECT * FROM typed;
> [is_better bool, nextval int8]
> t|1
DROP TYPE feeling;
> ERROR 2BP01
DROP SEQUENCE q2;
> ERROR 2BP01
DROP TYPE feeling CASCADE;
> DROP TYPE
DROP TABLE t, t2, w CASCADE;
> DROP TABLE
SELECT viewname FROM pg_views WHERE schemaname = 'public';
> [viewname name]

-- Changes through views.
CREATE TABLE base (id serial PRIMARY KEY, n int CHECK (n < 100), s text DEFAULT 'x', twice int GENERATED ALWAYS AS (2 * n) STORED);
> CREATE TABLE
CREATE VIEW small AS SELECT n AS number, id, upper(s) AS loud, twice, n::bigint AS wide FROM base WHERE n < 10 ORDER BY n;
> CREATE VIEW
CREATE VIEW odd (k, l) AS SELECT number, loud || '!' FROM small WHERE number % 2 = 1;
> CREATE VIEW
CREATE VIEW sums AS SELECT sum(n) FROM base;
> CREATE VIEW
CREATE VIEW limited AS SELECT * FROM base LIMIT 1;
> CREATE VIEW
CREATE VIEW with_subquery AS SELECT id, (SELECT count(*) FROM base b WHERE b.n < base.n) AS below FROM base WHERE n IN (SELECT k FROM odd);
> CREATE VIEW
INSERT INTO small VALUES (1), (2), (50) RETURNING *;
> [number int4, id int4, loud text, twice int4, wide int8]
> 1|1|X|2|1
> 2|2|X|4|2
> 50|3|X|100|50
INSERT INTO odd SELECT 3 RETURNING l;
> [l text]
> X!
INSERT INTO small (id, number) VALUES (1, 1) ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO small (loud) VALUES ('a');
> ERROR 0A000
INSERT INTO small (n) VALUES (1);
> ERROR 42703
INSERT INTO small (number) VALUES (100);
> ERROR 23514
UPDATE small SET wide = 1;
> ERROR 0A000
UPDATE small SET twice = 1;
> ERROR 428C9
UPDATE small s SET number = s.number + 4 WHERE loud = 'X' AND EXISTS (SELECT FROM base WHERE id = s.id) RETURNING *;
> [number int4, id int4, loud text, twice int4, wide int8]
> 5|1|X|10|5
> 6|2|X|12|6
> 7|4|X|14|7
UPDATE odd SET k = v.x FROM (VALUES (5, 9), (6, 0)) v (old, x) WHERE k = v.old RETURNING odd.*;
> [k int4, l text]
> 9|X!
DELETE FROM with_subquery WHERE below = 1 RETURNING *;
> [id int4, below int8]
> 4|1
DELETE FROM odd;
> DELETE 1
SELECT * FROM base;
> [id int4, n int4, s text, twice int4]
> 2|6|x|12
> 3|50|x|100
DELETE FROM sums;
> ERROR 55000
UPDATE limited SET n = 1;
> ERROR 55000
SELECT table_name, is_updatable, is_insertable_into FROM information_schema.views WHERE table_schema = 'public';
> [table_name name, is_updatable varchar, is_insertable_into varchar]
> limited|NO|NO
> odd|YES|YES
> small|YES|YES
> sums|NO|NO
> with_subquery|YES|YES
SELECT column_name, is_updatable FROM information_schema.columns WHERE table_name = 'small';
> [column_name name, is_updatable varchar]
> id|YES
> loud|NO
> number|YES
> twice|YES
> wide|NO

-- Long chains of operators.
CREATE TABLE chained (a int, b numeric, c varchar(9) CHECK (length(c) * 2 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 + 1 - 1 < 9));
> CREATE TABLE
INSERT INTO chained VALUES (1, 2.5, 'x'), (NULL, 0, 'yy');
> INSERT 0 2
INSERT INTO chained VALUES (1, 1, 'too long');
> ERROR 23514
CREATE VIEW chained_keys AS SELECT md5(coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_') || '-' || coalesce(a::text, '_') || '-' || coalesce(b::text, '_') || '-' || coalesce(c::text, '_')) AS key,
    (a - 1) * 2 / 2 * 2 / 2 * 2 / 2 * 2 / 2 * 2 / 2 * 2 / 2 * 2 / 2 * 2 / 2 * 2 / 2 - (b - 3) * 2 - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a - a || c AS mixed, CASE a WHEN '3' + a - 1 + a - 1 + a - 1 + a - 1 + a - 1 + a - 1 + a - 1 + a - 1 + a - 1 + a - 1 - 2 THEN 'one' END AS inner_chain FROM chained;
> CREATE VIEW
TABLE chained_keys;
> [key text, mixed text, inner_chain text]
> 8911693ca218e162cc112bc16eca0c86|-99.0x|one
> df592b9a9878461e11ba82628c308d4b|NULL|NULL
SELECT 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 OPERATOR(pg_catalog.*) 2, 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 = ANY (ARRAY[21]), 1 + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int + (SELECT 1 BETWEEN 0 AND 1 + 1)::int IS NULL;
> [?column? int4, ?column? bool, ?column? bool]
> 42|t|f
SELECT 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + 1 + true;
> ERROR 42883
