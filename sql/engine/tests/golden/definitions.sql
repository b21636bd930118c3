-- Expressions in definitions: how they are shown, and that they mean the same in each session and after each renaming.

CREATE TYPE mood AS ENUM ('calm', 'glad');
> CREATE TYPE
CREATE SEQUENCE numbers;
> CREATE SEQUENCE
CREATE TABLE d (
    a int DEFAULT -1, b int8 DEFAULT '5', c numeric DEFAULT 1.50, d varchar(9) DEFAULT 'it''s', e char(3) DEFAULT 'x',
    f bool DEFAULT 'yes', g date DEFAULT 'Jan 2 2020', h jsonb DEFAULT '{"b":1,  "a":2}', i int[] DEFAULT '{}', j mood DEFAULT 'glad',
    k timestamptz DEFAULT CURRENT_TIMESTAMP(3), l text DEFAULT 'n' || nextval('numbers')::text, m interval DEFAULT '90 min',
    n float8 DEFAULT 0.5, o text[] DEFAULT ARRAY[]::text[], p timestamp DEFAULT now() + interval '1 day', q bytea DEFAULT 'ab',
    r int GENERATED ALWAYS AS (d.a * (b + 2)::int - -3) STORED, s uuid DEFAULT gen_random_uuid(), t date DEFAULT CURRENT_DATE);
> CREATE TABLE
SELECT adnum, pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'd'::regclass ORDER BY 1;
> [adnum int2, pg_get_expr text]
> 1|'-1'::integer
> 2|'5'::bigint
> 3|1.50
> 4|'it''s'::character varying
> 5|'x'::bpchar
> 6|true
> 7|'2020-01-02'::date
> 8|'{"a": 2, "b": 1}'::jsonb
> 9|'{}'::integer[]
> 10|'glad'::mood
> 11|CURRENT_TIMESTAMP(3)
> 12|('n'::text || (nextval('numbers'::regclass))::text)
> 13|'01:30:00'::interval
> 14|0.5
> 15|ARRAY[]::text[]
> 16|(now() + '1 day'::interval)
> 17|'\x6162'::bytea
> 18|((a * ((b + 2))::integer) - '-3'::integer)
> 19|gen_random_uuid()
> 20|CURRENT_DATE
ALTER TABLE d ADD CONSTRAINT c1 CHECK (a BETWEEN -1 AND 9 OR NOT (b > 0 AND c >= 0)),
    ADD CONSTRAINT c2 CHECK (d <> '' AND length(d) < 9 AND d LIKE 'i%'),
    ADD CONSTRAINT c3 CHECK (l NOT IN ('p', 'q') AND a IN (-1, 2) AND j = 'glad'),
    ADD CONSTRAINT c4 CHECK (coalesce(i[1], 0) - (a - 1) * 2 IS NOT NULL AND (h ->> 'a') IS DISTINCT FROM 'x'),
    ADD CONSTRAINT c5 CHECK (CASE WHEN f THEN extract(year FROM g) > 2000.5 ELSE false END);
> ALTER TABLE
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'd'::regclass ORDER BY conname;
> [pg_get_constraintdef text, pg_get_constraintdef text]
> CHECK ((((a >= '-1'::integer) AND (a <= 9)) OR (NOT ((b > 0) AND (c >= (0)::numeric)))))|CHECK (a >= '-1'::integer AND a <= 9 OR NOT (b > 0 AND c >= 0::numeric))
> CHECK ((((d)::text <> ''::text) AND (length((d)::text) < 9) AND ((d)::text ~~ 'i%'::text)))|CHECK (d::text <> ''::text AND length(d::text) < 9 AND d::text ~~ 'i%'::text)
> CHECK (((l <> ALL (ARRAY['p'::text, 'q'::text])) AND (a = ANY (ARRAY['-1'::integer, 2])) AND (j = 'glad'::mood)))|CHECK ((l <> ALL (ARRAY['p'::text, 'q'::text])) AND (a = ANY (ARRAY['-1'::integer, 2])) AND j = 'glad'::mood)
> CHECK ((((COALESCE(i[1], 0) - ((a - 1) * 2)) IS NOT NULL) AND ((h ->> 'a'::text) IS DISTINCT FROM 'x'::text)))|CHECK ((COALESCE(i[1], 0) - (a - 1) * 2) IS NOT NULL AND (h ->> 'a'::text) IS DISTINCT FROM 'x'::text)
> CHECK (\nCASE\n    WHEN f THEN (EXTRACT(year FROM g) > 2000.5)\n    ELSE false\nEND)|CHECK (\nCASE\n    WHEN f THEN EXTRACT(year FROM g) > 2000.5\n    ELSE false\nEND)
ALTER TABLE d RENAME a TO "select";
> ALTER TABLE
ALTER TYPE mood RENAME TO humor;
> ALTER TYPE
ALTER SEQUENCE numbers RENAME TO counter;
> ALTER SEQUENCE
INSERT INTO d DEFAULT VALUES RETURNING "select", b, c, d, e, f, g, h, i, j, l, m, n, o, q, r;
> [select int4, b int8, c numeric, d varchar, e bpchar, f bool, g date, h jsonb, i _int4, j enum, l text, m interval, n float8, o _text, q bytea, r int4]
> -1|5|1.50|it's|x  |t|2020-01-02|{"a": 2, "b": 1}|{}|glad|n1|01:30:00|0.5|{}|\x6162|-4
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'd'::regclass AND adnum IN (10, 12, 18) ORDER BY adnum;
> [pg_get_expr text]
> 'glad'::humor
> ('n'::text || (nextval('counter'::regclass))::text)
> (("select" * ((b + 2))::integer) - '-3'::integer)
DROP SEQUENCE counter;
> ERROR 2BP01
DROP TYPE humor;
> ERROR 2BP01

