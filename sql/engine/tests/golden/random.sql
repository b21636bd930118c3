-- Random statements, written by `cargo xtask diff postgresql --record --seed 1`.

CREATE SCHEMA seed_1;
> CREATE SCHEMA
SET search_path = seed_1;
> SET
CREATE TABLE t1 (int_1 int4 DEFAULT 1, int_2 int2 DEFAULT 1, timestamp_1 timestamptz DEFAULT '2000-01-01 12:00', int_3 int8 DEFAULT 3, PRIMARY KEY (timestamp_1, int_1), CHECK ((NOT (int_3 IS DISTINCT FROM int_2)) OR (int_1 <= int_3) OR int_1 <> 2));
> CREATE TABLE
CREATE INDEX ON t1 (int_3, int_1);
> CREATE INDEX
INSERT INTO t1 VALUES (3, 1, '2000-01-01 12:00', 3) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (2, 6, '1999-12-31 23:59:59.5', 6) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES ((-3), 2, '2024-02-29', 2) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (9, 3, '2000-01-01', 4) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES ((-3), 2, '2000-01-01', 2) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (0, (-1), '2000-01-01', 4) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (6, NULL, '2024-03-01', (-3)) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (4, 2, '2000-01-01 12:00', 3) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES ((-3), 5, '2024-02-29', 3) ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t1 VALUES (4, 1, '2024-03-01', NULL) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (2, 9, '2024-02-29', 3) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (3, 2, '2024-03-01', 3) ON CONFLICT DO NOTHING;
> INSERT 0 1
CREATE TABLE t2 (int_1 int4, int_2 int4, bool_1 bool DEFAULT NULL, text_1 text DEFAULT '', numeric_1 numeric(6,1), PRIMARY KEY (bool_1, int_2), UNIQUE (text_1, int_2, bool_1));
> CREATE TABLE
CREATE UNIQUE INDEX ON t2 (int_2, text_1, bool_1);
> CREATE INDEX
INSERT INTO t2 VALUES (4, 9, false, 'B', (-1.0)) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES ((-3), 6, false, 'abc', 3.0) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (7, 4, true, 'abc', 1.5) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (7, 2, false, '1', (-1.0)) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (3, 5, false, 'ba', NULL) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (2, 2, true, 'abc', 4.5) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (1, 1, false, 'a ', NULL) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (0, 1, false, 'ab', 4.5) ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t2 VALUES ((-1), 3, false, 'é', 0.0) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (1, 4, false, 'ab', 4.5) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (6, 2, NULL, 'ba', 4.5) ON CONFLICT DO NOTHING;
> ERROR 23502
INSERT INTO t2 VALUES (3, 2, false, 'a ', 1.0) ON CONFLICT DO NOTHING;
> INSERT 0 0
CREATE TABLE t3 (int_1 int4 DEFAULT 6, int_2 int4 DEFAULT 6, text_1 text NOT NULL);
> CREATE TABLE
INSERT INTO t3 VALUES (3, 2, 'ba') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES (7, (-1), '1') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES (9, 2, 'ab') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES (1, 5, 'ba') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES (4, 0, 'ba') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES (4, 7, '') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES (1, 2, 'a ') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES (6, 5, '') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES (0, 9, '1') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES (4, 1, 'b') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 VALUES ((-1), 3, NULL) ON CONFLICT DO NOTHING;
> ERROR 23502
INSERT INTO t3 VALUES (3, (-3), 'abc') ON CONFLICT DO NOTHING;
> INSERT 0 1
CREATE TABLE t4 (int_1 int2 DEFAULT 3, int_2 int4, int_3 int8, char_1 char(3), numeric_1 numeric(6,1), bool_1 bool, PRIMARY KEY (int_3, numeric_1, bool_1), CHECK ((('1999-12-31'::date, int_1) IN (('1999-12-31'::date, int_3), ('1999-12-31'::date, 3::int2))) OR (int_1 IS NOT DISTINCT FROM int_3) OR int_1 <> 2));
> CREATE TABLE
CREATE INDEX ON t4 (bool_1, int_1, int_3 DESC);
> CREATE INDEX
INSERT INTO t4 VALUES (2, 1, 5, NULL, (-0.5), false) ON CONFLICT DO NOTHING;
> ERROR 23514
INSERT INTO t4 VALUES (7, NULL, 1, 'b', 2.00, true) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t4 VALUES (3, 2, 2, 'b', (-1.0), true) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t4 VALUES (6, 5, 4, 'b', 2.00, false) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t4 VALUES (NULL, 6, 9, 'abc', (-1.0), false) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t4 VALUES (3, 1, 0, 'B', (-0.5), true) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t4 VALUES (2, 9, 0, 'a', 2.25, true) ON CONFLICT DO NOTHING;
> ERROR 23514
INSERT INTO t4 VALUES (6, (-1), 9, NULL, 0.0, false) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t4 VALUES (5, (-3), 1, 'B', 3.0, true) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t4 VALUES (1, 4, 4, 'a', 2.00, true) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t4 VALUES (5, 3, 1, 'a ', (-0.5), true) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t4 VALUES (1, 3, 1, 'b', 4.5, true) ON CONFLICT DO NOTHING;
> INSERT 0 1
UPDATE t2 t SET text_1 = 'a' FROM t3 a1 WHERE (t.int_2 IN (5, (-3)::int8, 1.04)) AND (t.text_1 <> 'ab') AND t.int_2 = a1.int_2;
> UPDATE 1
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 1|3|1|b  |4.5|t
> 1|4|4|a  |2.0|t
> 3|1|0|B  |-0.5|t
> 3|2|2|b  |-1.0|t
> 5|-3|1|B  |3.0|t
> 5|3|1|a  |-0.5|t
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
> 7|NULL|1|b  |2.0|t
> NULL|6|9|abc|-1.0|f
SELECT int_1 FROM t1 a WHERE a.timestamp_1 IN ('1999-12-31 23:59:59.5', '2024-02-29', '2000-01-01', NULL) AND (a.int_1 < (-3)::int8) ORDER BY a.int_1 LIMIT 1;
> [int_1 int4]
INSERT INTO t3 AS t (text_1) VALUES (NULL), (DEFAULT) RETURNING t.*, t.int_2;
> ERROR 23502
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 1|3|1|b  |4.5|t
> 1|4|4|a  |2.0|t
> 3|1|0|B  |-0.5|t
> 3|2|2|b  |-1.0|t
> 5|-3|1|B  |3.0|t
> 5|3|1|a  |-0.5|t
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
> 7|NULL|1|b  |2.0|t
> NULL|6|9|abc|-1.0|f
DELETE FROM t4 t WHERE t.bool_1 = true AND (t.int_1 <= ANY(ARRAY[2, 9::int2, 9::int8]));
> DELETE 7
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
> NULL|6|9|abc|-1.0|f
INSERT INTO t4 AS t (int_1, char_1, int_3, bool_1) SELECT a1.c2 % 10, 'a'::char(3), (a1.c1::int8 * (SELECT (count(*)) FROM (t2 a2 LEFT JOIN t3 a3 ON a3.int_1 < a2.int_2 AND (a3.int_2 IS NULL)) WHERE (a2.numeric_1 >= 2.25)) % 7) % 10, NULL::bool FROM LATERAL (SELECT (-1) AS c1, 1 AS c2 WHERE (0.0 IS NULL)) a1 WHERE (a1.c2 NOT IN (a1.c1, 3)) ORDER BY 1, 2 NULLS FIRST, 3, 4 NULLS FIRST LIMIT 1 ON CONFLICT (int_3, numeric_1, bool_1) DO UPDATE SET int_1 = (SELECT (t.numeric_1 > t.numeric_1)::int4 AS c1 FROM t1 a4 WHERE (a4.timestamp_1 BETWEEN '1999-12-31 23:59:59.5' AND '2000-01-01'::timestamptz) ORDER BY 1 DESC LIMIT 1) % 10;
> INSERT 0 0
SELECT * FROM t3;
> [int_1 int4, int_2 int4, text_1 text]
> 0|9|1
> 1|2|a
> 1|5|ba
> 3|-3|abc
> 3|2|ba
> 4|0|ba
> 4|1|b
> 4|7|
> 6|5|
> 7|-1|1
> 9|2|ab
SELECT bool_1 FROM t2 UNION ALL SELECT bool_1 FROM t2 WHERE false;
> [bool_1 bool]
> f
> f
> f
> f
> f
> f
> f
> t
> t
UPDATE t3 t SET int_2 = t.int_1 % 10, int_1 = t.int_2 % 10 FROM unnest('{}'::int4[]) WITH ORDINALITY a1(c1, c2) WHERE a1.c2 = t.int_1 AND (t.text_1 BETWEEN '' AND 'a ') RETURNING t.*, GREATEST(t.int_1, t.int_2);
> [int_1 int4, int_2 int4, text_1 text, greatest int4]
SELECT * FROM t3;
> [int_1 int4, int_2 int4, text_1 text]
> 0|9|1
> 1|2|a
> 1|5|ba
> 3|-3|abc
> 3|2|ba
> 4|0|ba
> 4|1|b
> 4|7|
> 6|5|
> 7|-1|1
> 9|2|ab
SELECT (a1.int_2 + a1.int_1) AS c1, ((-0.5) + a1.int_1)::numeric(14,2) AS c2, 1 AS c3 FROM t4 a1;
> [c1 int4, c2 numeric, c3 int4]
> 11|5.50|1
> 5|5.50|1
> NULL|NULL|1
SELECT int_1, int_2, int_3, char_1, numeric_1, bool_1 FROM t4 a WHERE (a.bool_1 <= true) AND (a.int_1 NOT IN (2.249, 4.5::numeric(6,1), 0::int4));
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
SELECT * FROM (SELECT ('{2,1,2}'::int4[])[a1.int_1] AS c1, (7::int4 + a1.int_1) AS c2, a1.int_3 AS c3 FROM t1 a1 WHERE (cardinality('{0,4,5}'::int4[]) IS NULL) ORDER BY 3, 1, 2 LIMIT 3 OFFSET 1) q ORDER BY 1 DESC NULLS LAST, 2, 3;
> [c1 int4, c2 int4, c3 int8]
SELECT * FROM (SELECT DISTINCT (a2.int_1 % 3) AS c1, (a2.timestamp_1 + NULL::interval) AS c2, (a1.timestamp_1 + CASE WHEN (a2.int_1 IS NOT NULL) THEN '1 hour'::interval WHEN ('é'::varchar(4) > '') THEN '1 year 3 days'::interval END) AS c3 FROM (t1 a1 LEFT JOIN t1 a2 ON true), LATERAL (WITH a4 AS (SELECT (concat(a6.text_1, a6.int_1) || concat(a5.char_1, a6.text_1)) AS c1, NULLIF(concat('a '::char(3), a6.text_1), CASE a2.int_2 WHEN 1 THEN a6.text_1 WHEN a5.int_3 THEN a6.text_1 ELSE a6.text_1 END) AS c2 FROM (t4 a5 FULL JOIN t3 a6 ON a6.int_2 = a5.int_3) WHERE a5.int_2 <= a1.int_3 ORDER BY 2, 1 DESC OFFSET 2) SELECT (count(*)) AS c1, (count(1) FILTER (WHERE (a7.c1 BETWEEN '' AND 'a '::text))) AS c2, (count(((-1) + 1))) AS c3 FROM (SELECT CASE (a8.int_2 + a1.int_1) WHEN 1 THEN upper('ba'::text) WHEN NULLIF(a8.int_2, a8.int_1) THEN a8.text_1 ELSE a8.text_1 END AS c1 FROM t2 a8) a7 GROUP BY a7.c1) a3 WHERE a3.c3 = a2.int_3 + 1 ORDER BY 3 DESC NULLS LAST, 1, 2 LIMIT 5) q ORDER BY 1 DESC NULLS LAST, 2, 3 NULLS FIRST;
> [c1 int4, c2 timestamptz, c3 timestamptz]
> 0|NULL|2000-01-01 00:59:59.5+00
> 0|NULL|2000-01-01 01:00:00+00
> 0|NULL|2000-01-01 13:00:00+00
> 0|NULL|2024-02-29 01:00:00+00
> 0|NULL|2024-03-01 01:00:00+00
SELECT a1.int_1 AS c1, CASE WHEN (a1.bool_1 <> true) THEN a2.char_1 ELSE a2.char_1 END::char(3)::char(3) AS c2, (a1.int_1 / NULLIF(a2.bool_1::int4, 0)) AS c3 FROM t2 a1, t4 a2 WHERE a2.int_3 = 4 AND (a2.numeric_1 > 0.0 AND a2.numeric_1 <= NULL) AND a1.bool_1 = a2.bool_1;
> [c1 int4, c2 bpchar, c3 int4]
UPDATE t3 t SET int_2 = ((-1.0)::int4 - t.int_2) % 10, int_1 = t.int_1 % 10 FROM t4 a1 WHERE t.int_2 = a1.int_2;
> UPDATE 3
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
> -3|2|2000-01-01 00:00:00+00|2
> -3|2|2024-02-29 00:00:00+00|2
> 0|-1|2000-01-01 00:00:00+00|4
> 2|6|1999-12-31 23:59:59.5+00|6
> 2|9|2024-02-29 00:00:00+00|3
> 3|1|2000-01-01 12:00:00+00|3
> 3|2|2024-03-01 00:00:00+00|3
> 4|1|2024-03-01 00:00:00+00|NULL
> 4|2|2000-01-01 12:00:00+00|3
> 6|NULL|2024-03-01 00:00:00+00|-3
> 9|3|2000-01-01 00:00:00+00|4
UPDATE t3 t SET int_1 = (SELECT (- (0 / NULLIF(a1.int_1, 0))) AS c1 FROM (t4 a1 LEFT JOIN t1 a2 ON a1.int_1 = a2.int_2) WHERE a1.int_3 < t.int_1 ORDER BY 1 DESC LIMIT 1) % 10 WHERE (t.int_1 IN (2, 1, 4, 1));
> UPDATE 5
SELECT * FROM t2;
> [int_1 int4, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric]
> -1|3|f|é|0.0
> -3|6|f|abc|3.0
> 1|1|f|a |NULL
> 1|4|f|ab|4.5
> 2|2|t|abc|4.5
> 3|5|f|a|NULL
> 4|9|f|B|-1.0
> 7|2|f|1|-1.0
> 7|4|t|abc|1.5
DELETE FROM t1 t WHERE ('2024-03-01'::timestamp NOT IN (SELECT a1.c1 AS c1 FROM (((SELECT DISTINCT ON (1) (max('2024-03-01'::timestamp) FILTER (WHERE (''::varchar(4) LIKE 'a%'))) AS c1, (a2.c1 % 2) AS c2, (count(*)) AS c3 FROM LATERAL (SELECT 6 AS c1, 1 AS c2 WHERE (7 <= ALL(ARRAY[5]))) a2 GROUP BY a2.c2, (a2.c1 % 2) HAVING (min(a2.c2)) <> (-0.5)::int4 ORDER BY 1 NULLS FIRST, 2, 3) a1 LEFT JOIN t1 a3 ON true) LEFT JOIN t4 a4 ON a4.int_1 <> a3.int_3)));
> DELETE 11
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
SELECT * FROM (SELECT DISTINCT sum(int_1::int4) OVER (PARTITION BY a1.numeric_1 ORDER BY a2.text_1, int_1 + 0) AS c1 FROM t4 a1 LEFT JOIN t3 a2 USING (int_1)) q ORDER BY 1 DESC NULLS LAST;
> [c1 int8]
> 6
> NULL
SELECT (sum(a1.int_2::int4)) AS c1, (min(cardinality('{0,4,5}'::int4[]))) AS c2 FROM t2 a1 HAVING (count(DISTINCT a1.int_1::text) FILTER (WHERE (a1.numeric_1 BETWEEN a1.numeric_1 AND a1.numeric_1))) = (9 % 3);
> [c1 int8, c2 int4]
SELECT int_1, int_2, timestamp_1, int_3 FROM t1 a WHERE a.int_3 = (-1) AND (a.int_1 = 1) AND (a.int_2 IN ('NaN'::float8, 1.04, 1, 1.04, 6::int4, 2.249));
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
SELECT * FROM (SELECT a1.int_3 AS c1, a1.int_1 AS c2 FROM t4 a1 WHERE (a1.int_3 NOT IN (6, 6, 0.1, 4)) ORDER BY 2, 1 LIMIT 4) q ORDER BY 1, 2 DESC NULLS LAST;
> [c1 int8, c2 int2]
> 9|6
> 9|NULL
SELECT CASE (a1.int_1 / NULLIF(a1.int_1, 0)) WHEN 1 THEN a1.int_1 WHEN a1.int_2 THEN a1.int_2 ELSE a1.int_1 END AS c1 FROM t1 a1;
> [c1 int4]
ALTER TABLE t2 ALTER text_1 SET DEFAULT 'ab';
> ALTER TABLE
SELECT * FROM (SELECT (count(*)) AS c1, 3.0::int4 AS c2 FROM t3 a1 WHERE (a1.text_1 >= a1.text_1) GROUP BY (a1.int_2 % 2) ORDER BY 2 DESC NULLS LAST, 1 LIMIT 3 OFFSET 1) q ORDER BY 1, 2 DESC;
> [c1 int8, c2 int4]
> 3|3
> 7|3
SELECT a1.numeric_1::numeric(14,2) AS c1, '2024-03-01'::timestamp AS c2, LEAST(('2000-01-02'::date - '1 mon'::interval), '2024-02-29'::timestamptz, NULLIF('2000-01-01 12:00'::timestamptz, '2000-01-01 12:00'::timestamptz)) AS c3 FROM t2 a1, (t3 a2 LEFT JOIN t2 a3 ON a2.int_2 = a3.int_2 AND ('"a"'::jsonb ? 'a')) WHERE a2.int_2 = a1.int_1;
> [c1 numeric, c2 timestamp, c3 timestamptz]
> -1.00|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> 1.50|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> 3.00|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> 4.50|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> 4.50|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> 4.50|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> 4.50|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> 4.50|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> 4.50|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> 4.50|2024-03-01 00:00:00|1999-12-02 00:00:00+00
> NULL|2024-03-01 00:00:00|1999-12-02 00:00:00+00
INSERT INTO t3 AS t (int_2) VALUES ((-3)), ((-3)), (2);
> ERROR 23502
SELECT * FROM t3;
> [int_1 int4, int_2 int4, text_1 text]
> 0|9|1
> 3|-3|abc
> 3|2|ba
> 6|-6|
> 7|0|1
> 9|2|ab
> NULL|-6|ba
> NULL|0|ba
> NULL|1|b
> NULL|2|a
> NULL|7|
BEGIN ISOLATION LEVEL SERIALIZABLE;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
DELETE FROM t4 t WHERE (t.numeric_1 IS DISTINCT FROM (SELECT (CASE WHEN (a1.int_2 = 1.04) THEN a1.numeric_1 WHEN (a1.bool_1 IS NOT NULL) THEN 1.0 END - t.int_2::numeric)::numeric(14,2) AS c1 FROM t2 a1 LEFT JOIN t4 a2 USING (int_2, bool_1) ORDER BY 1 LIMIT 1));
> DELETE 3
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
SELECT * FROM (SELECT DISTINCT cardinality(('{3,NULL}'::int4[] || '{3,NULL}'::int4[])) AS c1, LEAST(false, (a1.c1 > 0 AND a1.c1 = 4), (a1.c1 > 4.5)) AS c2 FROM (SELECT (- cardinality('{1}'::int4[])) AS c1 FROM t4 a2) a1 ORDER BY 2 NULLS FIRST, 1 DESC NULLS LAST) q ORDER BY 1, 2;
> [c1 int4, c2 bool]
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
UPDATE t4 t SET bool_1 = false, int_3 = 6 FROM t4 a1 WHERE (true = t.bool_1) AND a1.int_1 = t.int_2 AND (((SELECT a1.int_2 AS c1 FROM (SELECT '2024-02-29'::timestamptz AS c1 FROM t4 a3 WHERE a1.int_2 <= a3.int_3) a2 WHERE true ORDER BY 1 LIMIT 1), t.int_1) >= ((- a1.int_2), cardinality('{1,2}'::int4[])));
> UPDATE 0
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
> NULL|6|9|abc|-1.0|f
WITH a1 AS (SELECT (ARRAY[a2.int_1::int4, a2.int_2::int4])[a2.int_1] AS c1 FROM t3 a2) SELECT (min('1999-12-31 23:59:59.5'::timestamp)) AS c1, (min((a3.c1 + a3.c1))) AS c2 FROM (SELECT a4.c1 AS c1, CASE WHEN true THEN true::bool WHEN ('B'::text NOT IN (SELECT DISTINCT concat('abc'::char(3), 'ba'::text) AS c1 FROM a1 a5 WHERE ((a5.c1, 2) IN ((a5.c1, a5.c1), (a5.c1, a5.c1))))) THEN false END AS c2 FROM LATERAL (VALUES (6, 'a '::text), ((-3), 'abc'::text), (2, NULL)) a4(c1, c2) WHERE (a4.c2 = 'b'::text)) a3 WHERE ((a3.c1 / NULLIF(a3.c1, 0)) IS NULL) GROUP BY a3.c2;
> [c1 timestamp, c2 int4]
RELEASE s;
> RELEASE
SAVEPOINT s;
> SAVEPOINT
UPDATE t3 t SET int_1 = 0 % 10, text_1 = left(concat(t.text_1, 2.00::int4), 4) WHERE (''::varchar(4) IN (t.text_1, (SELECT ''::char(3)::text AS c1 FROM t1 a1 ORDER BY 1 LIMIT 1)));
> UPDATE 2
SELECT * FROM t3;
> [int_1 int4, int_2 int4, text_1 text]
> 0|-6|2
> 0|7|2
> 0|9|1
> 3|-3|abc
> 3|2|ba
> 7|0|1
> 9|2|ab
> NULL|-6|ba
> NULL|0|ba
> NULL|1|b
> NULL|2|a
SELECT concat('abc'::text, cardinality('{1,2}'::int4[])) AS c1, 'ba'::text AS c2, (- NULLIF(a1.int_2, 2)) AS c3 FROM t1 a1;
> [c1 text, c2 text, c3 int2]
RELEASE s;
> RELEASE
COMMIT;
> COMMIT
SELECT * FROM (SELECT floor(a1.numeric_1)::numeric(14,2) AS c1, a1.int_1 AS c2 FROM t2 a1 WHERE (NULL::int4 >= a1.int_2) ORDER BY 2, 1 DESC NULLS LAST LIMIT 4) q ORDER BY 1, 2;
> [c1 numeric, c2 int4]
SELECT * FROM (SELECT DISTINCT (SELECT a2.bool_1 AS c1 FROM t2 a2 WHERE (a2.bool_1 IN (true, false, false, true::bool)) ORDER BY 1 DESC NULLS LAST LIMIT 1) AS c1 FROM t3 a1) q ORDER BY 1 NULLS FIRST;
> [c1 bool]
> t
INSERT INTO t3 AS t (int_1, int_2, text_1) VALUES (7, 5, '1'), (2, 6, '');
> INSERT 0 2
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
SELECT cardinality(array_append('{}'::int4[], a1.c1::int4)) AS c1 FROM generate_series(1, 2 % 4) a1(c1);
> [c1 int4]
> 1
> 1
SELECT (a1.numeric_1 = a1.numeric_1) AS c1, date_trunc('month', '2024-03-01'::date::timestamptz) AS c2 FROM t4 a1 WHERE a1.int_3 IN (3, (-1)) AND (a1.numeric_1 IN (2.00, 3.0, (-1.0)));
> [c1 bool, c2 timestamptz]
SELECT (a1.int_2 - a1.int_2) AS c1, abs(a1.int_2) AS c2, a1.int_2 AS c3 FROM t3 a1 GROUP BY a1.text_1, a1.int_2;
> [c1 int4, c2 int4, c3 int4]
> 0|0|0
> 0|0|0
> 0|1|1
> 0|2|2
> 0|2|2
> 0|2|2
> 0|3|-3
> 0|5|5
> 0|6|-6
> 0|6|-6
> 0|6|6
> 0|7|7
> 0|9|9
SELECT (count(*)) AS c1, false::int4 AS c2 FROM (t1 a1 RIGHT JOIN t1 a2 ON a1.int_3 < a2.int_3 + 1) GROUP BY (a2.int_1 % 2);
> [c1 int8, c2 int4]
ALTER TABLE t3 ALTER int_2 SET DEFAULT 3;
> ALTER TABLE
SELECT * FROM ((WITH a1 AS (SELECT ('{3,NULL}'::int4[])[a2.c2] AS c1, 0.0::numeric(14,2) AS c2, (((-0.5) * 1.5) * 1.5)::numeric(14,2) AS c3 FROM ((SELECT (count(*)) AS c1, (sum(cardinality('{}'::int4[])::int4) FILTER (WHERE (a3.bool_1 <= a3.bool_1))) AS c2, (max(concat('é'::varchar(4), a3.int_1))) AS c3 FROM t4 a3 HAVING (max(a3.int_1) FILTER (WHERE (a3.int_1 NOT IN (5, 3, 5, 6, 3)))) <= ((-1) + 1::int4) ORDER BY 3, 1, 2 LIMIT 4) a2 LEFT JOIN t3 a4 ON false) WHERE (((a4.int_1 <= 1) AND (a2.c2 > a4.int_2)) OR ((1 <> a4.int_1) OR (a4.text_1 >= a2.c3)))) SELECT (- NULL::int4) AS c1 FROM t1 a5 WHERE (a5.timestamp_1 IS NOT DISTINCT FROM a5.timestamp_1) GROUP BY (a5.int_3 % 2)) UNION (SELECT a6.numeric_1::int4 AS c1 FROM t2 a6)) q ORDER BY 1;
> [c1 int4]
> -1
> 0
> 2
> 3
> 5
> NULL
SELECT int_1, int_2, bool_1, text_1, numeric_1 FROM t2 a WHERE a.int_2 = NULL AND (a.text_1 = ''::text);
> [int_1 int4, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric]
SELECT * FROM (SELECT count(*) OVER (ORDER BY a2.int_2 DESC, a1.int_2 + 0) AS c1 FROM (t1 a1 FULL JOIN t4 a2 ON a1.int_1 = a2.numeric_1) WHERE (a2.numeric_1 >= NULL::numeric(12,2)) ORDER BY 1 LIMIT 9) q ORDER BY 1 NULLS FIRST;
> [c1 int8]
SELECT * FROM (SELECT DISTINCT ON (1) (min(a1.int_1)) AS c1 FROM t1 a1 LEFT JOIN t3 a2 USING (int_2) GROUP BY (int_2 % 2), a1.int_1 ORDER BY 1 LIMIT 3 OFFSET 1) q ORDER BY 1 DESC NULLS LAST;
> [c1 int4]
SELECT * FROM (SELECT min(a1.int_2) OVER (PARTITION BY a1.bool_1 ORDER BY a1.int_2, a1.int_2 + 0) AS c1, (COALESCE(a1.int_2, 6) + a1.int_3) AS c2 FROM t4 a1 WHERE (a1.char_1 LIKE '_ %')) q ORDER BY 1 DESC NULLS LAST, 2;
> [c1 int4, c2 int8]
> 5|9
SELECT * FROM (SELECT COALESCE((SELECT (sum(a5.c1::int4)) FROM t4 a2, LATERAL (SELECT 0::int4 AS c1 FROM t3 a4 WHERE a4.int_1 <> a1.c1) a3, LATERAL (SELECT a1.c1 AS c1 FROM (SELECT (count(DISTINCT 0)) AS c1 FROM t2 a7 WHERE (true > a7.bool_1) AND (6 < a7.int_2) AND a1.c1 < a7.int_1 GROUP BY a7.bool_1, a7.int_2 ORDER BY 1 NULLS FIRST LIMIT 1) a6 WHERE a6.c1 <> a2.int_3) a5 WHERE a3.c1 = a2.int_2 + 1 AND a5.c1 = a2.int_1 AND a2.int_1 < a1.c1), a1.c1) AS c1 FROM generate_series(1, (-1)::int4 % 4) a1(c1) ORDER BY 1 DESC NULLS LAST LIMIT 0) q ORDER BY 1;
> [c1 int8]
SELECT 'ab'::char(3)::char(3) AS c1 FROM t1 a1;
> [c1 bpchar]
BEGIN ISOLATION LEVEL SERIALIZABLE;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
UPDATE t1 t SET timestamp_1 = '2000-01-01', int_2 = CASE WHEN (t.int_3 IN (t.int_1, t.int_2)) THEN 9 WHEN ('abc'::varchar(4) LIKE 'a%') THEN t.int_3 END % 10 FROM t1 a1 WHERE (t.int_3 = 6) AND a1.int_3 = t.int_1;
> UPDATE 0
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
SELECT * FROM (SELECT a1.numeric_1::numeric(14,2) AS c1, ('1'::text NOT IN (SELECT DISTINCT (max(a2.text_1)) AS c1 FROM t2 a2 LEFT JOIN t2 a3 USING (int_2, text_1) WHERE ((a3.bool_1 <> true) IS NOT TRUE) GROUP BY a3.text_1 HAVING (sum(a3.int_2::int4)) >= (1 + (-1)))) AS c2, (SELECT (max((a4.int_1 - a4.int_2))) FROM t2 a4 WHERE a1.int_2 = a4.int_1 + 1) AS c3 FROM t2 a1 ORDER BY 3, 1 DESC NULLS LAST, 2 LIMIT 1) q ORDER BY 1, 2, 3 NULLS FIRST;
> [c1 numeric, c2 bool, c3 int4]
> NULL|t|-5
RELEASE s;
> RELEASE
SAVEPOINT s;
> SAVEPOINT
DELETE FROM t2 t WHERE (t.int_2 NOT IN (((-3)::int4::int8 * t.int_2 % 7), (t.int_1::int8 * t.int_2 % 7)));
> DELETE 7
SELECT * FROM t2;
> [int_1 int4, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric]
> 1|1|f|a |NULL
> 1|4|f|ab|4.5
SELECT * FROM ((SELECT (CASE WHEN (a1.int_2 > 0 AND a1.int_2 <> 2) THEN a1.int_1 WHEN (a2.timestamp_1 < '2000-01-01') THEN 7 END - a1.int_3) AS c1 FROM (t4 a1 FULL JOIN t1 a2 ON a1.int_3 = a2.int_2) WHERE (a2.timestamp_1 <= ALL (SELECT date_trunc('month', date_trunc('month', a2.timestamp_1)) AS c1 FROM t2 a3 WHERE (NOT (1.0::numeric(12,2) NOT IN (a3.numeric_1, 1.0))) ORDER BY 1 DESC NULLS LAST LIMIT 1)) ORDER BY 1 NULLS FIRST LIMIT 3 OFFSET 1) UNION (SELECT NULLIF(a4.int_1, a4.numeric_1)::int4 AS c1 FROM t2 a4 WHERE (a4.bool_1 >= true) AND a4.bool_1 ORDER BY 1 DESC LIMIT 1)) q ORDER BY 1 DESC NULLS LAST;
> [c1 int8]
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t1 AS t (int_1, int_2, timestamp_1, int_3) VALUES (3, 5, '2024-02-29', 2), (2, 2, DEFAULT, 7), (9, 1, '2024-03-01', NULL);
> INSERT 0 3
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
> 2|2|2000-01-01 12:00:00+00|7
> 3|5|2024-02-29 00:00:00+00|2
> 9|1|2024-03-01 00:00:00+00|NULL
SELECT int_1, int_2, timestamp_1, int_3 FROM t1 a WHERE (a.int_3 < 3);
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
> 3|5|2024-02-29 00:00:00+00|2
ROLLBACK TO s;
> ROLLBACK
COMMIT;
> COMMIT
SELECT text_1 FROM t3 UNION ALL SELECT int_1 FROM t3 WHERE false;
> ERROR 42804
DELETE FROM t1 t USING t3 a1 WHERE a1.int_2 = t.int_3;
> DELETE 0
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
SELECT int_3, int_1, timestamp_1, int_1 FROM t1 a WHERE (a.int_3 IN (7, (-1), NULL, 9)) AND (a.int_1 >= (-3)) AND (((a.int_3 >= ANY(ARRAY[0::float8, (-0.5)::float4, 'NaN'::float8])) IS NOT TRUE) OR ((a.int_2 > a.int_3) OR (a.int_3 = ALL(ARRAY[1.5::float4, 3::float8])))) ORDER BY a.int_3, a.int_1, a.timestamp_1, a.int_1 LIMIT 5;
> [int_3 int8, int_1 int4, timestamp_1 timestamptz, int_1 int4]
DELETE FROM t1 t WHERE (t.timestamp_1 BETWEEN '1999-12-31 23:59:59.5' AND '2000-01-01') AND (t.int_1 BETWEEN 0 AND 4);
> DELETE 0
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
SELECT 'a'::char(3)::char(3)::text AS c1, ('ba'::varchar(4) || (a1.text_1 || a1.int_1)) AS c2 FROM t3 a1;
> [c1 text, c2 text]
> a|NULL
> a|NULL
> a|NULL
> a|NULL
> a|ba10
> a|ba17
> a|ba17
> a|ba2
> a|ba20
> a|ba20
> a|baab9
> a|baabc3
> a|baba3
BEGIN ISOLATION LEVEL SERIALIZABLE;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t2 AS t (bool_1, int_1, int_2, text_1, numeric_1) SELECT a1.bool_1, abs(4::int4) % 10, (SELECT (CASE a2.int_1 WHEN 1 THEN a3.int_1 WHEN 1 THEN 2::int4 ELSE 5::int2 END / NULLIF(LEAST(a3.int_1, a2.int_3, a3.int_2), 0)) AS c1 FROM (t1 a2 LEFT JOIN t2 a3 ON a3.int_1 = a2.int_3) WHERE a2.int_2 > a1.int_1 ORDER BY 1 LIMIT 1) % 10, left('a '::char(3)::char(3)::text, 4), a1.numeric_1 % 10 FROM t2 a1 WHERE (a1.bool_1 IN (NULL::bool)) ORDER BY 1, 2, 3, 4, 5 DESC LIMIT 2;
> INSERT 0 0
SELECT * FROM t2;
> [int_1 int4, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric]
> -1|3|f|é|0.0
> -3|6|f|abc|3.0
> 1|1|f|a |NULL
> 1|4|f|ab|4.5
> 2|2|t|abc|4.5
> 3|5|f|a|NULL
> 4|9|f|B|-1.0
> 7|2|f|1|-1.0
> 7|4|t|abc|1.5
SELECT * FROM (SELECT (max('1999-12-31 23:59:59.5'::timestamptz) FILTER (WHERE (a1.int_2 IN (6, (-3))))) AS c1, true::int4 AS c2 FROM t3 a1 WHERE ((a1.int_1, a1.int_2) IN ((a1.int_1, 6), (a1.int_2, a1.int_2))) GROUP BY a1.text_1, a1.int_1 ORDER BY 1 DESC NULLS LAST, 2 LIMIT 3 OFFSET 1) q ORDER BY 1, 2 DESC;
> [c1 timestamptz, c2 int4]
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
DELETE FROM t2 t USING (generate_series(1, 7 % 4) a1(c1) LEFT JOIN t4 a2 ON a2.int_1 = a1.c1) WHERE a2.numeric_1 = t.numeric_1 AND (((a2.int_2 IN (3, 0, NULL::int8, 2)) IS NOT TRUE) OR (a2.int_1 > 0 AND a2.int_1 = 7)) RETURNING t.*, 7;
> [int_1 int4, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric, ?column? int4]
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
> NULL|6|9|abc|-1.0|f
SELECT * FROM (((SELECT rank() OVER (ORDER BY a1.c1 DESC, a1.c1 + 0) AS c1 FROM (SELECT a2.int_2 AS c1 FROM t2 a2 WHERE ('"a"'::jsonb IN ('1'))) a1 WHERE (((a1.c1 = 2) OR (a1.c1 IN ((-1), 0, 3::float4, 0, 2, 5))) OR true::bool)) INTERSECT ALL (SELECT CASE WHEN ((a3.int_2 < 9) IS NOT TRUE) THEN a3.int_3 WHEN ((-3) IS NOT NULL) THEN cardinality('{}'::int4[]) END AS c1 FROM t1 a3 WHERE (a3.int_3 = 0.1) ORDER BY 1 DESC NULLS LAST)) EXCEPT (SELECT rank() OVER (PARTITION BY a4.numeric_1 ORDER BY a4.char_1, a4.int_1 + 0) AS c1 FROM t4 a4 WHERE (CASE WHEN (a4.int_1 IS DISTINCT FROM a4.int_1) THEN a4.bool_1 WHEN (a4.char_1 < ANY(ARRAY[''::char(3), 'a '::char(3), 'b'::char(3)])) THEN a4.bool_1 END NOT IN ((a4.int_2 <= 2), false))) ORDER BY 1 LIMIT 9) q ORDER BY 1;
> [c1 int8]
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t2 AS t (int_1, int_2, bool_1, text_1, numeric_1) SELECT a1.c1 % 10, 3 % 10, ((a1.c1 <> 3.0) OR (a1.c1 IS DISTINCT FROM a1.c1)), left((1 / NULLIF(a1.c3, 0))::text, 4), (-1.0)::numeric(12,2) % 10 FROM (SELECT a2.int_2 AS c1, 'a '::text AS c2, cardinality('{0,4,5}'::int4[]) AS c3 FROM t4 a2 WHERE (NOT ((4::int2, a2.int_2) IN ((a2.int_1, a2.int_1), (a2.int_1, a2.int_1))))) a1 ORDER BY 1, 2, 3, 4, 5 DESC NULLS LAST LIMIT 2 ON CONFLICT (int_2, text_1, bool_1) DO UPDATE SET int_2 = 6 % 10;
> ERROR 21000
SELECT * FROM t2;
> ERROR 25P02
SELECT * FROM (SELECT COALESCE((a2.int_1 % 3), NULLIF(a2.int_1, a2.numeric_1))::numeric(14,2) AS c1, ((false IS DISTINCT FROM a2.bool_1) OR (a2.int_2 IN (5::int2, NULL))) AS c2 FROM (t1 a1 LEFT JOIN t2 a2 ON (a1.int_3 < ANY(ARRAY[7, 5, 5::int4])) AND (a1.int_1 NOT IN (6, 6, 4, 9, 1))) ORDER BY 2, 1 LIMIT 2) q ORDER BY 1 DESC NULLS LAST, 2 DESC;
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
COMMIT;
> COMMIT
SELECT int_1, int_2, bool_1, text_1, numeric_1 FROM t2 a WHERE a.int_2 = 3 AND a.text_1 IN ('B', NULL) AND (a.bool_1 IN (false));
> [int_1 int4, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric]
UPDATE t2 t SET int_1 = (-1.0)::int4 % 10 WHERE t.bool_1 = false AND (7 >= t.int_2) RETURNING t.*, (abs(t.int_2) + t.int_2);
> [int_1 int4, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric, ?column? int4]
> -1|1|f|a |NULL|2
> -1|2|f|1|-1.0|4
> -1|3|f|é|0.0|6
> -1|4|f|ab|4.5|8
> -1|5|f|a|NULL|10
> -1|6|f|abc|3.0|12
SELECT * FROM t2;
> [int_1 int4, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric]
> -1|1|f|a |NULL
> -1|2|f|1|-1.0
> -1|3|f|é|0.0
> -1|4|f|ab|4.5
> -1|5|f|a|NULL
> -1|6|f|abc|3.0
> 2|2|t|abc|4.5
> 4|9|f|B|-1.0
> 7|4|t|abc|1.5
SELECT DISTINCT ('[1, 2]'::jsonb ->> 'a') AS c1 FROM t1 a1 WHERE (((a1.int_1 IS NOT NULL) OR (a1.timestamp_1 BETWEEN '1999-12-31 23:59:59.5' AND '2000-01-01 12:00')) OR ((a1.int_3 IN (6, 2::int2, 9)) AND (a1.int_3 >= ALL(ARRAY[2::int4]))));
> [c1 text]
SELECT * FROM (SELECT DISTINCT (sum(COALESCE(a1.int_3, a1.numeric_1)))::numeric(14,2) AS c1, (max((a1.numeric_1 + a1.int_3)) FILTER (WHERE (a1.bool_1 IN (a1.bool_1, a1.bool_1))))::numeric(14,2) AS c2 FROM t4 a1 WHERE ((6 > a1.int_1) BETWEEN a1.bool_1 AND a1.bool_1) GROUP BY a1.int_3, a1.int_2 ORDER BY 2, 1 DESC LIMIT 1) q ORDER BY 1, 2;
> [c1 numeric, c2 numeric]
> 4.00|6.00
DELETE FROM t1 t WHERE (t.timestamp_1 <> '2024-02-29') AND (NOT false);
> DELETE 0
SELECT * FROM t3;
> [int_1 int4, int_2 int4, text_1 text]
> 0|-6|2
> 0|7|2
> 0|9|1
> 2|6|
> 3|-3|abc
> 3|2|ba
> 7|0|1
> 7|5|1
> 9|2|ab
> NULL|-6|ba
> NULL|0|ba
> NULL|1|b
> NULL|2|a
ALTER TABLE t2 ALTER int_1 TYPE int8;
> ALTER TABLE
SELECT * FROM (SELECT min(a2.int_1) OVER (PARTITION BY a3.c3 ORDER BY a3.c3, a2.int_1 + 0) AS c1 FROM ((t4 a1 RIGHT JOIN t3 a2 ON a2.int_2 = a1.numeric_1 AND a1.int_3 IN (4) AND (a1.numeric_1 >= 2.249) AND (2 = 3::int4)) LEFT JOIN LATERAL (SELECT a1.char_1::char(3) AS c1, CASE a4.int_2 WHEN 1 THEN a4.bool_1::int4 WHEN (- a1.int_1) THEN a2.int_1 ELSE (a4.int_2 / NULLIF(a4.int_2, 0)) END AS c2, ((a1.int_1 <> 7) IS NOT TRUE) AS c3 FROM t2 a4) a3 ON ((a3.c2, a1.int_1) <= (a1.int_1, a2.int_2))) WHERE (GREATEST(a2.int_2, a1.int_1) IN (2, COALESCE(a1.int_3, a3.c2))) ORDER BY 1 LIMIT 5) q ORDER BY 1;
> [c1 int4]
> 3
> 3
> 3
SELECT * FROM (WITH RECURSIVE a1(c1, c2) AS (SELECT c1::int8, 0 FROM (SELECT (max((a4.c2 - 0))) AS c1 FROM ((SELECT (max('B'::char(3)::char(3)) FILTER (WHERE ((a3.timestamp_1 > a3.timestamp_1) IS NOT TRUE)))::char(3) AS c1, (sum(COALESCE(a3.int_2, 1.5)))::numeric(14,2) AS c2 FROM t1 a3 GROUP BY a3.int_3 HAVING (count(DISTINCT (- a3.int_3))) > a3.int_3 ORDER BY 2, 1) a2 RIGHT JOIN unnest('{3,NULL}'::int4[]) WITH ORDINALITY a4(c1, c2) ON a2.c2 = a4.c1) GROUP BY (a4.c2 % 2)) s UNION SELECT r.int_2::int8, c2 + 1 FROM a1 JOIN t2 r ON c1 + 1 = r.int_2 WHERE c2 < 2) SELECT sum(a5.int_1::int4) OVER (ORDER BY a5.bool_1 DESC, a5.int_1 + 0) AS c1 FROM t2 a5) q ORDER BY 1;
> [c1 int8]
> 2
> 3
> 3
> 3
> 3
> 3
> 3
> 7
> 9
SELECT * FROM (SELECT (-1.0)::numeric(12,2)::numeric(14,2) AS c1, a1.numeric_1::numeric(14,2) AS c2, a1.int_3 AS c3 FROM t4 a1 JOIN t3 a2 USING (int_1) ORDER BY 1, 2, 3 DESC LIMIT 9) q ORDER BY 1, 2, 3;
> [c1 numeric, c2 numeric, c3 int8]
SELECT * FROM (SELECT DISTINCT ON (1) a1.int_3 AS c1 FROM t4 a1 ORDER BY 1 DESC NULLS LAST) q ORDER BY 1;
> [c1 int8]
> 4
> 9
SELECT * FROM (SELECT DISTINCT ON (1) (a1.c1 - (-3)) AS c1, (a1.c1 % 3) AS c2, a1.c1 AS c3 FROM LATERAL (VALUES ((-1), 'ba'::text), (1, 'B'::varchar(4)), (2, NULL)) a1(c1, c2) WHERE (a1.c1 BETWEEN a1.c1 AND (SELECT ((a2.c3 / NULLIF(a1.c1, 0)) / NULLIF(length(a2.c1), 0)) AS c1 FROM (SELECT (a1.c2 || concat(a1.c2, a1.c1)) AS c1, a1.c2 AS c2, cardinality('{}'::int4[]) AS c3 FROM t4 a3 WHERE a1.c1 >= a3.int_3 AND (a3.int_2 BETWEEN 0 AND 2.249) ORDER BY 1, 2, 3 LIMIT 4) a2 WHERE a1.c1 < a2.c3 ORDER BY 1 LIMIT 1)) ORDER BY 1, 2, 3 LIMIT 5) q ORDER BY 1, 2, 3;
> [c1 int4, c2 int4, c3 int4]
SELECT * FROM (SELECT a1.int_2 AS c1 FROM (t2 a1 FULL JOIN (t2 a2 LEFT JOIN t4 a3 ON (a3.int_3 > 0 AND a3.int_3 = 0)) ON a3.bool_1 = a1.bool_1 AND (('2024-02-29'::timestamp IS NULL) IS NOT TRUE)) WHERE (NOT (a1.text_1 < a2.text_1)) ORDER BY 1 OFFSET 2) q ORDER BY 1;
> [c1 int4]
SELECT * FROM (SELECT DISTINCT ON (1) '00000000-0000-0000-0000-000000000000'::uuid AS c1 FROM t2 a1 ORDER BY 1 LIMIT ALL) q ORDER BY 1;
> [c1 uuid]
> 00000000-0000-0000-0000-000000000000
SELECT text_1, int_2, bool_1 FROM t2 a WHERE (a.text_1 >= 'a ') AND (a.int_2 > 0 AND a.int_2 > 2) ORDER BY a.text_1 DESC NULLS LAST, a.int_2, a.bool_1 LIMIT 2;
> [text_1 text, int_2 int4, bool_1 bool]
> é|3|f
> abc|4|t
INSERT INTO t4 AS t (int_1, int_2, int_3, char_1, numeric_1, bool_1) SELECT cardinality(NULL::int4[]) % 10, (ARRAY[a3.c2::int4, 2::int4])[a1.int_1] % 10, a1.int_1 % 10, 'b'::char(3), a2.numeric_1 % 10, (a2.int_2 IN (3, 5, 7, 2, 2.249)) FROM ((t3 a1 LEFT JOIN t2 a2 ON a2.int_1 = a1.int_1 AND (a1.text_1 IS NOT NULL)) LEFT JOIN LATERAL (SELECT DISTINCT round(a2.numeric_1, 1)::numeric(14,2) AS c1, (6::int8 * a2.int_2 % 7) AS c2 FROM t2 a4 WHERE (a4.int_2 > ANY(ARRAY[1.0, 0.0]))) a3 ON a1.int_1 = a3.c2 + 1) WHERE ((a2.int_2 IN (3, 1, 0, '2', 1.04)) AND ((a2.text_1 NOT IN ('ba', '1', 'é')) OR (a2.bool_1 BETWEEN true AND false))) ORDER BY 1, 2, 3, 4, 5, 6 NULLS FIRST LIMIT 1;
> INSERT 0 1
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
> NULL|2|2|b  |4.5|t
> NULL|6|9|abc|-1.0|f
BEGIN;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
UPDATE t3 t SET text_1 = left(CASE (t.int_2::int8 * t.int_2 % 7) WHEN 1 THEN t.text_1 WHEN t.int_1 THEN t.text_1 ELSE (SELECT (CASE WHEN true THEN a1.text_1 WHEN (a1.text_1 > '' AND a1.text_1 > 'B') THEN t.text_1 END || (-1)) AS c1 FROM t3 a1 ORDER BY 1 LIMIT 1) END, 4) WHERE (t.int_2 IS NULL);
> UPDATE 0
SELECT * FROM t3;
> [int_1 int4, int_2 int4, text_1 text]
> 0|-6|2
> 0|7|2
> 0|9|1
> 2|6|
> 3|-3|abc
> 3|2|ba
> 7|0|1
> 7|5|1
> 9|2|ab
> NULL|-6|ba
> NULL|0|ba
> NULL|1|b
> NULL|2|a
SELECT * FROM ((SELECT (a1.c2::int8 * cardinality('{1,2}'::int4[]) % 7) AS c1, (CASE a1.c2 WHEN 1 THEN a1.c1 WHEN 9 THEN a1.c1 ELSE a1.c1 END % 3) AS c2, (NULLIF('1999-12-31'::date, '2024-02-29'::date) - '-2 days'::interval) AS c3 FROM (SELECT first_value(a2.int_2) OVER (ORDER BY a2.int_2, a2.int_2 + 0) AS c1, cardinality('{3,NULL}'::int4[]) AS c2, ('2024-02-29'::date + a2.int_1::int4)::timestamptz AS c3 FROM t3 a2 WHERE (a2.text_1 IS NOT DISTINCT FROM 'abc'::text)) a1) UNION (SELECT a3.int_3 AS c1, (4 % 3) AS c2, a3.timestamp_1 AS c3 FROM t1 a3 WHERE ((((-1)::int8, NULL::int8) IN ((1, a3.int_2), (a3.int_3, a3.int_2))) OR ((a3.int_2, a3.int_2) <= (a3.int_2, a3.int_2))) ORDER BY 3, 1, 2 NULLS FIRST OFFSET 2)) q ORDER BY 1, 2, 3;
> [c1 int8, c2 int4, c3 timestamptz]
> 4|0|2000-01-02 00:00:00+00
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t4 AS t (int_1, int_2, int_3, char_1, numeric_1, bool_1) VALUES (1, 3, 2, 'B', 4.5, true) ON CONFLICT (int_3, numeric_1, bool_1) DO UPDATE SET numeric_1 = excluded.numeric_1 % 10 RETURNING t.*, (('{1}'::int4[])[(-1)] % 3);
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool, ?column? int4]
> NULL|2|2|b  |4.5|t|NULL
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
> NULL|2|2|b  |4.5|t
> NULL|6|9|abc|-1.0|f
SELECT * FROM (SELECT 'a '::text AS c1 FROM t4 a1 WHERE (a1.int_2 >= 4) ORDER BY 1 LIMIT 1) q ORDER BY 1;
> [c1 text]
> a
RELEASE s;
> RELEASE
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t1 AS t (int_1, int_2, timestamp_1, int_3) VALUES (3, 1, '2024-02-29', 2), (2, 2, '2024-02-29', NULL) ON CONFLICT (timestamp_1, int_1) DO UPDATE SET int_2 = (t.int_1 / NULLIF(t.int_3, 0)) % 10 RETURNING t.*, 4.5::int4;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8, int4 int4]
> 2|2|2024-02-29 00:00:00+00|NULL|5
> 3|1|2024-02-29 00:00:00+00|2|5
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
> 2|2|2024-02-29 00:00:00+00|NULL
> 3|1|2024-02-29 00:00:00+00|2
SELECT (bool_or((a5.int_3 NOT IN ((-5000000000), 'NaN'::float8, 2::int2, 1.5::float4, (-1), NULL::int8)))) AS c1 FROM ((SELECT (max('b'::char(3)::char(3)))::char(3) AS c1 FROM t2 a2, LATERAL (SELECT (NOT (a4.int_2 >= a2.int_1)) AS c1 FROM t2 a4 WHERE (a4.text_1 = 'abc') AND a4.int_2 = a2.int_1) a3 WHERE (a2.bool_1 >= false) AND a2.bool_1 = a3.c1) a1 RIGHT JOIN t4 a5 ON true) WHERE (a5.int_1 <= 0.1) GROUP BY a5.numeric_1 HAVING (sum(a5.int_1::int4)) <= 2::int4;
> [c1 bool]
RELEASE s;
> RELEASE
COMMIT;
> COMMIT
SELECT int_1, int_2, bool_1, text_1, numeric_1 FROM t2 a WHERE (a.bool_1 IN (true, false, true::bool, true, true, true));
> [int_1 int8, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric]
> -1|1|f|a |NULL
> -1|2|f|1|-1.0
> -1|3|f|é|0.0
> -1|4|f|ab|4.5
> -1|5|f|a|NULL
> -1|6|f|abc|3.0
> 2|2|t|abc|4.5
> 4|9|f|B|-1.0
> 7|4|t|abc|1.5
SELECT * FROM (WITH a1 AS (SELECT first_value(a3.int_2) OVER (ORDER BY a4.int_1 DESC, a3.int_2 + 0) AS c1 FROM (t4 a2 LEFT JOIN ((t2 a3 LEFT JOIN t1 a4 ON a3.int_1 = a4.int_1) RIGHT JOIN LATERAL (SELECT (max((1.0 * 1.5)))::numeric(14,2) AS c1, a6.c1 AS c2 FROM LATERAL (VALUES (a2.int_3, 'ab'::varchar(4)), (a2.int_3, 'ba'::text), (2, NULL)) a6(c1, c2) GROUP BY a6.c1) a5 ON a3.int_2 = a5.c1 AND ((a5.c2 IN (3, 2, 2, 1)) AND ('0'::interval IS NOT NULL))) ON a5.c1 = a2.int_2 AND (a3.numeric_1 IN (a3.numeric_1, 1.0))) WHERE (a4.timestamp_1 IN ('1999-12-31 23:59:59.5'::timestamptz, '2024-02-29'::date)) AND (a4.int_1 BETWEEN 0 AND 6)) SELECT 'abc'::char(3)::char(3)::char(3)::char(3) AS c1 FROM t3 a7 WHERE ((NOT true) AND (a7.int_1 > a7.int_1))) q ORDER BY 1 DESC NULLS LAST;
> [c1 bpchar]
SELECT ((6 / NULLIF(2, 0)) - 0) AS c1 FROM (SELECT (2.25::float8 + GREATEST(a2.int_2, a2.int_1)) AS c1, true AS c2, 1.0::numeric(14,2) AS c3 FROM t3 a2 WHERE ((NULL::int4 - a2.int_2) IS NOT DISTINCT FROM a2.int_1)) a1 WHERE ('2024-03-01'::date > '2000-01-01'::date);
> [c1 int4]
> 3
> 3
> 3
> 3
SELECT * FROM (SELECT 'ab'::char(3)::char(3) AS c1 FROM t4 a1 WHERE (((-3) BETWEEN a1.int_1 AND a1.int_3) AND (1::int2 = a1.int_3)) ORDER BY 1 LIMIT 1) q ORDER BY 1 DESC;
> [c1 bpchar]
SELECT (a1.int_1 % 3)::numeric::numeric(14,2) AS c1, true AS c2 FROM t2 a1;
> [c1 numeric, c2 bool]
> -1.00|t
> -1.00|t
> -1.00|t
> -1.00|t
> -1.00|t
> -1.00|t
> 1.00|t
> 1.00|t
> 2.00|t
SELECT int_2 FROM t3 WHERE NULL::int8 IN (SELECT int_2, int_1 FROM t3);
> ERROR 42601
SELECT int_1, int_2, bool_1, text_1, numeric_1 FROM t2 a WHERE (a.bool_1 <> true);
> [int_1 int8, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric]
> -1|1|f|a |NULL
> -1|2|f|1|-1.0
> -1|3|f|é|0.0
> -1|4|f|ab|4.5
> -1|5|f|a|NULL
> -1|6|f|abc|3.0
> 4|9|f|B|-1.0
SELECT concat(a2.char_1, a1.text_1) AS c1 FROM t2 a1, t4 a2 WHERE a2.numeric_1 = a1.numeric_1;
> [c1 text]
> abc1
> abcB
> b  ab
> b  abc
> é
ALTER TABLE t3 ALTER int_2 SET DEFAULT 3;
> ALTER TABLE
BEGIN ISOLATION LEVEL SERIALIZABLE;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t2 AS t (int_1, int_2, bool_1, text_1, numeric_1) VALUES (6, DEFAULT, true, '1', 1.5), (7, (-1), NULL, 'abc', DEFAULT), (0, 5, true, NULL, (-0.5)) ON CONFLICT (text_1, int_2, bool_1) DO UPDATE SET text_1 = left(t.text_1, 4) WHERE (NOT (t.bool_1 NOT IN (false, true, true, false, true)));
> ERROR 23502
SELECT * FROM t2;
> ERROR 25P02
SELECT * FROM (SELECT ('{1,2}'::int4[])[a2.int_1]::numeric::numeric(14,2) AS c1, a2.int_1 AS c2 FROM ((t3 a1 LEFT JOIN (t2 a2 JOIN t3 a3 ON true) ON a3.int_2 = a1.int_2) JOIN LATERAL (SELECT DISTINCT ON (1) a5.int_1 AS c1, (a5.numeric_1 = ANY(ARRAY[(-1.0)]))::int4 AS c2, substr('b'::varchar(4), 2) AS c3 FROM t4 a5 WHERE a5.bool_1 IN (true, false, false, false, true) AND (a5.int_1 <= 2) AND (a5.int_3 IN (2, 1.5::float8, (-0.5)::float8, '2')) AND a5.int_2 < a1.int_1 ORDER BY 1, 2, 3 LIMIT 1) a4 ON a2.numeric_1 = a4.c1 AND ((a4.c3 IS DISTINCT FROM a4.c3) AND (a2.int_1 IS NOT DISTINCT FROM a2.int_1))) WHERE ((a2.numeric_1 IS NOT DISTINCT FROM a2.numeric_1) AND ((a4.c3 IN ('B', 'a ')) OR (NULL::int2 = a4.c2)))) q ORDER BY 1 NULLS FIRST, 2;
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t1 AS t (int_1, int_2, timestamp_1, int_3) VALUES (3, 5, '2000-01-01', 7) RETURNING t.*, length(CASE WHEN (t.timestamp_1 IS NOT NULL) THEN '1'::varchar(4) ELSE 'abc'::varchar(4) END);
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8, length int4]
> 3|5|2000-01-01 00:00:00+00|7|1
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
> 2|2|2024-02-29 00:00:00+00|NULL
> 3|1|2024-02-29 00:00:00+00|2
> 3|5|2000-01-01 00:00:00+00|7
SELECT * FROM (SELECT COALESCE(a1.int_2, a1.int_1)::numeric::numeric(14,2) AS c1, 'ab'::char(3)::char(3) AS c2, COALESCE(a1.int_2, 0.0)::numeric(14,2) AS c3 FROM t3 a1, (generate_series(1, a1.int_1 % 4) a2(c1) LEFT JOIN LATERAL (SELECT a4.int_1 AS c1, (CASE WHEN (NULL <> a4.int_1) THEN a1.int_2 ELSE a4.int_2 END + a2.c1) AS c2 FROM t2 a4 WHERE (a4.text_1 <= 'a'::text) ORDER BY 2, 1 LIMIT 9) a3 ON a2.c1 <> a3.c1) WHERE a2.c1 = a1.int_1) q ORDER BY 1, 2 NULLS FIRST, 3;
> [c1 numeric, c2 bpchar, c3 numeric]
> -3.00|ab |-3.00
> -3.00|ab |-3.00
> -3.00|ab |-3.00
> 2.00|ab |2.00
> 2.00|ab |2.00
> 2.00|ab |2.00
> 6.00|ab |6.00
> 6.00|ab |6.00
> 6.00|ab |6.00
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
UPDATE t4 t SET int_2 = 1 % 10 WHERE (t.int_2 NOT IN (0.1)) RETURNING t.*, (t.int_3 + t.int_1);
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool, ?column? int8]
> 6|1|4|b  |2.0|f|10
> 6|1|9|NULL|0.0|f|15
> NULL|1|2|b  |4.5|t|NULL
> NULL|1|9|abc|-1.0|f|NULL
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 6|1|4|b  |2.0|f
> 6|1|9|NULL|0.0|f
> NULL|1|2|b  |4.5|t
> NULL|1|9|abc|-1.0|f
SELECT a1.int_1 AS c1, NULL::varchar(4) AS c2, (length(a2.text_1) % 3) AS c3 FROM (t2 a1 JOIN t3 a2 ON true);
> [c1 int8, c2 varchar, c3 int4]
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|0
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|1
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> -1|NULL|2
> 2|NULL|0
> 2|NULL|0
> 2|NULL|1
> 2|NULL|1
> 2|NULL|1
> 2|NULL|1
> 2|NULL|1
> 2|NULL|1
> 2|NULL|2
> 2|NULL|2
> 2|NULL|2
> 2|NULL|2
> 2|NULL|2
> 4|NULL|0
> 4|NULL|0
> 4|NULL|1
> 4|NULL|1
> 4|NULL|1
> 4|NULL|1
> 4|NULL|1
> 4|NULL|1
> 4|NULL|2
> 4|NULL|2
> 4|NULL|2
> 4|NULL|2
> 4|NULL|2
> 7|NULL|0
> 7|NULL|0
> 7|NULL|1
> 7|NULL|1
> 7|NULL|1
> 7|NULL|1
> 7|NULL|1
> 7|NULL|1
> 7|NULL|2
> 7|NULL|2
> 7|NULL|2
> 7|NULL|2
> 7|NULL|2
ROLLBACK TO s;
> ROLLBACK
ROLLBACK;
> ROLLBACK
SELECT * FROM (SELECT DISTINCT ON (1) a2.c1 AS c1, (SELECT count(*) OVER (PARTITION BY a3.int_2 ORDER BY a3.bool_1 DESC, a3.int_1 + 0) AS c1 FROM t2 a3 WHERE a1.int_2 >= a3.int_2 ORDER BY 1 LIMIT 1) AS c2, COALESCE(5, length(''::text)) AS c3 FROM t2 a1, generate_series(1, a1.int_1 % 4) a2(c1) WHERE a1.int_2 = a2.c1 ORDER BY 1, 2, 3) q ORDER BY 1, 2, 3;
> [c1 int8, c2 int8, c3 int4]
> 2|1|5
SELECT '2000-01-01'::timestamp AS c1 FROM t2 a1 WHERE (a1.bool_1 NOT IN (a1.bool_1, a1.bool_1));
> [c1 timestamp]
SELECT int_3, numeric_1, bool_1, int_3, numeric_1 FROM t4 a WHERE a.bool_1 IN (true) AND a.int_1 IN (2, 5, (-3), 6) AND (a.int_3 >= ANY(ARRAY[3])) ORDER BY a.int_3, a.numeric_1, a.bool_1 DESC, a.int_3, a.numeric_1 LIMIT 0;
> [int_3 int8, numeric_1 numeric, bool_1 bool, int_3 int8, numeric_1 numeric]
INSERT INTO t3 AS t (text_1, int_2) SELECT left(COALESCE(a1.text_1, 'a '::text), 4), GREATEST(a1.bool_1::int4, (SELECT (min(abs(a3.int_3))) FROM (t3 a2 LEFT JOIN t4 a3 ON a2.int_2 <= a3.int_3 AND ((a3.int_2, a2.int_2) <= (a3.int_1, a3.int_2))))) % 10 FROM t2 a1 WHERE a1.bool_1 IN (false, true, false, false, false) AND (a1.int_2 > ANY(ARRAY[4])) ORDER BY 1, 2 LIMIT 1;
> INSERT 0 1
SELECT * FROM t3;
> [int_1 int4, int_2 int4, text_1 text]
> 0|-6|2
> 0|7|2
> 0|9|1
> 2|6|
> 3|-3|abc
> 3|2|ba
> 6|4|B
> 7|0|1
> 7|5|1
> 9|2|ab
> NULL|-6|ba
> NULL|0|ba
> NULL|1|b
> NULL|2|a
(SELECT date_trunc('month', '2024-03-01'::timestamp) AS c1, a1.int_1 AS c2 FROM t2 a1 WHERE ((a1.numeric_1 NOT IN (3.0, 2.25::numeric(12,2), 1.0, 2.00, (-1.0))) IS NULL)) INTERSECT ALL (SELECT NULL::date::timestamptz AS c1, a2.c3 AS c2 FROM (SELECT a3.int_1 AS c1, a3.bool_1 AS c2, a3.int_3 AS c3 FROM t4 a3 WHERE (NOT ((NULL::int2 <> a3.int_3) OR (a3.int_2 <= a3.int_1)))) a2);
> [c1 timestamptz, c2 int8]
SELECT LEAST('2024-03-01'::date, '2000-01-02'::date, '2000-01-02'::date)::timestamptz AS c1, (SELECT (count(DISTINCT ('{"a": [1], "b": "a"}'::jsonb ->> 'a'))) FROM (t3 a2 JOIN t3 a3 ON (NOT (a1.bool_1 = a1.bool_1))) WHERE a2.int_1 < a1.int_2) AS c2, CASE WHEN ((4.5::numeric(12,2) > 2.25::float8) OR (a1.int_1 NOT IN (4))) THEN abs(a1.int_2) WHEN (('{"a": [1], "b": "a"}'::jsonb < NULL::jsonb) IS NOT TRUE) THEN a1.bool_1::int4 END AS c3 FROM t4 a1 WHERE (a1.int_1 IS NULL);
> [c1 timestamptz, c2 int8, c3 int4]
> 2000-01-02 00:00:00+00|0|2
> 2000-01-02 00:00:00+00|0|6
SELECT (min('2000-01-01 12:00'::timestamptz)) AS c1 FROM (t3 a1 LEFT JOIN LATERAL (SELECT a1.int_1 AS c1, 1 AS c2 WHERE (a1.int_2 IS NOT DISTINCT FROM a1.int_1)) a2 ON (a2.c1 >= 5)), t4 a3 WHERE a3.int_1 = a2.c1 GROUP BY a3.bool_1, a3.int_1 HAVING (sum(a1.int_1::int4)) <= 2::int2;
> [c1 timestamptz]
SELECT int_1, int_2, timestamp_1, int_3 FROM t1 a WHERE (a.timestamp_1 < '2024-03-01');
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
> 2|2|2024-02-29 00:00:00+00|NULL
> 3|1|2024-02-29 00:00:00+00|2
SELECT a3.bool_1 AS c1, a3.char_1::char(3)::char(3)::char(3) AS c2, '{NULL}'::int4[] AS c3 FROM t1 a1, (t3 a2 FULL JOIN t4 a3 ON a2.int_2 = a3.int_1 + 1), unnest('{0,4,5}'::int4[]) WITH ORDINALITY a4(c1, c2) WHERE a3.int_3 = a1.int_3 AND a3.int_3 = a4.c1;
> [c1 bool, c2 bpchar, c3 _int4]
SELECT DISTINCT 1.0::numeric(14,2) AS c1, false AS c2, a1.int_1 AS c3 FROM t3 a1;
> [c1 numeric, c2 bool, c3 int4]
> 1.00|f|0
> 1.00|f|2
> 1.00|f|3
> 1.00|f|6
> 1.00|f|7
> 1.00|f|9
> 1.00|f|NULL
INSERT INTO t3 AS t (int_2, int_1, text_1) VALUES (6, 1, NULL), (2, 1, ''), (2, 9, 'a ') RETURNING t.*, t.int_2;
> ERROR 23502
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
> NULL|2|2|b  |4.5|t
> NULL|6|9|abc|-1.0|f
INSERT INTO t1 AS t (int_1, int_2, timestamp_1, int_3) VALUES (9, DEFAULT, '2024-03-01', 0), ((-3), DEFAULT, '1999-12-31 23:59:59.5', 6), (3, 3, '2000-01-01 12:00', 7);
> INSERT 0 3
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
> -3|1|1999-12-31 23:59:59.5+00|6
> 2|2|2024-02-29 00:00:00+00|NULL
> 3|1|2024-02-29 00:00:00+00|2
> 3|3|2000-01-01 12:00:00+00|7
> 9|1|2024-03-01 00:00:00+00|0
SELECT * FROM (SELECT (bool_or((NOT (3 IS NULL))) FILTER (WHERE (a1.bool_1 OR (a1.int_1 = a1.int_3)))) AS c1 FROM t4 a1 GROUP BY a1.int_3 ORDER BY 1 LIMIT 4) q ORDER BY 1;
> [c1 bool]
> t
> NULL
> NULL
SELECT (count(*)) AS c1, (bool_or((a1.text_1 IS DISTINCT FROM 'B'::text))) AS c2 FROM t3 a1;
> [c1 int8, c2 bool]
> 14|t
BEGIN;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t2 AS t (int_1, int_2, bool_1, text_1, numeric_1) VALUES ((-3), 9, false, 'ab', 1.5), (3, 6, true, 'ab', (-1.0)), (1, (-1), false, 'b', NULL) ON CONFLICT (int_2, text_1, bool_1) DO UPDATE SET int_1 = ((t.int_1 + t.int_2) / NULLIF(t.int_2, 0)) % 10 RETURNING t.*, length(t.text_1);
> ERROR 23505
SELECT * FROM t2;
> ERROR 25P02
SELECT a1.int_2 AS c1, a1.int_1 AS c2, a3.numeric_1::int4 AS c3 FROM (t3 a1 LEFT JOIN t3 a2 ON a1.text_1 = a2.text_1), t2 a3 WHERE a1.int_1 = a3.int_2;
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t4 AS t (int_1, int_2, int_3, char_1, numeric_1, bool_1) SELECT CASE WHEN ('2024-03-01' = a1.timestamp_1) THEN a1.int_2 WHEN ((5::int4, a1.int_3) IN ((1::int8, a1.int_2), (a1.int_3, 7))) THEN ('{NULL}'::int4[])[a1.int_2] END % 10, NULLIF(abs(a1.int_2), (a1.int_1 / NULLIF(a1.int_1, 0))) % 10, cardinality(ARRAY[a1.int_3::int4, a1.int_1::int4]) % 10, 'B'::char(3), 3.0 % 10, (SELECT ((1.0 <= a1.int_1) OR (a3.int_3 <> 5::int4)) AS c1 FROM (t3 a2 LEFT JOIN t1 a3 ON a3.int_2 = a2.int_1) WHERE a2.int_1 >= a1.int_1 ORDER BY 1 LIMIT 1) FROM t1 a1 WHERE (NOT (a1.timestamp_1 IS DISTINCT FROM a1.timestamp_1)) ORDER BY 1, 2, 3 DESC NULLS LAST, 4, 5 DESC, 6 LIMIT 3;
> ERROR 23505
SELECT * FROM t4;
> ERROR 25P02
SELECT true AS c1 FROM generate_series(1, NULL::int4 % 4) a1(c1) WHERE ((a1.c1, a1.c1) IN (SELECT (sum(((-0.5)::float4 + 2::int8))) AS c1, (count(DISTINCT (a2.text_1 || a2.int_2))) AS c2 FROM t2 a2 WHERE ((a2.text_1 IN (a2.text_1, a2.text_1)) AND (1.5 IS NOT DISTINCT FROM 4.5::numeric(12,2))) HAVING (min((4 - a2.int_2))) >= NULL::int8));
> ERROR 25P02
RELEASE s;
> ERROR 25P02
SAVEPOINT s;
> ERROR 25P02
INSERT INTO t3 AS t (int_1, int_2, text_1) SELECT abs(a1.int_2) % 10, a1.int_1 % 10, left(concat(a1.text_1, (SELECT (count(DISTINCT a2.int_1)) FROM t3 a2)), 4) FROM t2 a1 WHERE (a1.text_1 LIKE 'a%') ORDER BY 1, 2 NULLS FIRST, 3 LIMIT 2;
> ERROR 25P02
SELECT * FROM t3;
> ERROR 25P02
SELECT (3.0::int4 % 3) AS c1 FROM (SELECT (count(a2.int_2)) AS c1 FROM t2 a2 WHERE (false::bool IS NULL) GROUP BY a2.text_1 HAVING (count(DISTINCT a2.text_1)) < CASE 3 WHEN 1 THEN 5 WHEN 6 THEN 5 ELSE 3 END) a1 WHERE (a1.c1 IN (5));
> ERROR 25P02
RELEASE s;
> ERROR 25P02
COMMIT;
> ROLLBACK
ALTER TABLE t3 ALTER int_1 SET NOT NULL;
> ERROR 23502
SELECT * FROM (SELECT (string_agg(DISTINCT a1.text_1 || '', ',' ORDER BY a1.text_1 || '')) AS c1, (bool_or((a1.int_2 <= a1.int_1)) FILTER (WHERE (a2.text_1 = 'é'))) AS c2 FROM t2 a1 LEFT JOIN t3 a2 USING (int_1) WHERE ((int_1 <= 3) IS NOT TRUE) GROUP BY int_1 HAVING (count(DISTINCT int_1::text)) > (SELECT ('{NULL}'::int4[])[a3.int_1] AS c1 FROM t3 a3 ORDER BY 1 LIMIT 1) ORDER BY 2, 1 LIMIT 3 OFFSET 1) q ORDER BY 1, 2;
> [c1 text, c2 bool]
SELECT * FROM t1;
> [int_1 int4, int_2 int2, timestamp_1 timestamptz, int_3 int8]
> -3|1|1999-12-31 23:59:59.5+00|6
> 2|2|2024-02-29 00:00:00+00|NULL
> 3|1|2024-02-29 00:00:00+00|2
> 3|3|2000-01-01 12:00:00+00|7
> 9|1|2024-03-01 00:00:00+00|0
SELECT * FROM t2;
> [int_1 int8, int_2 int4, bool_1 bool, text_1 text, numeric_1 numeric]
> -1|1|f|a |NULL
> -1|2|f|1|-1.0
> -1|3|f|é|0.0
> -1|4|f|ab|4.5
> -1|5|f|a|NULL
> -1|6|f|abc|3.0
> 2|2|t|abc|4.5
> 4|9|f|B|-1.0
> 7|4|t|abc|1.5
SELECT * FROM t3;
> [int_1 int4, int_2 int4, text_1 text]
> 0|-6|2
> 0|7|2
> 0|9|1
> 2|6|
> 3|-3|abc
> 3|2|ba
> 6|4|B
> 7|0|1
> 7|5|1
> 9|2|ab
> NULL|-6|ba
> NULL|0|ba
> NULL|1|b
> NULL|2|a
SELECT * FROM t4;
> [int_1 int2, int_2 int4, int_3 int8, char_1 bpchar, numeric_1 numeric, bool_1 bool]
> 6|-1|9|NULL|0.0|f
> 6|5|4|b  |2.0|f
> NULL|2|2|b  |4.5|t
> NULL|6|9|abc|-1.0|f