-- A literal gets its value when it is defined.
SET timezone = 'UTC';
> SET
CREATE TABLE since (t timestamptz DEFAULT '2024-01-01 00:00' CHECK (t >= '2024-01-01 00:00'), i interval DEFAULT '-1 2:03:04');
> CREATE TABLE
SET timezone = 'Asia/Tokyo';
> SET
SET intervalstyle = 'sql_standard';
> SET
INSERT INTO since VALUES ('2023-12-31 20:00+00');
> ERROR 23514
INSERT INTO since DEFAULT VALUES RETURNING t AT TIME ZONE 'UTC', extract(epoch FROM i);
> [timezone timestamp, extract numeric]
> 2024-01-01 00:00:00|-79016.000000
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'since'::regclass;
> [pg_get_constraintdef text]
> CHECK ((t >= '2024-01-01 09:00:00+09'::timestamp with time zone))
RESET ALL;
> RESET

-- Indexes with expressions, predicates, directions and further columns.
CREATE TABLE u (id int PRIMARY KEY, email varchar(20), gone bool, n numeric, due date, doc jsonb);
> CREATE TABLE
INSERT INTO u VALUES (1, 'Ann', false, 1.0, '2020-01-01', '{"k": "x"}'), (2, 'ann', true, NULL, NULL, '{}'), (3, NULL, false, 3, '2020-01-03', NULL);
> INSERT 0 3
CREATE UNIQUE INDEX ON u (lower(email));
> ERROR 23505
CREATE UNIQUE INDEX ON u (lower(email)) WHERE NOT gone;
> CREATE INDEX
CREATE INDEX ON u ((doc ->> 'k'), (id + 1) DESC);
> CREATE INDEX
CREATE INDEX ON u (due DESC NULLS LAST, id) INCLUDE (n);
> CREATE INDEX
CREATE INDEX ON u (email NULLS FIRST, due DESC) WHERE n > 0;
> CREATE INDEX
CREATE INDEX ON u ((n::text));
> CREATE INDEX
CREATE INDEX ON u ((due::text));
> ERROR 42P17
CREATE INDEX ON u (id) WHERE due > current_date;
> ERROR 42P17
CREATE INDEX ON u (id) WHERE id;
> ERROR 42804
CREATE INDEX ON u ((SELECT 1));
> ERROR 42601
CREATE INDEX ON u ((doc::json));
> ERROR 42704
CREATE INDEX ON u (id) INCLUDE (nothing);
> ERROR 42703
SELECT indexdef FROM pg_indexes WHERE tablename = 'u' ORDER BY indexname;
> [indexdef text]
> CREATE INDEX u_due_id_n_idx ON public.u USING btree (due DESC NULLS LAST, id) INCLUDE (n)
> CREATE INDEX u_email_due_idx ON public.u USING btree (email NULLS FIRST, due DESC) WHERE (n > (0)::numeric)
> CREATE INDEX u_expr_expr1_idx ON public.u USING btree (((doc ->> 'k'::text)), ((id + 1)) DESC)
> CREATE UNIQUE INDEX u_lower_idx ON public.u USING btree (lower((email)::text)) WHERE (NOT gone)
> CREATE INDEX u_n_idx ON public.u USING btree (((n)::text))
> CREATE UNIQUE INDEX u_pkey ON public.u USING btree (id)
SELECT indkey, indnatts, indnkeyatts, indoption, pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid), pg_get_indexdef(indexrelid, 1, true)
    FROM pg_index WHERE indrelid = 'u'::regclass ORDER BY indexrelid;
> [indkey int2vector, indnatts int2, indnkeyatts int2, indoption int2vector, pg_get_expr text, pg_get_expr text, pg_get_indexdef text]
> 1|1|1|0|NULL|NULL|id
> 0|1|1|0|lower((email)::text)|(NOT gone)|lower(email::text)
> 0 0|2|2|0 3|(doc ->> 'k'::text), (id + 1)|NULL|(doc ->> 'k'::text)
> 5 1 4|3|2|1 0|NULL|NULL|due
> 2 5|2|2|2 3|NULL|(n > (0)::numeric)|email
> 0|1|1|0|(n)::text|NULL|(n::text)
CREATE TABLE child (email varchar REFERENCES u (email));
> ERROR 42830
INSERT INTO u (id, email, gone) VALUES (4, 'ANN', false);
> ERROR 23505
INSERT INTO u (id, email, gone) VALUES (4, 'ANN', true), (5, NULL, false);
> INSERT 0 2
UPDATE u SET gone = false WHERE id = 4;
> ERROR 23505
INSERT INTO u (id, email, gone) VALUES (6, 'aNN', false) ON CONFLICT (lower(email)) DO NOTHING;
> ERROR 42P10
INSERT INTO u (id, email, gone) VALUES (6, 'aNN', false) ON CONFLICT (lower(email)) WHERE NOT gone DO UPDATE SET n = 1.00 RETURNING id;
> [id int4]
> 1
SET enable_seqscan = off;
> SET
SELECT id FROM u WHERE lower(email) = 'ann' AND NOT gone;
> [id int4]
> 1
SELECT id FROM u WHERE lower(email) = 'ann';
> [id int4]
> 1
> 2
> 4
SELECT id FROM u WHERE n::text = '1.00';
> [id int4]
> 1
SELECT id FROM u WHERE doc ->> 'k' IS NULL AND id + 1 > 3 ORDER BY id + 1;
> [id int4]
> 3
> 4
> 5
SELECT id, due, n FROM u WHERE due < '2020-01-03';
> [id int4, due date, n numeric]
> 1|2020-01-01|1.00
SELECT id, due, n FROM u WHERE due >= '2020-01-01' ORDER BY due;
> [id int4, due date, n numeric]
> 1|2020-01-01|1.00
> 3|2020-01-03|3
SELECT id, due FROM u WHERE due IN ('2020-01-01', '2020-01-03') ORDER BY due DESC;
> [id int4, due date]
> 3|2020-01-03
> 1|2020-01-01
SELECT id, due FROM u WHERE (due, id) > ('2020-01-01', 0);
> [id int4, due date]
> 1|2020-01-01
> 3|2020-01-03
SELECT id, due FROM u ORDER BY due NULLS FIRST, id DESC LIMIT 4;
> [id int4, due date]
> 5|NULL
> 4|NULL
> 2|NULL
> 1|2020-01-01
SELECT min(due), max(due) FROM u;
> [min date, max date]
> 2020-01-01|2020-01-03
SELECT id FROM u WHERE n >= 1 AND email < 'b';
> [id int4]
> 1
SELECT id FROM u WHERE n >= 1 ORDER BY email NULLS FIRST LIMIT 1;
> [id int4]
> 3
SELECT id FROM u WHERE n > -1 ORDER BY email NULLS FIRST, id;
> [id int4]
> 3
> 1
RESET ALL;
> RESET
ALTER TABLE u ALTER gone TYPE int USING gone::int;
> ERROR 42804
ALTER TABLE u ALTER n TYPE int;
> ALTER TABLE
ALTER TABLE u RENAME email TO mail;
> ALTER TABLE
ALTER TABLE u DROP n;
> ALTER TABLE
DELETE FROM u WHERE id < 3;
> DELETE 2
SELECT indexdef FROM pg_indexes WHERE tablename = 'u' ORDER BY indexname;
> [indexdef text]
> CREATE INDEX u_expr_expr1_idx ON public.u USING btree (((doc ->> 'k'::text)), ((id + 1)) DESC)
> CREATE UNIQUE INDEX u_lower_idx ON public.u USING btree (lower((mail)::text)) WHERE (NOT gone)
> CREATE UNIQUE INDEX u_pkey ON public.u USING btree (id)
CREATE UNIQUE INDEX CONCURRENTLY ON u (abs(id)) WHERE id > 3;
> CREATE INDEX
INSERT INTO u (id) VALUES (-4);
> INSERT 0 1
SELECT id FROM u WHERE abs(id) = 4 AND id > 3;
> [id int4]
> 4

-- Casts that change nothing are not shown, and a list keeps the type in which it compares.
CREATE TABLE v (id int, r real CHECK (r IN (0.1, 0.2)), flag bool, m humor, a text[] DEFAULT ARRAY['a']::text[], b varchar DEFAULT 'a'::varchar(5),
    c int DEFAULT 0::int, d text GENERATED ALWAYS AS (b || '-' || id) STORED);
> CREATE TABLE
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'v'::regclass AND adnum < 8 ORDER BY adnum;
> [pg_get_expr text]
> ARRAY['a'::text]
> 'a'::character varying(5)
> 0
CREATE INDEX ON v (id) WHERE m < enum_last(m);
> ERROR 42P17
CREATE INDEX ON v ((id << 31));
> CREATE INDEX
CREATE UNIQUE INDEX ON v (id) WHERE flag = false;
> CREATE INDEX
INSERT INTO v (id, r) VALUES (1, 0.1) ON CONFLICT (id) WHERE NOT flag DO NOTHING RETURNING d;
> [d text]
> a-1
ALTER TABLE v DROP d, ALTER c TYPE int8;
> ALTER TABLE
ALTER TABLE v ALTER id TYPE int8;
> ALTER TABLE
SET enable_seqscan = off;
> SET
SELECT id FROM v WHERE id << 31 = 2147483648;
> [id int8]
> 1