CREATE SCHEMA seed_2;
> CREATE SCHEMA
SET search_path = seed_2;
> SET
CREATE TABLE t1 (int_1 int4, int_2 int8, char_1 char(3), float_1 float4, int_3 int4, float_2 float8 DEFAULT NULL, PRIMARY KEY (int_3), UNIQUE (int_1, float_1));
> CREATE TABLE
CREATE INDEX ON t1 (float_1, float_2, int_2);
> CREATE INDEX
CREATE INDEX ON t1 (float_1, float_2, char_1);
> CREATE INDEX
INSERT INTO t1 VALUES ((-1), 5, 'ab', 1.5, 3, 1) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES ((-1), (-1), 'b', 1, 3, NULL) ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t1 VALUES (5, 3, 'B', 3, 4, 'NaN') ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (7, 7, 'a', 1, 3, 2.25) ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t1 VALUES (3, 9, '', 0, 5, 2.25) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (2, 5, 'b', 2.25, 9, NULL) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (1, 0, 'abc', 'NaN', 4, 1.5) ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t1 VALUES (5, 6, '', 3, 2, 3) ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t1 VALUES (2, 3, 'a', 1.5, 4, (-0.5)) ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t1 VALUES ((-3), 2, 'ab', (-1), 2, 2) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t1 VALUES (NULL, 2, 'b', 'NaN', 2, 1) ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t1 VALUES (4, 9, 'ab', 2, 2, 3) ON CONFLICT DO NOTHING;
> INSERT 0 0
CREATE TABLE t2 (int_1 int4, int_2 int8, int_3 int4 DEFAULT NULL NOT NULL, int_4 int4, PRIMARY KEY (int_2, int_3));
> CREATE TABLE
INSERT INTO t2 VALUES (4, 9, 6, 1) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (0, 9, 2, 3) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (7, 6, 2, 1) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (3, 3, 1, (-1)) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES ((-1), (-3), 7, 2) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (1, 2, 1, NULL) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (2, 1, (-1), 7) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (3, (-1), 6, 7) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (5, 6, 9, 7) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (2, 3, 0, 3) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (1, (-1), 2, (-3)) ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t2 VALUES (7, 5, 0, 5) ON CONFLICT DO NOTHING;
> INSERT 0 1
CREATE TABLE t3 (int_1 int8, int_2 int4 DEFAULT 4, date_1 date DEFAULT '2000-01-01', numeric_1 numeric(12,2), float_1 float8 NOT NULL, text_1 varchar(4), PRIMARY KEY (text_1, float_1, numeric_1, int_1), UNIQUE (text_1, int_1), FOREIGN KEY (int_2, int_1) REFERENCES t2 (int_2, int_3) ON DELETE RESTRICT ON UPDATE CASCADE);
> CREATE TABLE
INSERT INTO t3 SELECT p.int_3, p.int_2, '1999-12-31', 1.0, 3, 'ab' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 4 ON CONFLICT DO NOTHING;
> INSERT 0 2
INSERT INTO t3 SELECT p.int_3, p.int_2, '2024-03-01', 1.5, 1, 'a ' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 3 ON CONFLICT DO NOTHING;
> INSERT 0 2
INSERT INTO t3 SELECT p.int_3, p.int_2, '2024-03-01', (-1.0), 1, 'B' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 5 ON CONFLICT DO NOTHING;
> INSERT 0 2
INSERT INTO t3 SELECT p.int_3, p.int_2, '2000-01-02', 0.0, 1, 'B' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 3 ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 SELECT p.int_3, p.int_2, '2000-01-01', 3.0, 2.25, 'a' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 1 ON CONFLICT DO NOTHING;
> INSERT 0 2
INSERT INTO t3 SELECT p.int_3, p.int_2, '2024-02-29', (-1.0), 'NaN', 'B' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 2 ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 SELECT p.int_3, p.int_2, '2024-02-29', 2.25, 1.5, 'a ' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 0 ON CONFLICT DO NOTHING;
> INSERT 0 2
INSERT INTO t3 SELECT p.int_3, p.int_2, '2000-01-02', 0.0, (-0.5), 'a ' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 2 ON CONFLICT DO NOTHING;
> INSERT 0 1
INSERT INTO t3 SELECT p.int_3, p.int_2, '2024-02-29', 0.0, 'NaN', 'a ' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 0 ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t3 SELECT p.int_3, p.int_2, '2024-03-01', 4.5, 1.5, 'ba' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 0 ON CONFLICT DO NOTHING;
> INSERT 0 2
INSERT INTO t3 SELECT p.int_3, p.int_2, '2000-01-01', 0.0, (-0.5), 'ab' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 4 ON CONFLICT DO NOTHING;
> INSERT 0 0
INSERT INTO t3 SELECT p.int_3, p.int_2, '2024-02-29', 3.0, 1.5, 'a' FROM t2 p ORDER BY int_2, int_3 LIMIT 2 OFFSET 3 ON CONFLICT DO NOTHING;
> INSERT 0 2
SELECT a1.int_1 AS c1, ('{3,NULL}'::int4[])[a1.int_1] AS c2 FROM t2 a1 WHERE ((a1.int_2, a1.int_1) IN ((a1.int_2, a1.int_2), (a1.int_2, a1.int_3)));
> [c1 int4, c2 int4]
> 1|3
> 3|NULL
SELECT float_1, numeric_1 FROM t3 a WHERE (a.text_1 > '' AND a.text_1 <= 'a ') ORDER BY a.float_1, a.numeric_1 OFFSET 2;
> [float_1 float8, numeric_1 numeric]
> 1|-1.00
> 1|0.00
> 1|1.50
> 1|1.50
> 1.5|2.25
> 1.5|2.25
> 1.5|3.00
> 1.5|3.00
> 2.25|3.00
> 2.25|3.00
> NaN|-1.00
SELECT a2.float_2 AS c1 FROM (t2 a1 FULL JOIN t1 a2 ON a2.int_3 = a1.int_3 + 1), LATERAL (SELECT a2.int_1 AS c1, 1 AS c2 WHERE (a2.int_1 < a2.int_3)) a3 WHERE a3.c2 = a1.int_1;
> [c1 float8]
> 1
> 2
SELECT a1.float_1 AS c1 FROM t3 a1;
> [c1 float8]
> -0.5
> 1
> 1
> 1
> 1
> 1
> 1.5
> 1.5
> 1.5
> 1.5
> 1.5
> 1.5
> 2.25
> 2.25
> 3
> 3
> NaN
SELECT * FROM (WITH a1 AS ((((SELECT DISTINCT ON (1) a2.int_3 AS c1, (length('a '::varchar(4)) - ('{NULL}'::int4[])[a2.int_3]) AS c2, a2.int_2 AS c3 FROM t2 a2 WHERE (a2.int_3 = a2.int_3) ORDER BY 1 DESC NULLS LAST, 2, 3 LIMIT ALL) UNION (SELECT a3.int_2 AS c1, (a3.int_3 % 3) AS c2, (-1.0)::int4 AS c3 FROM t1 a3)) EXCEPT (SELECT a4.c3 AS c1, a4.c3 AS c2, ((a4.c1 % 3) % 3) AS c3 FROM (SELECT 3 AS c1, (CASE WHEN true THEN a5.int_2 WHEN (1::float8 < a5.int_1) THEN a5.int_2 END / NULLIF(a5.int_4, 0)) AS c2, (a5.int_4 % 3) AS c3 FROM t2 a5) a4) ORDER BY 3, 1 DESC, 2 OFFSET 2) EXCEPT (SELECT length((''::varchar(4) || '1'::varchar(4))) AS c1, a6.int_1 AS c2, a6.int_2 AS c3 FROM t1 a6) ORDER BY 2, 3 DESC NULLS LAST, 1 LIMIT ALL) SELECT a7.int_3 AS c1 FROM t1 a7 WHERE (a7.char_1 IS NOT NULL)) q ORDER BY 1 DESC NULLS LAST;
> [c1 int4]
> 9
> 5
> 4
> 3
> 2
UPDATE t1 t SET char_1 = t.char_1, int_3 = 7 WHERE (t.int_2 <= 6::int4) AND ('{}'::jsonb ? 'a') RETURNING t.*, 2;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4, float_2 float8, ?column? int4]
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4, float_2 float8]
> -1|5|ab |1.5|3|1
> -3|2|ab |-1|2|2
> 2|5|b  |2.25|9|NULL
> 3|9|   |0|5|2.25
> 5|3|B  |3|4|NaN
SELECT text_1, int_1, text_1, float_1, numeric_1 FROM t3 a WHERE a.text_1 IN ('B', 'B', '', NULL) AND (a.int_1 <= 40000) ORDER BY a.text_1, a.int_1, a.text_1, a.float_1 NULLS FIRST, a.numeric_1 LIMIT 3 OFFSET 1;
> [text_1 varchar, int_1 int8, text_1 varchar, float_1 float8, numeric_1 numeric]
> B|0|B|1|-1.00
> B|1|B|1|-1.00
> B|6|B|NaN|-1.00
BEGIN ISOLATION LEVEL SERIALIZABLE;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
DELETE FROM t2 t USING t2 a1 WHERE a1.int_3 = t.int_1;
> ERROR 23503
SELECT * FROM t2;
> ERROR 25P02
SELECT int_3, int_3 FROM t1 a WHERE a.float_1 IN ((-0.5), 2) AND a.float_2 IN (1.5, NULL, NULL, (-0.5), (-1), 2.25) AND (a.int_2 <> 0.1) ORDER BY a.int_3, a.int_3 LIMIT 0;
> ERROR 25P02
RELEASE s;
> ERROR 25P02
SAVEPOINT s;
> ERROR 25P02
INSERT INTO t1 AS t (int_2, char_1) VALUES (0, 'a '), (3, 'abc'), (2, 'a') ON CONFLICT (int_3) DO UPDATE SET int_1 = GREATEST(t.int_1, t.int_3) % 10 RETURNING t.*, 3.0::int4;
> ERROR 25P02
SELECT * FROM t2;
> ERROR 25P02
SELECT int_2, int_3, int_2, int_3 FROM t2 a WHERE (a.int_2 = (-3)) ORDER BY a.int_2, a.int_3, a.int_2, a.int_3 LIMIT 2;
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
UPDATE t1 t SET int_2 = CASE t.int_1 WHEN 1 THEN t.int_3 WHEN t.int_2 THEN t.int_3 ELSE (- t.int_1) END % 10, char_1 = t.char_1 WHERE true RETURNING t.*, LEAST(t.int_2, GREATEST(NULL::int8, t.int_1), (t.int_1::int8 * t.int_3 % 7));
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4, float_2 float8, least int8]
> -1|1|ab |1.5|3|1|-3
> -3|3|ab |-1|2|2|-6
> 2|-2|b  |2.25|9|NULL|-2
> 3|-3|   |0|5|2.25|-3
> 5|-5|B  |3|4|NaN|-5
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4, float_2 float8]
> -1|1|ab |1.5|3|1
> -3|3|ab |-1|2|2
> 2|-2|b  |2.25|9|NULL
> 3|-3|   |0|5|2.25
> 5|-5|B  |3|4|NaN
SELECT (SELECT (count(*)) FROM t2 a2 WHERE (((a2.int_1 IN ('2', NULL, 5, 4, 0.1)) OR (a2.int_4 > 0 AND a2.int_4 < (-3))) IS NOT TRUE)) AS c1, 'a'::char(3)::char(3) AS c2, a1.int_1 AS c3 FROM t2 a1;
> [c1 int8, c2 bpchar, c3 int4]
> 8|a  |-1
> 8|a  |0
> 8|a  |1
> 8|a  |1
> 8|a  |2
> 8|a  |2
> 8|a  |3
> 8|a  |3
> 8|a  |4
> 8|a  |5
> 8|a  |7
> 8|a  |7
RELEASE s;
> RELEASE
COMMIT;
> COMMIT
ALTER TABLE t1 DROP COLUMN float_2 CASCADE;
> ALTER TABLE
SELECT ((a2.text_1 || a1.int_3) || ('[1, 2]'::jsonb ->> 'a')) AS c1, substr(('{"a": [1], "b": "a"}'::jsonb ->> 'a'), 2) AS c2 FROM t2 a1, t3 a2 WHERE a2.int_2 = a1.int_4;
> [c1 text, c2 text]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
> NULL|1]
DELETE FROM t1 t WHERE (t.int_1 <= 2) RETURNING t.*, ('{}'::int4[])[t.int_2];
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4, int4 int4]
> -1|1|ab |1.5|3|NULL
> -3|3|ab |-1|2|NULL
> 2|-2|b  |2.25|9|NULL
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
> 3|-3|   |0|5
> 5|-5|B  |3|4
SELECT (min((3::float8 + a1.c2)) FILTER (WHERE ((a1.c3 = 7::int8) OR (a1.c3 = 'NaN'::float8)))) AS c1, (max(a1.c1::float8) FILTER (WHERE ((a1.c3 IS NOT DISTINCT FROM a1.c1) OR (a1.c3 IS DISTINCT FROM 2)))) AS c2 FROM (SELECT 7::int8 AS c1, (abs(a2.int_2) - abs(7)) AS c2, (a2.int_2 - a2.int_3) AS c3 FROM t2 a2 WHERE (('{3,NULL}'::int4[] || '{1,2}'::int4[]) && array_append('{1,2}'::int4[], a2.int_4::int4))) a1 WHERE (CASE a1.c2 WHEN 1 THEN a1.c3 WHEN a1.c2 THEN a1.c1 ELSE a1.c3 END > length('é'::varchar(4))) GROUP BY a1.c3, a1.c1 HAVING (sum(a1.c1::int4)) = a1.c3;
> [c1 float8, c2 float8]
> 5|7
SELECT float_1, numeric_1 FROM t3 a WHERE ('ab' = a.text_1) AND a.float_1 = NULL AND (a.numeric_1 > 0.1) ORDER BY a.float_1, a.numeric_1 OFFSET 2;
> [float_1 float8, numeric_1 numeric]
SELECT int_3 FROM t1 a WHERE (a.int_3 IN (9)) AND ((NOT (a.int_2 >= a.int_2)) IS NOT TRUE) ORDER BY a.int_3 DESC LIMIT ALL;
> [int_3 int4]
SELECT * FROM (SELECT a3.int_1 AS c1 FROM ((SELECT a2.int_2 AS c1, a2.int_2 AS c2, ((a2.int_1::int8 * 7 % 7) + (- a2.int_2)) AS c3 FROM t3 a2 WHERE (((a2.numeric_1 IS NULL) IS NOT TRUE) OR (NULL::numeric(12,2) > a2.numeric_1)) ORDER BY 1, 2, 3 LIMIT 2) a1 RIGHT JOIN t3 a3 ON a1.c3 <> a3.int_1 AND ((a1.c2 = a1.c3) AND (a3.date_1 <= '2024-03-01'))) ORDER BY 1) q ORDER BY 1 DESC NULLS LAST;
> [c1 int8]
> 7
> 7
> 6
> 6
> 6
> 2
> 2
> 2
> 1
> 1
> 1
> 1
> 0
> 0
> -1
> -1
> -1
SELECT * FROM (SELECT DISTINCT ON (1) (a1.float_1 + a1.int_1) AS c1 FROM t3 a1 WHERE (a1.int_1 <= ANY(ARRAY[2, 6, (-1)::int4])) ORDER BY 1 LIMIT ALL) q ORDER BY 1;
> [c1 float8]
> 0
> 0.5
> 1
> 2
> 2.5
> 3
> 3.5
> 4
> 4.25
> 5.5
> 8.25
> NaN
SELECT abs((a1.int_1 / NULLIF(a1.int_4, 0))) AS c1 FROM t2 a1 WHERE (NOT ((a1.int_1, a1.int_2) IN ((a1.int_2, a1.int_2), (a1.int_3, a1.int_3))));
> [c1 int4]
> 0
> 0
> 0
> 0
> 0
> 0
> 0
> 1
> 4
> 7
> NULL
SELECT * FROM ((SELECT abs((4 + a1.int_3)) AS c1, COALESCE((a1.int_4::int8 * a1.int_2 % 7), NULL::numeric(6,1))::numeric(14,2) AS c2 FROM t2 a1 ORDER BY 1, 2) UNION ALL (SELECT (max(a2.int_4)) AS c1, (max(COALESCE(a2.int_1, 2.25)))::numeric(14,2) AS c2 FROM t2 a2 WHERE (1.5::float4 > 0 AND 1.5::float4 > 0) GROUP BY a2.int_2)) q ORDER BY 1, 2;
> [c1 int4, c2 numeric]
> 2|-1.00
> 3|0.00
> 3|3.00
> 3|4.00
> 4|2.00
> 4|4.00
> 5|-3.00
> 5|7.00
> 5|NULL
> 6|3.00
> 6|6.00
> 6|6.00
> 7|2.00
> 7|3.00
> 7|7.00
> 10|0.00
> 10|2.00
> 11|-6.00
> 13|0.00
> NULL|1.00
BEGIN;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t2 AS t (int_1, int_2, int_3, int_4) SELECT 5 % 10, 5 % 10, NULL::int4 % 10, 1 % 10 FROM (SELECT DISTINCT ON (1) (sum(a2.float_1)) AS c1 FROM t3 a2 GROUP BY a2.date_1 ORDER BY 1 NULLS FIRST LIMIT 5) a1 ORDER BY 1, 2, 3, 4 LIMIT 1 ON CONFLICT (int_2, int_3) DO UPDATE SET int_1 = true::int4 % 10;
> ERROR 23502
SELECT * FROM t2;
> ERROR 25P02
WITH RECURSIVE a1(c1, c2) AS (SELECT c1::int8, 0 FROM (SELECT (LEAST(a2.int_4, a3.int_1, a3.int_2)::int8 * a2.int_1 % 7) AS c1 FROM (t2 a2 JOIN t1 a3 ON true), t3 a4 WHERE a4.int_1 = a2.int_1) s UNION SELECT r.int_1::int8, c2 + 1 FROM a1 JOIN t1 r ON c1 + 1 = r.int_1 WHERE c2 < 2) SELECT ('2024-03-01'::date + abs((-3))::int4) AS c1 FROM a1 a5 WHERE ('{2,1,2}'::int4[] > '{}' AND '{2,1,2}'::int4[] >= '{2,1,2}'::int4[]);
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t2 AS t (int_1, int_2, int_3, int_4) VALUES (9, 5, 3, 2), (5, NULL, 3, 3) ON CONFLICT (int_2, int_3) DO UPDATE SET int_1 = NULLIF(t.int_1, t.int_1) % 10;
> ERROR 23502
SELECT * FROM t3;
> ERROR 25P02
SELECT 'ab'::varchar(4) AS c1, (('{3,NULL}'::int4[] || NULL::int4[]))[(a2.int_1::int8 * int_2 % 7)] AS c2 FROM t2 a1 RIGHT JOIN t1 a2 USING (int_2);
> ERROR 25P02
RELEASE s;
> ERROR 25P02
SAVEPOINT s;
> ERROR 25P02
INSERT INTO t2 AS t (int_1, int_2, int_3, int_4) VALUES ((-1), 2, 3, 2), (9, 2, 9, 0) ON CONFLICT (int_2, int_3) DO UPDATE SET int_2 = (- true::int4) % 10 RETURNING t.*, (2.00::int4 / NULLIF(CASE WHEN (t.int_3 IN (3, 3, (-0.5), 1, 2, 3)) THEN t.int_4 ELSE t.int_2 END, 0));
> ERROR 25P02
SELECT * FROM t2;
> ERROR 25P02
SELECT int_1, int_2, char_1, float_1, int_3 FROM t1 a WHERE (a.int_1 BETWEEN 0 AND 1) AND (a.float_1 IN (1, 1::float4, 2.249));
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
ROLLBACK;
> ROLLBACK
SELECT * FROM (SELECT COALESCE(a1.int_2, a1.int_1) AS c1, a1.int_2 AS c2 FROM t3 a1 WHERE ((a1.text_1, (SELECT (min(('{0,4,5}'::int4[])[a5.int_1])) FROM (((SELECT (min(GREATEST(a3.date_1, a3.date_1))) AS c1 FROM t3 a3 WHERE a1.numeric_1 <> a3.numeric_1 ORDER BY 1 NULLS FIRST) EXCEPT (SELECT NULLIF('2024-02-29'::timestamptz::date, (a1.date_1 - '1 hour'::interval)) AS c1 FROM t1 a4 WHERE (((a1.date_1 < '2000-01-02'::date) AND (a4.int_2 = 9)) OR ((a1.int_1 < 4) OR (2.25 = 2.00))))) a2 LEFT JOIN t3 a5 ON true))) <= (6::text, (a1.int_1::int8 * a1.int_2 % 7)))) q ORDER BY 1, 2;
> [c1 int8, c2 int4]
SELECT int_2, int_3, int_2, int_3 FROM t2 a WHERE (a.int_2 IN (7)) AND (a.int_3 = '2') ORDER BY a.int_2, a.int_3, a.int_2, a.int_3 OFFSET 2;
> [int_2 int8, int_3 int4, int_2 int8, int_3 int4]
SELECT * FROM (SELECT a2.int_3 AS c1, 3 AS c2 FROM (t1 a1 LEFT JOIN (t2 a2 RIGHT JOIN LATERAL (SELECT sum(a4.int_1::int4) OVER (ORDER BY a4.text_1 DESC, a4.int_1 + 0) AS c1 FROM t3 a4 WHERE a1.float_1 = a4.numeric_1 ORDER BY 1 LIMIT 9) a3 ON a2.int_1 <> a3.c1 + 1) ON a2.int_4 = a1.int_3) WHERE ('2024-02-29'::timestamp NOT IN ('2000-01-01'::timestamp, NULL::timestamp, '2000-01-01 12:00', '2024-03-01'::timestamptz, '2024-03-01', '2000-01-01 12:00')) GROUP BY a2.int_3 HAVING (min(true::int4)) >= a2.int_3) q ORDER BY 1, 2;
> [c1 int4, c2 int4]
SELECT * FROM (SELECT DISTINCT a1.float_1 AS c1, a1.numeric_1::numeric(14,2) AS c2 FROM (t3 a1 LEFT JOIN t1 a2 ON a1.int_1 = a2.int_3 + 1 AND ((a1.text_1, a2.int_3) IN ((a1.text_1, 0), (a1.text_1, a2.int_3)))) WHERE (SELECT (bool_or(((a3.float_1 IS DISTINCT FROM a3.float_1) IS NOT TRUE))) FROM t1 a3 WHERE a1.int_1 = a3.int_1 + 1) ORDER BY 1, 2 DESC NULLS LAST LIMIT 9) q ORDER BY 1, 2;
> [c1 float8, c2 numeric]
> -0.5|0.00
> 2.25|3.00
> NaN|-1.00
SELECT a1.int_2 AS c1 FROM t3 a1 WHERE (a1.text_1 NOT IN (SELECT CASE a2.int_3 WHEN 1 THEN a2.char_1::text WHEN (a2.int_2::int8 * a2.int_1 % 7) THEN '1'::text ELSE LEAST(NULL::text, 'a '::text, 'ab'::text) END AS c1 FROM t1 a2 WHERE (a2.int_2 = a2.int_1)));
> [c1 int4]
> -1
> -1
> -1
> -1
> -1
> -1
> -3
> -3
> 1
> 1
> 1
> 2
> 2
> 2
> 3
> 3
> 3
BEGIN ISOLATION LEVEL SERIALIZABLE;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t3 AS t (int_1, int_2, date_1, numeric_1, float_1, text_1) SELECT a2.int_1 % 10, (- a2.int_2) % 10, a1.date_1, round(0.0, 1) % 10, LEAST(abs(a1.float_1), 9), left(substr((SELECT (max('ab'::text)) FROM ((SELECT LEAST(NULLIF('2024-02-29'::date, '1999-12-31 23:59:59.5'::timestamptz), '1999-12-31 23:59:59.5'::timestamp::date, (a1.date_1 + a4.c2::int4)) AS c1, abs(abs(a1.int_2)) AS c2, a2.int_4 AS c3 FROM (SELECT NULLIF(cardinality('{1,2}'::int4[]), 1) AS c1, a1.int_1 AS c2 FROM t1 a5 WHERE a1.int_1 > a5.int_3 + 1) a4 WHERE ((a4.c2 - a4.c1) BETWEEN (a4.c2::int8 * a2.int_1 % 7) AND length(a1.text_1))) a3 JOIN t2 a6 ON a3.c2 >= a6.int_1) WHERE a6.int_3 = a1.int_1), 2), 4) FROM (t3 a1 LEFT JOIN t2 a2 ON a1.float_1 = a2.int_3) ORDER BY 1 DESC NULLS LAST, 2, 3, 4 DESC NULLS LAST, 5, 6 DESC NULLS LAST LIMIT 1 ON CONFLICT DO NOTHING;
> ERROR 23502
SELECT * FROM t3;
> ERROR 25P02
SELECT CASE WHEN (a1.date_1 NOT IN ('2000-01-01', '2000-01-01'::date, '2000-01-02', '1999-12-31'::date, '1999-12-31'::date, '2024-02-29'::timestamp)) THEN 'B'::char(3)::char(3) WHEN false::bool THEN 'a'::char(3) END::char(3)::char(3) AS c1, 'ab'::char(3)::char(3) AS c2 FROM t3 a1;
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
UPDATE t1 t SET int_3 = 5 WHERE (EXISTS (WITH a1 AS (SELECT DISTINCT LEAST((SELECT NULLIF((t.int_2 - a3.c1), abs(t.float_1)) AS c1 FROM (SELECT a2.int_4 AS c1, CASE a4.c1 WHEN 1 THEN a2.int_1 WHEN a2.int_1 THEN a2.int_3 ELSE t.int_2 END AS c2 FROM unnest('{NULL}'::int4[]) WITH ORDINALITY a4(c1, c2) WHERE a2.int_1 = a4.c1 + 1) a3 WHERE (9 IS NOT NULL) ORDER BY 1 LIMIT 1), abs(t.float_1), NULLIF(a2.int_4, 'NaN'::float8)) AS c1, (COALESCE(a2.int_2, a2.int_3) / NULLIF((a2.int_2 / NULLIF(a2.int_3, 0)), 0)) AS c2 FROM t2 a2 WHERE a2.int_4 >= t.int_2) SELECT NULL::varchar(4) AS c1 FROM t2 a5 WHERE t.int_2 >= a5.int_3));
> UPDATE 0
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
> 3|-3|   |0|5
> 5|-5|B  |3|4
SELECT * FROM (SELECT (max((a1.int_1::int8 * a2.int_1 % 7))) AS c1 FROM t1 a1 FULL JOIN t1 a2 USING (float_1, int_3) WHERE (NULL::text < ANY (SELECT a3.text_1 AS c1 FROM t3 a3 WHERE (a3.date_1 <> '2024-03-01'))) GROUP BY a1.char_1, a1.int_2 ORDER BY 1 LIMIT 1) q ORDER BY 1;
> [c1 int8]
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t3 AS t (float_1, int_1, int_2) VALUES (2, 4, (-1)), ((-1), 1, (-1)), (1.5, 3, 9) ON CONFLICT (text_1, int_1) DO UPDATE SET date_1 = t.date_1;
> ERROR 23502
SELECT * FROM t2;
> ERROR 25P02
SELECT * FROM (WITH a1 AS (SELECT COALESCE(GREATEST(a3.text_1, a2.text_1), a3.text_1) AS c1 FROM t3 a2, t3 a3 WHERE a2.int_1 = a3.int_2 ORDER BY 1 LIMIT 0) SELECT (min((-0.5)::float4) FILTER (WHERE ('1'::text NOT ILIKE '_b%'))) AS c1, (min('2000-01-02'::date)) AS c2, (min((a5.c1 || a4.c2))) AS c3 FROM LATERAL (VALUES (NULL::int4, 'a'::varchar(4)), (2, 'ab'::text), (2, NULL)) a4(c1, c2), a1 a5 WHERE a4.c2 = a5.c1 GROUP BY a4.c2) q ORDER BY 1, 2, 3;
> ERROR 25P02
RELEASE s;
> ERROR 25P02
COMMIT;
> ROLLBACK
SELECT CASE WHEN (a1.int_4 IS NOT NULL) THEN CASE WHEN ('7fffffff-0000-4000-8000-000000000001'::uuid = 'ffffffff-ffff-ffff-ffff-ffffffffffff'::uuid) THEN 'a'::text ELSE 'b'::varchar(4) END ELSE 'b'::char(3)::text END AS c1 FROM t2 a1 WHERE (a1.int_1 NOT IN (SELECT (false::int4 + false::int4) AS c1 FROM t2 a2));
> [c1 text]
> b
> b
> b
> b
> b
> b
> b
> b
> b
> b
> b
SELECT int_1, int_2, int_3, int_4 FROM t2 a WHERE (a.int_2 > 0 AND a.int_2 < 1);
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
BEGIN;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
UPDATE t3 t SET date_1 = t.date_1, numeric_1 = 1.5 FROM t2 a1 WHERE t.text_1 IN ('1') AND (t.float_1 = 2.25::float4) AND (t.numeric_1 = 2.25) AND (t.int_1 > 0 AND t.int_1 = 2.249) AND a1.int_2 = t.int_2 + 1;
> UPDATE 0
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2000-01-02|0.00|1|B
> -1|1|2024-02-29|3.00|1.5|a
> -1|1|2024-03-01|1.50|1|a
> 0|3|1999-12-31|1.00|3|ab
> 0|3|2024-03-01|-1.00|1|B
> 1|2|1999-12-31|1.00|3|ab
> 1|2|2024-02-29|3.00|1.5|a
> 1|2|2024-03-01|1.50|1|a
> 1|3|2024-03-01|-1.00|1|B
> 2|-1|2000-01-01|3.00|2.25|a
> 2|-1|2024-02-29|2.25|1.5|a
> 2|-1|2024-03-01|4.50|1.5|ba
> 6|-1|2000-01-01|3.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|-1.00|NaN|B
> 7|-3|2024-02-29|2.25|1.5|a
> 7|-3|2024-03-01|4.50|1.5|ba
SELECT (a1.int_2 + a1.int_2) AS c1, a1.int_1 AS c2, CASE WHEN (a1.int_2 IN (6, 3, 9)) THEN false::int4 WHEN ((NULL <> a1.int_1) AND (a1.int_2 = a1.int_2)) THEN a1.int_2 END AS c3 FROM t1 a1;
> [c1 int8, c2 int4, c3 int8]
> -10|5|NULL
> -6|3|NULL
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t3 AS t (int_1, int_2, date_1, numeric_1, float_1, text_1) VALUES (DEFAULT, 1, '1999-12-31', 2.25, (-1), ''), (4, 3, '1999-12-31', 4.5, 1, DEFAULT), (3, 4, '1999-12-31', 4.5, (-1), 'a ') ON CONFLICT (text_1, float_1, numeric_1, int_1) DO UPDATE SET int_1 = COALESCE(excluded.int_2, (NULL::int4[])[t.int_2]) % 10 WHERE (excluded.date_1 > '1999-12-31' AND excluded.date_1 >= '2024-02-29'::date) RETURNING t.*, (NULL::int8 / NULLIF(t.int_2, 0));
> ERROR 23502
SELECT * FROM t2;
> ERROR 25P02
SELECT int_1, int_2, char_1, float_1, int_3 FROM t1 a WHERE (a.int_3 > 2.249);
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
UPDATE t1 t SET int_3 = 2 WHERE (t.char_1 < 'b');
> ERROR 23505
SELECT * FROM t1;
> ERROR 25P02
SELECT int_1, int_2, date_1, numeric_1, float_1, text_1 FROM t3 a WHERE (a.text_1 <> 'é'::text) AND a.float_1 = 'NaN' AND a.numeric_1 IN (3.0, (-0.5), (-0.5)) AND (a.int_1 = 2);
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
ROLLBACK;
> ROLLBACK
WITH a1 AS (SELECT concat(substr('b'::varchar(4), 2), a3.int_4) AS c1, a3.int_2 AS c2, LEAST('2024-02-29'::date, CASE WHEN (a2.int_3 <= 1.04) THEN '1999-12-31'::date WHEN (a2.char_1 > '' AND a2.char_1 >= 'a ') THEN '2024-03-01'::date END, NULL::timestamp::date) AS c3 FROM (t1 a2 JOIN t2 a3 ON a3.int_1 = a2.int_1)) SELECT (count(*) FILTER (WHERE ((a4.c1 = ''::text) OR (a4.c2 = 1::float8)))) AS c1, (count(DISTINCT a4.c2) FILTER (WHERE (a4.c1 = 'ba'))) AS c2, (min((a4.c3 + a4.c2::int4))) AS c3 FROM a1 a4;
> [c1 int8, c2 int8, c3 date]
> 0|0|2024-02-28
INSERT INTO t1 AS t (float_1) SELECT LEAST(a1.float_1, 9) FROM t1 a1 ORDER BY 1 NULLS FIRST LIMIT 1 ON CONFLICT (int_3) DO UPDATE SET char_1 = CASE WHEN (('b'::char(3), excluded.int_3) IN (SELECT upper(a2.int_3::text) AS c1, (CASE WHEN (excluded.float_1 > a2.float_1) THEN t.int_2 WHEN (t.int_1 = a2.int_3) THEN 2::int4 END / NULLIF(false::int4, 0)) AS c2 FROM t1 a2 WHERE a2.int_1 IN (3) AND (a2.float_1 NOT IN (2.25::float8, (-1), 2)) AND excluded.char_1 > a2.char_1)) THEN t.char_1::char(3) WHEN ((excluded.int_1 IN ((-3)::int2)) IS NOT TRUE) THEN t.char_1::char(3) END::char(3);
> ERROR 23502
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
> 3|-3|   |0|5
> 5|-5|B  |3|4
SELECT * FROM (SELECT DISTINCT ON (1) substr(GREATEST('a '::varchar(4), 'é'::text), 2) AS c1, (('null'::jsonb ->> 'a') || a1.int_1) AS c2, ((a2.int_3::int8 * a2.int_2 % 7) - a2.int_2) AS c3 FROM t1 a1 FULL JOIN t1 a2 USING (float_1, int_3) ORDER BY 1, 2, 3 LIMIT 2) q ORDER BY 1, 2, 3;
> [c1 text, c2 text, c3 int8]
> |NULL|-1
SELECT * FROM (SELECT COALESCE('a '::char(3), 'B'::char(3))::char(3)::char(3)::char(3) AS c1 FROM (SELECT (array_agg(a2.int_4::int4 ORDER BY a2.int_4::int4 DESC) FILTER (WHERE ((a2.int_3 IS NOT NULL) AND (a2.int_1 > a2.int_4)))) AS c1 FROM t2 a2 WHERE ((2.25::numeric(6,1) - (-0.5)) IS NOT DISTINCT FROM LEAST(3.0, 3.0, 3.0))) a1 WHERE (a1.c1 NOT IN (SELECT (array_agg(a3.int_2::int4 ORDER BY a3.int_2::int4 DESC)) AS c1 FROM t1 a3 WHERE true GROUP BY a3.int_2, a3.float_1 HAVING (sum(a3.int_1::int4)) >= cardinality('{3,NULL}'::int4[]))) ORDER BY 1 LIMIT 4) q ORDER BY 1;
> [c1 bpchar]
SELECT * FROM ((SELECT DISTINCT ON (1) (1 % 3) AS c1, a1.int_1 AS c2, ('{3,NULL}'::int4[])[(7 + a1.int_2)] AS c3 FROM t3 a1 WHERE (a1.text_1 = '') ORDER BY 1, 2, 3 LIMIT 0) INTERSECT (SELECT a2.c2 AS c1, (count(*) FILTER (WHERE (a2.c1 NOT IN (7, a2.c1)))) AS c2, ((-3)::int8 + (a2.c1 % 2)) AS c3 FROM unnest('{0,4,5}'::int4[]) WITH ORDINALITY a2(c1, c2) WHERE ((a2.c2 BETWEEN a2.c1 AND 2) AND (a2.c1 IS NOT DISTINCT FROM a2.c2)) GROUP BY (a2.c1 % 2), a2.c2 ORDER BY 1, 2, 3 LIMIT 9)) q ORDER BY 1, 2, 3;
> [c1 int8, c2 int8, c3 int8]
SELECT int_3 FROM t2 a WHERE (a.int_2 = ALL(ARRAY[0.0])) ORDER BY a.int_3 LIMIT ALL;
> [int_3 int4]
SELECT int_1, int_2, char_1, float_1, int_3 FROM t1 a WHERE (a.int_3 >= (-3));
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
> 3|-3|   |0|5
> 5|-5|B  |3|4
SELECT * FROM ((SELECT (SELECT '1 day'::interval AS c1 FROM t2 a4 WHERE a4.int_2 IN (3, 5, 1, 2) AND (a4.int_3 < NULL::float8) AND a3.int_4 > a4.int_1 ORDER BY 1 LIMIT 1) AS c1 FROM ((SELECT DISTINCT a2.int_3 AS c1 FROM t1 a2 WHERE (a2.int_2 IN (2, 2.249)) ORDER BY 1 OFFSET 2) a1 JOIN t2 a3 ON a3.int_4 = a1.c1) WHERE a3.int_2 = 1 AND (a3.int_3 >= (-3))) UNION (SELECT DISTINCT ON (1) '1 day'::interval AS c1 FROM t1 a5 WHERE (NOT ((a5.int_1 IS NULL) OR (a5.int_2 BETWEEN 0 AND 2))) ORDER BY 1 LIMIT ALL) ORDER BY 1 LIMIT 1) q ORDER BY 1;
> [c1 interval]
> 1 day
SELECT int_3 FROM t1 a WHERE (a.int_3 NOT IN (4, 3, (-5000000000), 1)) ORDER BY a.int_3;
> [int_3 int4]
> 5
(SELECT abs(a1.float_1) AS c1 FROM t1 a1 FULL JOIN t3 a2 USING (float_1, int_1)) INTERSECT (SELECT COALESCE((a3.float_1 - a3.float_1), a3.float_1) AS c1 FROM t3 a3);
> [c1 float8]
> 0
SELECT * FROM (SELECT rank() OVER (ORDER BY a1.int_1, a1.int_1 + 0) AS c1, ('{}'::int4[])[a1.int_2] AS c2, a1.float_1 AS c3 FROM t1 a1) q ORDER BY 1, 2, 3 DESC;
> [c1 int8, c2 int4, c3 float4]
> 1|NULL|0
> 2|NULL|3
ALTER TABLE t1 ALTER int_1 SET NOT NULL;
> ALTER TABLE
UPDATE t1 t SET int_2 = COALESCE(0, t.int_3) % 10, float_1 = 'NaN' WHERE (t.int_1 >= 1) AND (t.float_1 > NULL) RETURNING t.*, t.int_1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4, int_1 int4]
SELECT * FROM t2;
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
> -1|-3|7|2
> 0|9|2|3
> 1|-1|2|-3
> 1|2|1|NULL
> 2|1|-1|7
> 2|3|0|3
> 3|-1|6|7
> 3|3|1|-1
> 4|9|6|1
> 5|6|9|7
> 7|5|0|5
> 7|6|2|1
INSERT INTO t2 AS t (int_4, int_2, int_3, int_1) VALUES (4, 5, NULL, 9) ON CONFLICT DO NOTHING RETURNING t.*, t.int_3;
> ERROR 23502
SELECT * FROM t2;
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
> -1|-3|7|2
> 0|9|2|3
> 1|-1|2|-3
> 1|2|1|NULL
> 2|1|-1|7
> 2|3|0|3
> 3|-1|6|7
> 3|3|1|-1
> 4|9|6|1
> 5|6|9|7
> 7|5|0|5
> 7|6|2|1
INSERT INTO t3 AS t (int_1, int_2, date_1, numeric_1, float_1, text_1) VALUES (1, 2, '2000-01-01', (-1.0), 0, 'ba'), ((-1), 2, '1999-12-31', 4.5, DEFAULT, 'é'), (7, 5, '2024-02-29', 4.5, 1, NULL) ON CONFLICT (text_1, float_1, numeric_1, int_1) DO UPDATE SET int_2 = false::bool::int4 % 10 RETURNING t.*, t.int_1;
> ERROR 23502
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2000-01-02|0.00|1|B
> -1|1|2024-02-29|3.00|1.5|a
> -1|1|2024-03-01|1.50|1|a
> 0|3|1999-12-31|1.00|3|ab
> 0|3|2024-03-01|-1.00|1|B
> 1|2|1999-12-31|1.00|3|ab
> 1|2|2024-02-29|3.00|1.5|a
> 1|2|2024-03-01|1.50|1|a
> 1|3|2024-03-01|-1.00|1|B
> 2|-1|2000-01-01|3.00|2.25|a
> 2|-1|2024-02-29|2.25|1.5|a
> 2|-1|2024-03-01|4.50|1.5|ba
> 6|-1|2000-01-01|3.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|-1.00|NaN|B
> 7|-3|2024-02-29|2.25|1.5|a
> 7|-3|2024-03-01|4.50|1.5|ba
SELECT (a1.int_2 - 3::int4) AS c1 FROM t3 a1;
> [c1 int4]
> -1
> -1
> -1
> -2
> -2
> -2
> -4
> -4
> -4
> -4
> -4
> -4
> -6
> -6
> 0
> 0
> 0
SELECT * FROM (WITH a1 AS (WITH RECURSIVE a2(c1, c2) AS (SELECT c1::int8, 0 FROM (SELECT (count(DISTINCT a3.text_1)) AS c1 FROM (t3 a3 JOIN LATERAL (SELECT a5.c2 AS c1 FROM (SELECT (min('a'::char(3)::char(3)) FILTER (WHERE ((9 <= a6.int_4) AND (a6.int_3 <> 1))))::char(3) AS c1, (a6.int_1 / NULLIF(a6.int_1, 0)) AS c2, (min(abs(0::float4))) AS c3 FROM t2 a6 WHERE a6.int_1 > a3.int_2 GROUP BY a6.int_1) a5 WHERE a3.int_1 = a5.c3 ORDER BY 1 NULLS FIRST LIMIT ALL) a4 ON a4.c1 = a3.int_2) GROUP BY a3.text_1 HAVING (count(DISTINCT concat(a3.text_1, a3.int_2)) FILTER (WHERE ('b'::char(3) LIKE '_ %'))) = 5) s UNION SELECT r.int_2::int8, c2 + 1 FROM a2 JOIN t2 r ON c1 + 1 = r.int_2 WHERE c2 < 2) SELECT (('2000-01-02'::date + (-1)::int4) + a7.c1::int4) AS c1, abs('NaN'::float8) AS c2, NULL::float4 AS c3 FROM a2 a7 WHERE (a7.c2 = 1)) SELECT (a8.int_3::int8 * true::int4 % 7) AS c1 FROM t2 a8 WHERE a8.int_2 IN (5, 1, (-3), (-3)) AND (a8.int_3 > 0 AND a8.int_3 = 3)) q ORDER BY 1;
> [c1 int8]
UPDATE t3 t SET int_2 = length(t.text_1) % 10, int_1 = 9 WHERE t.text_1 = 'a' AND (t.float_1 = 1::float8) AND (t.numeric_1 = ALL(ARRAY[3.0, 1.0]));
> UPDATE 0
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2000-01-02|0.00|1|B
> -1|1|2024-02-29|3.00|1.5|a
> -1|1|2024-03-01|1.50|1|a
> 0|3|1999-12-31|1.00|3|ab
> 0|3|2024-03-01|-1.00|1|B
> 1|2|1999-12-31|1.00|3|ab
> 1|2|2024-02-29|3.00|1.5|a
> 1|2|2024-03-01|1.50|1|a
> 1|3|2024-03-01|-1.00|1|B
> 2|-1|2000-01-01|3.00|2.25|a
> 2|-1|2024-02-29|2.25|1.5|a
> 2|-1|2024-03-01|4.50|1.5|ba
> 6|-1|2000-01-01|3.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|-1.00|NaN|B
> 7|-3|2024-02-29|2.25|1.5|a
> 7|-3|2024-03-01|4.50|1.5|ba
UPDATE t3 t SET text_1 = '', int_1 = (-3) FROM t1 a1 WHERE t.int_1 = a1.int_3 AND ((t.date_1, a1.int_3) NOT IN ((SELECT (max(a2.date_1) FILTER (WHERE (a2.text_1 NOT ILIKE '_b%'))) AS c1, (a2.int_2 % 2) AS c2 FROM t3 a2 WHERE (a2.int_1 = NULL) GROUP BY (a2.int_2 % 2) HAVING (count(*) FILTER (WHERE (a2.float_1 > 0 AND a2.float_1 <= 2.25))) = 7) INTERSECT ALL (SELECT DISTINCT ON (1) t.date_1 AS c1, (a3.int_2 % 3) AS c2 FROM t2 a3 ORDER BY 1, 2 NULLS FIRST LIMIT 1)));
> UPDATE 0
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
> 3|-3|   |0|5
> 5|-5|B  |3|4
(SELECT (count((a1.int_3 / NULLIF(a1.int_2, 0)))) AS c1, (count(DISTINCT CASE WHEN (a1.char_1 = 'B') THEN 'a'::varchar(4) WHEN (a1.int_3 < 0.0) THEN 'B'::text END)) AS c2 FROM t1 a1 WHERE ((a1.int_1 IS NULL) OR (NOT (a1.int_3 <> 2)))) UNION (SELECT DISTINCT (count(DISTINCT LEAST(3::int4, a2.int_3, a2.int_2)) FILTER (WHERE (a2.int_1 NOT IN (a2.int_2, a2.int_1)))) AS c1, 1.5::int4 AS c2 FROM t1 a2 WHERE (a2.int_1 <= a2.int_2) GROUP BY a2.int_3);
> [c1 int8, c2 int8]
> 0|0
SELECT * FROM (SELECT (ARRAY[5::int4, a1.int_2::int4] || '{1}'::int4[]) AS c1 FROM t1 a1 WHERE (a1.int_3 <= 2::int2) ORDER BY 1 LIMIT 3 OFFSET 1) q ORDER BY 1;
> [c1 _int4]
SELECT a1.c2 AS c1 FROM (SELECT (- a2.c2) AS c1, 0 AS c2, length('b'::text) AS c3 FROM LATERAL (SELECT 6 AS c1, 1 AS c2 WHERE (2::int2 <> NULL)) a2 WHERE (length('ba'::varchar(4)) <= 1::int8)) a1 WHERE (((a1.c3 IS DISTINCT FROM a1.c3) OR (a1.c2 IS DISTINCT FROM a1.c2)) IS NOT TRUE);
> [c1 int4]
SELECT a1.float_1 AS c1, (1::numeric - (-0.5))::numeric(14,2) AS c2 FROM t1 a1;
> [c1 float4, c2 numeric]
> 0|1.50
> 3|1.50
SELECT int_1, float_1, int_3 FROM t1 a WHERE (a.int_3 > 0 AND a.int_3 = (-1)) ORDER BY a.int_1, a.float_1, a.int_3 OFFSET 2;
> [int_1 int4, float_1 float4, int_3 int4]
INSERT INTO t2 AS t (int_4) VALUES (NULL), (NULL), (NULL) ON CONFLICT (int_2, int_3) DO UPDATE SET int_1 = LEAST(excluded.int_4, length(''::text), t.int_4) % 10 WHERE (2::int4 IS NOT NULL) RETURNING t.*, t.int_1;
> ERROR 23502
SELECT * FROM t2;
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
> -1|-3|7|2
> 0|9|2|3
> 1|-1|2|-3
> 1|2|1|NULL
> 2|1|-1|7
> 2|3|0|3
> 3|-1|6|7
> 3|3|1|-1
> 4|9|6|1
> 5|6|9|7
> 7|5|0|5
> 7|6|2|1
INSERT INTO t1 AS t (int_1, int_3) SELECT 1::int8 % 10, (- 9::int2) % 10 FROM (SELECT concat(GREATEST(NULL::text, '1'::varchar(4)), LEAST(a2.c3, a2.c3, a2.c3)) AS c1 FROM ((WITH a3 AS (SELECT ((-0.5) * 1.5)::numeric(14,2) AS c1 FROM (SELECT a5.int_2 AS c1, CASE WHEN ((a5.int_1, a5.int_2) > (a5.int_1, a5.int_2)) THEN CASE a5.int_2 WHEN 1 THEN a5.int_2 WHEN a5.int_1 THEN a5.int_2 ELSE a5.int_1 END WHEN (a5.int_2 IN (NULL::int8, 0, 2, 7, (-5000000000))) THEN (1::int4 / NULLIF(a5.int_1, 0)) END AS c2, (SELECT (min(a6.int_2)) FROM t2 a6 WHERE a5.numeric_1 = a6.int_2) AS c3 FROM t3 a5 WHERE (a5.int_2 > COALESCE(a5.int_2, NULL::int4)) ORDER BY 2, 3 DESC, 1) a4 ORDER BY 1 OFFSET 2) SELECT round(a7.numeric_1, 1)::numeric(14,2) AS c1, a7.int_2::numeric::numeric(14,2) AS c2, (-3)::int8 AS c3 FROM t3 a7 WHERE (a7.int_2 = cardinality('{NULL}'::int4[]))) EXCEPT ALL (SELECT (-1.0)::numeric(14,2) AS c1, CASE GREATEST(a8.int_2, a8.int_2) WHEN 1 THEN (2.00 - 2.00) WHEN a8.int_1 THEN 2.00 ELSE (-1.0) END::numeric(14,2) AS c2, a8.int_3 AS c3 FROM t1 a8 WHERE ((floor(0.0), a8.int_2) <= ((-1.0), a8.int_1)) ORDER BY 3, 1, 2 NULLS FIRST LIMIT ALL)) a2 WHERE (a2.c3 < a2.c3)) a1 WHERE ('B'::char(3)::char(3) LIKE '_ %') ORDER BY 1 DESC NULLS LAST, 2 LIMIT 2 ON CONFLICT (int_1, float_1) DO UPDATE SET float_1 = LEAST((excluded.float_1 + false::int4), 9);
> INSERT 0 0
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
> 3|-3|   |0|5
> 5|-5|B  |3|4
SELECT * FROM ((SELECT 3.0::int4 AS c1, a1.int_2 AS c2, CASE a1.int_2 WHEN 1 THEN 3 WHEN a1.int_2 THEN a1.int_2 ELSE a1.int_2 END AS c3 FROM (t3 a1 RIGHT JOIN t2 a2 ON (a1.float_1 > a1.float_1)) WHERE ((a2.int_1 > 4) IS NOT TRUE) GROUP BY a1.int_2) UNION (SELECT DISTINCT ON (1) a4.c1 AS c1, (- COALESCE(1, a4.c1)) AS c2, a3.int_1 AS c3 FROM t2 a3, generate_series(1, (-3)::int4 % 4) a4(c1) WHERE a3.int_2 = a4.c1 ORDER BY 1, 2, 3 DESC) ORDER BY 1, 2 DESC NULLS LAST, 3 LIMIT 4) q ORDER BY 1, 2, 3;
> [c1 int4, c2 int4, c3 int4]
> 3|NULL|NULL
SELECT (min(a1.char_1::char(3)))::char(3) AS c1, (a1.int_3::int8 * a1.int_3 % 7) AS c2, (sum(abs(a1.int_3)::int4)) AS c3 FROM t1 a1 GROUP BY a1.int_3;
> [c1 bpchar, c2 int8, c3 int8]
>    |4|5
> B  |2|4
SELECT sum(numeric_1) IS NULL, max(int_1) IS NULL FROM t3;
> [?column? bool, ?column? bool]
> f|f
SELECT * FROM (SELECT ((a3.numeric_1 + a6.c1) - (a3.numeric_1 - a3.numeric_1))::numeric(14,2) AS c1 FROM ((((SELECT DISTINCT ON (1) ('1999-12-31 23:59:59.5'::timestamp + '1 hour'::interval)::date AS c1, CASE ('{3,NULL}'::int4[])[a2.int_3] WHEN 1 THEN a2.int_2 WHEN CASE WHEN ((-3) IS NOT NULL) THEN a2.int_2 ELSE a2.int_2 END THEN a2.int_1 ELSE LEAST(a2.int_3, a2.int_3, a2.int_1) END AS c2 FROM t1 a2 ORDER BY 1, 2 NULLS FIRST LIMIT 2) a1 LEFT JOIN t3 a3 ON a3.int_1 = a1.c2) RIGHT JOIN (SELECT 6 AS c1, NULL::float4 AS c2 FROM t2 a5 WHERE (false AND (a5.int_4 > ANY(ARRAY[4, 5])))) a4 ON ((a3.int_2 IS NOT DISTINCT FROM 1) IS NOT TRUE)) LEFT JOIN LATERAL (VALUES (a3.int_1, a3.text_1), (6, a3.text_1), (2, NULL)) a6(c1, c2) ON a6.c1 = a1.c2 AND ((a3.int_2 = 4) OR (a3.float_1 = a3.int_1))) WHERE (a6.c2 NOT ILIKE '_b%')) q ORDER BY 1 DESC;
> [c1 numeric]
SELECT * FROM (SELECT DISTINCT dense_rank() OVER (PARTITION BY int_1 ORDER BY int_2 DESC, a1.int_4 + 0) AS c1, a2.float_1 AS c2, int_2 AS c3 FROM t2 a1 FULL JOIN t3 a2 USING (int_2, int_1) WHERE (a1.int_2 IS NOT NULL)) q ORDER BY 1, 2, 3;
> [c1 int8, c2 float8, c3 int8]
> 1|1|2
> 1|1.5|2
> 1|3|2
> 1|NULL|-3
> 1|NULL|3
> 1|NULL|6
> 1|NULL|9
> 2|NULL|-1
> 2|NULL|1
> 2|NULL|5
SELECT * FROM (SELECT rank() OVER (PARTITION BY a1.int_2 ORDER BY a1.float_1, a1.int_2 + 0) AS c1 FROM t1 a1) q ORDER BY 1 DESC NULLS LAST;
> [c1 int8]
> 1
> 1
SELECT * FROM (WITH RECURSIVE a1(c1, c2) AS (SELECT c1::int8, 0 FROM (SELECT first_value(a2.int_1) OVER (ORDER BY a2.numeric_1 DESC, a2.int_1 + 0) AS c1 FROM t3 a2) s UNION ALL SELECT r.int_1::int8, c2 + 1 FROM a1 JOIN t1 r ON c1 + 1 = r.int_1 WHERE c2 < 2) SELECT (sum((0::int4 + a3.int_3)::int4)) AS c1, (min(a3.char_1::text)) AS c2 FROM t1 a3 HAVING (count((a3.int_2::int8 * a3.int_2 % 7))) <> (-1)) q ORDER BY 1, 2 DESC;
> [c1 int8, c2 text]
> 9|
SELECT DISTINCT 5 AS c1, false::int4 AS c2, a2.int_1 AS c3 FROM ((t3 a1 RIGHT JOIN t1 a2 ON (a2.int_2 IS DISTINCT FROM a2.int_1)) FULL JOIN t1 a3 ON a3.char_1 = a2.char_1) WHERE ((EXISTS (SELECT (a1.text_1 || a1.text_1) AS c1 FROM (SELECT a2.int_1 AS c1, (a5.numeric_1 - floor(a1.numeric_1))::numeric(14,2) AS c2, a1.int_2 AS c3 FROM t3 a5 WHERE a5.int_2 = a1.int_1 AND ((a3.int_1 NOT IN (2, 0, 'NaN'::float8)) IS NOT TRUE)) a4 WHERE a4.c2 = a3.int_3)) AND (('1 day'::interval IS NOT DISTINCT FROM '-2 days'::interval) AND (1::float4 IS NULL)));
> [c1 int4, c2 int4, c3 int4]
DELETE FROM t1 t WHERE (NOT (true IS NOT TRUE));
> DELETE 2
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
SELECT int_1, int_2, char_1, float_1, int_3 FROM t1 a WHERE (a.int_3 = 9);
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
SELECT int_1, int_2, char_1, float_1, int_3 FROM t1 a WHERE (a.int_3 >= ANY(ARRAY[7, 1, 7]));
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
BEGIN;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
UPDATE t3 t SET int_1 = 7 WHERE t.text_1 = NULL AND (t.int_1 <> 'NaN'::float8);
> UPDATE 0
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
SELECT float_1, numeric_1, int_1, text_1, float_1, numeric_1, int_1 FROM t3 a WHERE ('ba' < a.text_1) ORDER BY a.float_1, a.numeric_1 DESC, a.int_1, a.text_1, a.float_1, a.numeric_1 NULLS FIRST, a.int_1;
> [float_1 float8, numeric_1 numeric, int_1 int8, text_1 varchar, float_1 float8, numeric_1 numeric, int_1 int8]
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t1 AS t (int_1, int_2, char_1, float_1, int_3) VALUES (6, 0, NULL, 1.5, NULL), (0, 2, NULL, 1.5, 2) ON CONFLICT (int_3) DO UPDATE SET int_3 = excluded.int_2 % 10 RETURNING t.*, t.int_2;
> ERROR 23502
SELECT * FROM t1;
> ERROR 25P02
SELECT int_2 FROM t2 a WHERE (a.int_2 = 1) ORDER BY a.int_2 OFFSET 2;
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t1 AS t (char_1, int_1, float_1, int_3) VALUES (NULL, DEFAULT, NULL, NULL), ('ab', 5, NULL, 2) ON CONFLICT (int_3) DO UPDATE SET int_1 = (t.int_3 + (-1.0)::int4) % 10 RETURNING t.*, (-3);
> ERROR 23502
SELECT * FROM t1;
> ERROR 25P02
SELECT * FROM (WITH a1 AS (SELECT ((a2.c1 - a2.c1) + 4) AS c1, 1.5::int4 AS c2, ''::char(3)::char(3) AS c3 FROM generate_series(1, 9 % 4) a2(c1) ORDER BY 1 NULLS FIRST, 2, 3 LIMIT 4) SELECT 'B'::varchar(4) AS c1, a3.float_1 AS c2, ('{NULL}'::int4[])[a3.int_2] AS c3 FROM t1 a3 CROSS JOIN a1 a4) q ORDER BY 1, 2, 3 DESC;
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
COMMIT;
> COMMIT
SELECT * FROM (WITH RECURSIVE a1(c1, c2) AS (SELECT c1::int8, 0 FROM (SELECT rank() OVER (PARTITION BY a2.float_1 ORDER BY a2.int_1, a2.int_2 + 0) AS c1 FROM t1 a2 WHERE (a2.int_3 = ANY(ARRAY[2]))) s UNION SELECT r.int_3::int8, c2 + 1 FROM a1 JOIN t1 r ON c1 + 1 = r.int_3 WHERE c2 < 2) SELECT 2.00::numeric(14,2) AS c1, 'abc'::varchar(4) AS c2, 4.5::numeric(6,1)::numeric(14,2) AS c3 FROM a1 a3, (a1 a4 JOIN LATERAL (SELECT DISTINCT ON (1) (count(DISTINCT a6.c1)) AS c1, (array_agg(a6.c2::int4 ORDER BY a6.c2::int4 DESC)) AS c2 FROM a1 a6 GROUP BY a6.c1 HAVING (count(DISTINCT (3 % 3))) > (a6.c1 / NULLIF(a6.c1, 0)) ORDER BY 1, 2 OFFSET 2) a5 ON a4.c2 <= a5.c1 AND (a5.c1 = a5.c1)) WHERE a4.c1 = a3.c1) q ORDER BY 1, 2 DESC, 3;
> [c1 numeric, c2 varchar, c3 numeric]
SELECT * FROM (WITH a1 AS (SELECT DISTINCT (count(DISTINCT LEAST('é'::text, 'é'::varchar(4), 'é'::text))) AS c1, ('{1}'::int4[])[a3.c1] AS c2, (count(a2.int_1)) AS c3 FROM (t1 a2 LEFT JOIN LATERAL (SELECT (max(2)) AS c1 FROM (SELECT (('2024-02-29'::date + a2.int_3::int4) + a2.int_2::int4) AS c1, floor(a5.numeric_1)::numeric(14,2) AS c2 FROM t3 a5 WHERE a5.int_1 >= a2.int_1 + 1) a4 WHERE (ARRAY[0::int4, a2.int_3::int4] @> ARRAY[1::int4::int4, a2.int_1::int4]) GROUP BY a4.c2, a4.c1 HAVING (count(a4.c2::int4)) > abs(5) ORDER BY 1 NULLS FIRST LIMIT 1) a3 ON (a2.int_3 IN ((-3)))) GROUP BY a3.c1, a2.int_3) SELECT '2000-01-02'::date AS c1, a6.c2 AS c2 FROM a1 a6 WHERE (('{}'::int4[])[a6.c2] = COALESCE(a6.c1, a6.c3))) q ORDER BY 1 DESC, 2 DESC NULLS LAST;
> [c1 date, c2 int4]
UPDATE t2 t SET int_1 = t.int_4 % 10, int_2 = 6 WHERE (((t.int_4 IS NOT DISTINCT FROM 1) AND ('abc'::char(3) >= 'abc')) OR (t.int_1 NOT IN (t.int_2, t.int_4)));
> ERROR 23505
SELECT * FROM t2;
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
> -1|-3|7|2
> 0|9|2|3
> 1|-1|2|-3
> 1|2|1|NULL
> 2|1|-1|7
> 2|3|0|3
> 3|-1|6|7
> 3|3|1|-1
> 4|9|6|1
> 5|6|9|7
> 7|5|0|5
> 7|6|2|1
INSERT INTO t3 AS t (int_1, int_2, date_1, numeric_1, float_1, text_1) SELECT NULL::int4 % 10, a1.c2 % 10, '2000-01-02'::date, 2.25::numeric(6,1) % 10, LEAST((GREATEST(NULL::float4, (-0.5)::float8) * 2 + 0), 9), left(COALESCE('é'::varchar(4)::varchar(2), substr(NULL::text, 2)), 4) FROM LATERAL (SELECT 3 AS c1, 1 AS c2 WHERE ('0'::interval < '1 year 3 days'::interval)) a1 WHERE ((4, a1.c1) IN ((a1.c1, a1.c1), (2, a1.c1))) ORDER BY 1, 2, 3 DESC NULLS LAST, 4, 5 DESC NULLS LAST, 6 LIMIT 1 ON CONFLICT (text_1, float_1, numeric_1, int_1) DO UPDATE SET text_1 = left(concat('B'::char(3)::char(3), excluded.text_1), 4);
> INSERT 0 0
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2000-01-02|0.00|1|B
> -1|1|2024-02-29|3.00|1.5|a
> -1|1|2024-03-01|1.50|1|a
> 0|3|1999-12-31|1.00|3|ab
> 0|3|2024-03-01|-1.00|1|B
> 1|2|1999-12-31|1.00|3|ab
> 1|2|2024-02-29|3.00|1.5|a
> 1|2|2024-03-01|1.50|1|a
> 1|3|2024-03-01|-1.00|1|B
> 2|-1|2000-01-01|3.00|2.25|a
> 2|-1|2024-02-29|2.25|1.5|a
> 2|-1|2024-03-01|4.50|1.5|ba
> 6|-1|2000-01-01|3.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|-1.00|NaN|B
> 7|-3|2024-02-29|2.25|1.5|a
> 7|-3|2024-03-01|4.50|1.5|ba
UPDATE t1 t SET int_1 = 1, int_2 = GREATEST(t.int_1, (-1.0)::numeric(12,2)::int4) % 10 WHERE (t.char_1 IN (t.char_1::char(3), t.char_1)) AND (GREATEST(t.char_1, t.char_1)::char(3) > t.char_1);
> UPDATE 0
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2000-01-02|0.00|1|B
> -1|1|2024-02-29|3.00|1.5|a
> -1|1|2024-03-01|1.50|1|a
> 0|3|1999-12-31|1.00|3|ab
> 0|3|2024-03-01|-1.00|1|B
> 1|2|1999-12-31|1.00|3|ab
> 1|2|2024-02-29|3.00|1.5|a
> 1|2|2024-03-01|1.50|1|a
> 1|3|2024-03-01|-1.00|1|B
> 2|-1|2000-01-01|3.00|2.25|a
> 2|-1|2024-02-29|2.25|1.5|a
> 2|-1|2024-03-01|4.50|1.5|ba
> 6|-1|2000-01-01|3.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|-1.00|NaN|B
> 7|-3|2024-02-29|2.25|1.5|a
> 7|-3|2024-03-01|4.50|1.5|ba
SELECT * FROM (SELECT DISTINCT (abs(a1.int_3) % 3) AS c1, 7 AS c2 FROM (t2 a1 LEFT JOIN t1 a2 ON a2.int_1 <= a1.int_2 AND (a2.int_3 > 0 AND a2.int_3 >= 2)) ORDER BY 2 DESC NULLS LAST, 1 DESC LIMIT 5) q ORDER BY 1, 2;
> [c1 int4, c2 int4]
> 0|7
> 1|7
> 2|7
BEGIN ISOLATION LEVEL SERIALIZABLE;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
UPDATE t3 t SET numeric_1 = 0.0 WHERE (t.int_2 NOT IN (SELECT (max(((-3) / NULLIF(a1.int_2, 0)))) AS c1 FROM t1 a1 GROUP BY a1.int_1 HAVING (count(DISTINCT a1.int_2)) > ('{1}'::int4[])[a1.int_1]));
> UPDATE 17
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2000-01-02|0.00|1|B
> -1|1|2024-02-29|0.00|1.5|a
> -1|1|2024-03-01|0.00|1|a
> 0|3|1999-12-31|0.00|3|ab
> 0|3|2024-03-01|0.00|1|B
> 1|2|1999-12-31|0.00|3|ab
> 1|2|2024-02-29|0.00|1.5|a
> 1|2|2024-03-01|0.00|1|a
> 1|3|2024-03-01|0.00|1|B
> 2|-1|2000-01-01|0.00|2.25|a
> 2|-1|2024-02-29|0.00|1.5|a
> 2|-1|2024-03-01|0.00|1.5|ba
> 6|-1|2000-01-01|0.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|0.00|NaN|B
> 7|-3|2024-02-29|0.00|1.5|a
> 7|-3|2024-03-01|0.00|1.5|ba
SELECT (SELECT (count(*)) FROM t3 a2 WHERE a2.int_1 = a1.int_1 AND (a1.float_1 >= a1.float_1)) AS c1 FROM t3 a1 WHERE (a1.numeric_1 NOT IN (2.25, 0.0, 2.25, 2.25));
> [c1 int8]
RELEASE s;
> RELEASE
SAVEPOINT s;
> SAVEPOINT
UPDATE t1 t SET int_1 = 3, char_1 = t.char_1 FROM t3 a1 WHERE t.int_2 = a1.int_1 RETURNING t.*, (- ('{3,NULL}'::int4[])[6]);
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4, ?column? int4]
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
SELECT 4 AS c1, abs((- a1.int_1)) AS c2, ((- a1.int_1) % 3) AS c3 FROM t1 a1;
> [c1 int4, c2 int4, c3 int4]
RELEASE s;
> RELEASE
SAVEPOINT s;
> SAVEPOINT
INSERT INTO t3 AS t (int_1, int_2, date_1, numeric_1, float_1, text_1) VALUES (1, 7, '1999-12-31', 2.00, (-0.5), NULL), (DEFAULT, (-3), DEFAULT, 2.25, 2.25, 'a'), (0, 6, '2024-02-29', 0.0, 0, 'abc') RETURNING t.*, ((-1) / NULLIF(t.int_2, 0));
> ERROR 23502
SELECT * FROM t3;
> ERROR 25P02
SELECT * FROM (SELECT (max(CASE a2.int_4 WHEN 1 THEN a3.c1 WHEN 0 THEN a1.int_3 ELSE 1 END)) AS c1, abs(a1.float_1) AS c2, (min('\x0001'::bytea::text))::bytea AS c3 FROM (t1 a1 RIGHT JOIN t2 a2 ON ((a2.int_4, a2.int_1) IN ((a2.int_4, a1.int_3), (a1.int_2, a2.int_2)))), (LATERAL (SELECT a2.int_1 AS c1, (upper('abc'::varchar(4)) || (a4.int_2 % 3)) AS c2 FROM t1 a4 WHERE a1.float_1 > a4.int_3) a3 JOIN LATERAL (SELECT CASE WHEN (NOT (a6.int_4 <> ALL(ARRAY[(-0.5)::float8, 1::float4, 1.5::float4]))) THEN a6.int_2 ELSE a6.int_4 END AS c1 FROM t2 a6 WHERE (a6.int_2 < ALL(ARRAY[(-0.5)::float4, (-0.5)::float8, (-0.5)::float4])) AND a6.int_3 < a1.float_1 AND (length(a3.c2) IS NOT DISTINCT FROM a1.int_2)) a5 ON a3.c1 >= a5.c1 AND (a3.c1 > NULL::int8)) WHERE a3.c1 = a2.int_1 GROUP BY a1.float_1 HAVING (count(*)) = (3 % 3) ORDER BY 2 DESC NULLS LAST, 3 DESC NULLS LAST, 1 DESC NULLS LAST LIMIT 2) q ORDER BY 1, 2, 3 DESC;
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
COMMIT;
> COMMIT
BEGIN;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
UPDATE t3 t SET int_1 = 2 FROM ((t3 a1 LEFT JOIN t2 a2 ON a1.int_2 = a2.int_2) LEFT JOIN generate_series(1, a2.int_2 % 4) a3(c1) ON true) WHERE t.int_2 = a1.int_1;
> ERROR 23505
SELECT * FROM t3;
> ERROR 25P02
SELECT int_2 FROM t2 a WHERE a.int_2 IN ((-1), 6, 5) AND (a.int_3 NOT IN ((-1), 7, 1, 2::float4, 5)) ORDER BY a.int_2 LIMIT 3 OFFSET 1;
> ERROR 25P02
RELEASE s;
> ERROR 25P02
SAVEPOINT s;
> ERROR 25P02
UPDATE t2 t SET int_2 = 3, int_3 = 6 WHERE (t.int_2 > 0 AND t.int_2 <= 2);
> ERROR 25P02
SELECT * FROM t2;
> ERROR 25P02
SELECT int_3, int_2, int_3 FROM t2 a WHERE a.int_2 = 1 AND (3 = a.int_3) ORDER BY a.int_3, a.int_2, a.int_3 LIMIT 9;
> ERROR 25P02
RELEASE s;
> ERROR 25P02
SAVEPOINT s;
> ERROR 25P02
INSERT INTO t1 AS t (int_1, int_2, char_1, float_1, int_3) VALUES (NULL, 4, 'B', 1.5, DEFAULT) ON CONFLICT (int_1, float_1) DO UPDATE SET int_3 = excluded.int_3 % 10 RETURNING t.*, (t.int_3 BETWEEN 0 AND (-1))::int4;
> ERROR 25P02
SELECT * FROM t1;
> ERROR 25P02
SELECT int_1, int_2, char_1, float_1, int_3 FROM t1 a WHERE (a.int_3 <> 1);
> ERROR 25P02
RELEASE s;
> ERROR 25P02
COMMIT;
> ROLLBACK
BEGIN ISOLATION LEVEL SERIALIZABLE;
> BEGIN
SAVEPOINT s;
> SAVEPOINT
DELETE FROM t2 t WHERE (t.int_3 < 4) RETURNING t.*, abs(t.int_4);
> ERROR 23503
SELECT * FROM t2;
> ERROR 25P02
SELECT int_1, int_2, date_1, numeric_1, float_1, text_1 FROM t3 a WHERE (a.text_1 > '' AND a.text_1 <= NULL);
> ERROR 25P02
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
DELETE FROM t3 t USING t3 a1 WHERE a1.int_2 = t.float_1 RETURNING t.*, t.int_2;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar, int_2 int4]
> -1|1|2000-01-02|0.00|1|B|1
> -1|1|2024-03-01|0.00|1|a |1
> 0|3|1999-12-31|0.00|3|ab|3
> 0|3|2024-03-01|0.00|1|B|3
> 1|2|1999-12-31|0.00|3|ab|2
> 1|2|2024-03-01|0.00|1|a |2
> 1|3|2024-03-01|0.00|1|B|3
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2024-02-29|0.00|1.5|a
> 1|2|2024-02-29|0.00|1.5|a
> 2|-1|2000-01-01|0.00|2.25|a
> 2|-1|2024-02-29|0.00|1.5|a
> 2|-1|2024-03-01|0.00|1.5|ba
> 6|-1|2000-01-01|0.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|0.00|NaN|B
> 7|-3|2024-02-29|0.00|1.5|a
> 7|-3|2024-03-01|0.00|1.5|ba
SELECT cardinality('{3,NULL}'::int4[]) AS c1, a1.numeric_1::int4 AS c2, 3 AS c3 FROM t3 a1;
> [c1 int4, c2 int4, c3 int4]
> 2|0|3
> 2|0|3
> 2|0|3
> 2|0|3
> 2|0|3
> 2|0|3
> 2|0|3
> 2|0|3
> 2|0|3
> 2|0|3
ROLLBACK TO s;
> ROLLBACK
SAVEPOINT s;
> SAVEPOINT
DELETE FROM t2 t USING (SELECT DISTINCT count(*) OVER (PARTITION BY a2.int_4 ORDER BY a2.int_4 DESC, a2.int_1 + 0) AS c1, a2.int_1 AS c2 FROM t2 a2 WHERE ((a2.int_3 / NULLIF((-3), 0)) >= a2.int_3)) a1 WHERE t.int_2 IN (6) AND (1.04 <> t.int_3) AND t.int_1 = a1.c2;
> DELETE 1
SELECT * FROM t2;
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
> -1|-3|7|2
> 0|9|2|3
> 1|-1|2|-3
> 1|2|1|NULL
> 2|1|-1|7
> 2|3|0|3
> 3|-1|6|7
> 3|3|1|-1
> 4|9|6|1
> 5|6|9|7
> 7|5|0|5
SELECT * FROM ((SELECT a1.int_2 AS c1, 1.5::float4 AS c2, (2.25::float4 * 2 + 0) AS c3 FROM t2 a1 WHERE (('1'::jsonb ? 'a') AND (4 > 3::float4)) ORDER BY 1, 2 NULLS FIRST, 3 NULLS FIRST) EXCEPT (SELECT (sum(a2.c1::int4) FILTER (WHERE (a2.c1 = 2.249))) AS c1, (max(NULLIF(a2.c1, 3::float4))) AS c2, (sum((0::float8 * 2 + 0))) AS c3 FROM (SELECT cardinality('{NULL}'::int4[]) AS c1 FROM t3 a3) a2 GROUP BY a2.c1)) q ORDER BY 1, 2 DESC, 3;
> [c1 int8, c2 float8, c3 float8]
RELEASE s;
> RELEASE
COMMIT;
> COMMIT
INSERT INTO t3 AS t (text_1, int_2, int_1, float_1, numeric_1) VALUES (NULL, (-3), 3, 1, 2.00), ('abc', 2, 1, 'NaN', 0.0), ('ba', 7, 9, 3, 1.0) ON CONFLICT DO NOTHING;
> ERROR 23502
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2000-01-02|0.00|1|B
> -1|1|2024-02-29|0.00|1.5|a
> -1|1|2024-03-01|0.00|1|a
> 0|3|1999-12-31|0.00|3|ab
> 0|3|2024-03-01|0.00|1|B
> 1|2|1999-12-31|0.00|3|ab
> 1|2|2024-02-29|0.00|1.5|a
> 1|2|2024-03-01|0.00|1|a
> 1|3|2024-03-01|0.00|1|B
> 2|-1|2000-01-01|0.00|2.25|a
> 2|-1|2024-02-29|0.00|1.5|a
> 2|-1|2024-03-01|0.00|1.5|ba
> 6|-1|2000-01-01|0.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|0.00|NaN|B
> 7|-3|2024-02-29|0.00|1.5|a
> 7|-3|2024-03-01|0.00|1.5|ba
SELECT * FROM (SELECT a1.c2 AS c1, LEAST('b'::text, 'b'::char(3)::text, CASE WHEN (7 >= a1.c1) THEN ''::varchar(4) WHEN (a1.c1 <= a1.c1) THEN 'B'::text END) AS c2 FROM (SELECT DISTINCT ON (1) (a2.int_1 + a3.int_1) AS c1, a3.float_1 AS c2, a2.int_1 AS c3 FROM t2 a2, t3 a3, LATERAL (SELECT cardinality('{NULL}'::int4[]) AS c1, (a3.numeric_1 * 1.5)::numeric(14,2) AS c2 FROM t1 a5 WHERE a5.int_2 <= a3.int_2 ORDER BY 2 NULLS FIRST, 1 LIMIT 3 OFFSET 1) a4 WHERE a2.int_2 = a3.int_2 AND a3.numeric_1 = a4.c2 ORDER BY 1 NULLS FIRST, 2, 3 DESC LIMIT 5) a1) q ORDER BY 1 NULLS FIRST, 2;
> [c1 float8, c2 text]
SELECT int_3 FROM t2 a WHERE (a.int_2 > 0 AND a.int_2 >= (-3)) AND (a.int_3 > 3) ORDER BY a.int_3 LIMIT 5;
> [int_3 int4]
> 6
> 9
SELECT * FROM (SELECT DISTINCT ON (1) (max(CASE a1.int_2 WHEN 1 THEN a1.int_2 WHEN a1.int_2 THEN a1.int_2 ELSE a1.int_2 END)) AS c1 FROM t3 a1 WHERE (a1.date_1 < ANY(ARRAY['2000-01-01'::date, '2024-02-29'::date, '1999-12-31'::date])) HAVING (min(a1.int_1)) <= 1 ORDER BY 1 LIMIT 3 OFFSET 1) q ORDER BY 1;
> [c1 int4]
SELECT * FROM (((SELECT sum(a1.c1::int4) OVER (ORDER BY a1.c2, a1.c1 + 0) AS c1, a1.c1 AS c2 FROM (SELECT (count(DISTINCT 'ba'::varchar(4))) AS c1, (max(LEAST('2000-01-02'::date, '2000-01-01'::date, '2000-01-01'::date))) AS c2 FROM t2 a2 GROUP BY a2.int_2, a2.int_3 HAVING (min(a2.int_1)) >= (SELECT (min(a3.numeric_1::int4) FILTER (WHERE (a3.numeric_1 >= NULL::numeric(12,2)))) AS c1 FROM t3 a3 WHERE a2.int_3 <> a3.float_1 GROUP BY a3.numeric_1 HAVING (count(a3.int_1)) <= abs(4) ORDER BY 1 LIMIT 1)) a1 WHERE (a1.c2 IN ('1999-12-31', '2000-01-01'::date, '1999-12-31'::date))) INTERSECT ALL (SELECT DISTINCT ON (1) GREATEST(false::int4, abs(a4.int_4)) AS c1, a4.int_1 AS c2 FROM t2 a4 WHERE (a4.int_1 <> 1.04) ORDER BY 1, 2 LIMIT 3 OFFSET 1)) EXCEPT ALL (SELECT (count(DISTINCT COALESCE('a '::varchar(4), 'ab'::varchar(4)))) AS c1, (count(*)) AS c2 FROM t1 a5 HAVING (count(DISTINCT a5.int_1)) >= 2)) q ORDER BY 1, 2;
> [c1 int8, c2 int8]
INSERT INTO t2 AS t (int_1, int_2, int_3, int_4) VALUES (3, 3, 6, 6), (7, 6, 2, 6) ON CONFLICT (int_2, int_3) DO UPDATE SET int_3 = excluded.int_1 % 10 WHERE ((t.int_3 <> NULL) AND (excluded.int_1 IS NOT NULL));
> INSERT 0 2
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
SELECT int_1, int_2, date_1, numeric_1, float_1, text_1 FROM t3 a WHERE ('b'::varchar(4) <= a.text_1);
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> 2|-1|2024-03-01|0.00|1.5|ba
> 7|-3|2024-03-01|0.00|1.5|ba
INSERT INTO t3 AS t (int_1, int_2, date_1, numeric_1, float_1, text_1) VALUES (2, 0, '2000-01-01', 4.5, (-0.5), 'ab'), (1, 5, '2000-01-01', 3.0, 3, 'a') ON CONFLICT (text_1, int_1) DO UPDATE SET int_2 = cardinality(('{2,1,2}'::int4[] || '{1}'::int4[])) % 10 RETURNING t.*, length((t.text_1 || 'é'::varchar(4)));
> ERROR 23503
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2000-01-02|0.00|1|B
> -1|1|2024-02-29|0.00|1.5|a
> -1|1|2024-03-01|0.00|1|a
> 0|3|1999-12-31|0.00|3|ab
> 0|3|2024-03-01|0.00|1|B
> 1|2|1999-12-31|0.00|3|ab
> 1|2|2024-02-29|0.00|1.5|a
> 1|2|2024-03-01|0.00|1|a
> 1|3|2024-03-01|0.00|1|B
> 2|-1|2000-01-01|0.00|2.25|a
> 2|-1|2024-02-29|0.00|1.5|a
> 2|-1|2024-03-01|0.00|1.5|ba
> 6|-1|2000-01-01|0.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|0.00|NaN|B
> 7|-3|2024-02-29|0.00|1.5|a
> 7|-3|2024-03-01|0.00|1.5|ba
SELECT int_1, int_2, int_3, int_4 FROM t2 a WHERE (a.int_2 IN (3, 6));
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
> 2|3|0|3
> 3|3|1|-1
> 3|3|6|6
> 5|6|9|7
> 7|6|2|6
SELECT * FROM (SELECT DISTINCT ON (1) sum(a1.int_2::int4) OVER (ORDER BY a1.date_1 DESC, a1.int_2 + 0) AS c1 FROM t3 a1 WHERE ('{1,2}'::int4[] && ('{1}'::int4[] || '{1}'::int4[])) ORDER BY 1) q ORDER BY 1 NULLS FIRST;
> [c1 int8]
> -4
> -3
> -1
> 0
> 1
> 2
> 3
> 5
> 6
UPDATE t2 t SET int_3 = 5 WHERE (t.int_2 BETWEEN 0 AND NULL::numeric(12,2)) RETURNING t.*, 2::int2;
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4, int2 int2]
SELECT * FROM t2;
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
> -1|-3|7|2
> 0|9|2|3
> 1|-1|2|-3
> 1|2|1|NULL
> 2|1|-1|7
> 2|3|0|3
> 3|-1|6|7
> 3|3|1|-1
> 3|3|6|6
> 4|9|6|1
> 5|6|9|7
> 7|5|0|5
> 7|6|2|6
SELECT (a1.numeric_1 - a1.numeric_1)::numeric(14,2) AS c1, a1.float_1 AS c2 FROM t3 a1;
> [c1 numeric, c2 float8]
> 0.00|-0.5
> 0.00|1
> 0.00|1
> 0.00|1
> 0.00|1
> 0.00|1
> 0.00|1.5
> 0.00|1.5
> 0.00|1.5
> 0.00|1.5
> 0.00|1.5
> 0.00|1.5
> 0.00|2.25
> 0.00|2.25
> 0.00|3
> 0.00|3
> 0.00|NaN
UPDATE t2 t SET int_1 = (SELECT (sum((9 % 3)::int4)) FROM (unnest('{NULL}'::int4[]) WITH ORDINALITY a1(c1, c2) LEFT JOIN (t1 a2 LEFT JOIN (LATERAL (VALUES (t.int_4, 'ba'::text), (3, 'abc'::text), (2, NULL)) a3(c1, c2) JOIN t1 a4 ON a3.c1 = a4.int_2 AND (a3.c1 NOT IN (2, a4.int_1))) ON a3.c1 > a2.int_1 AND (a4.int_1 <> t.int_2)) ON a2.int_3 = a1.c2) WHERE a4.int_2 >= t.int_1) % 10 WHERE ((t.int_3 IN (0, '2', 0)) OR (t.int_3 = 40000));
> UPDATE 5
SELECT * FROM t2;
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
> -1|-3|7|2
> 1|2|1|NULL
> 2|1|-1|7
> 3|-1|6|7
> 3|3|1|-1
> 3|3|6|6
> 4|9|6|1
> 5|6|9|7
> NULL|-1|2|-3
> NULL|3|0|3
> NULL|5|0|5
> NULL|6|2|6
> NULL|9|2|3
SELECT * FROM (SELECT NULLIF(a5.int_4, (a1.float_1 + a1.int_2)) AS c1, false AS c2 FROM ((t3 a1 JOIN LATERAL (SELECT count(*) OVER (ORDER BY a3.c1, a3.c1 + 0) AS c1 FROM (SELECT a4.int_3 AS c1 FROM t2 a4 WHERE a4.int_4 = a1.int_2 AND (a1.int_1 < a4.int_1) ORDER BY 1) a3) a2 ON true) FULL JOIN t2 a5 ON a1.int_2 = a5.int_3)) q ORDER BY 1, 2;
> [c1 float8, c2 bool]
> -3|f
> -1|f
> -1|f
> -1|f
> 1|f
> 2|f
> 3|f
> 3|f
> 5|f
> 6|f
> 6|f
> 7|f
> 7|f
> 7|f
> 7|f
> 7|f
> NULL|f
> NULL|f
> NULL|f
INSERT INTO t1 AS t (int_1, int_2, char_1, float_1, int_3) VALUES (6, 0, 'b', NULL, 4), (1, 6, 'a', NULL, (-1)) RETURNING t.*, (ARRAY[t.int_1::int4, t.int_1::int4])[t.int_1];
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4, array int4]
> 1|6|a  |NULL|-1|1
> 6|0|b  |NULL|4|NULL
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
> 1|6|a  |NULL|-1
> 6|0|b  |NULL|4
SELECT * FROM t1;
> [int_1 int4, int_2 int8, char_1 bpchar, float_1 float4, int_3 int4]
> 1|6|a  |NULL|-1
> 6|0|b  |NULL|4
SELECT * FROM t2;
> [int_1 int4, int_2 int8, int_3 int4, int_4 int4]
> -1|-3|7|2
> 1|2|1|NULL
> 2|1|-1|7
> 3|-1|6|7
> 3|3|1|-1
> 3|3|6|6
> 4|9|6|1
> 5|6|9|7
> NULL|-1|2|-3
> NULL|3|0|3
> NULL|5|0|5
> NULL|6|2|6
> NULL|9|2|3
SELECT * FROM t3;
> [int_1 int8, int_2 int4, date_1 date, numeric_1 numeric, float_1 float8, text_1 varchar]
> -1|1|2000-01-02|0.00|1|B
> -1|1|2024-02-29|0.00|1.5|a
> -1|1|2024-03-01|0.00|1|a
> 0|3|1999-12-31|0.00|3|ab
> 0|3|2024-03-01|0.00|1|B
> 1|2|1999-12-31|0.00|3|ab
> 1|2|2024-02-29|0.00|1.5|a
> 1|2|2024-03-01|0.00|1|a
> 1|3|2024-03-01|0.00|1|B
> 2|-1|2000-01-01|0.00|2.25|a
> 2|-1|2024-02-29|0.00|1.5|a
> 2|-1|2024-03-01|0.00|1.5|ba
> 6|-1|2000-01-01|0.00|2.25|a
> 6|-1|2000-01-02|0.00|-0.5|a
> 6|-1|2024-02-29|0.00|NaN|B
> 7|-3|2024-02-29|0.00|1.5|a
> 7|-3|2024-03-01|0.00|1.5|ba
