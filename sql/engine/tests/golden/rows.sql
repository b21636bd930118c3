-- Rows as values.

CREATE TABLE t (id int PRIMARY KEY, s text, c char(3));
> CREATE TABLE
INSERT INTO t VALUES (1, 'a b', 'x'), (2, NULL, NULL), (3, '', 'yyy');
> INSERT 0 3
CREATE TABLE u (id int, j json);
> CREATE TABLE
INSERT INTO u VALUES (1, '{"a": 1}'), (NULL, NULL);
> INSERT 0 2

-- Constructors and text.
SELECT ROW(1, 'a', NULL, '', 'x"y\z', '(', true, 1.50), (1, 2), ROW(), ROW(NULL), pg_typeof(ROW(1));
> [row record, row record, row record, row record, pg_typeof regtype]
> (1,a,,"","x""y\\z","(",t,1.50)|(1,2)|()|()|record
SELECT ROW(ROW(1, 'a b'), ARRAY['c d', NULL], '\x01'::bytea, date '2020-01-02'), ARRAY[ROW(1, 'a b'), NULL], ROW(1, 2)::text, 'r' || ROW(1);
> [row record, array _record, row text, ?column? text]
> ("(1,""a b"")","{""c d"",NULL}","\\x01",2020-01-02)|{"(1,\"a b\")",NULL}|(1,2)|r(1)
SELECT ROW(t.*, 0), t::text, t.*::text, concat(t) FROM t;
> [row record, t text, t text, concat text]
> (1,"a b","x  ",0)|(1,"a b","x  ")|(1,"a b","x  ")|(1,"a b","x  ")
> (2,,,0)|(2,,)|(2,,)|(2,,)
> (3,"",yyy,0)|(3,"",yyy)|(3,"",yyy)|(3,"",yyy)
SELECT q FROM (SELECT 1 AS a, 'x' AS b) q;
> [q record]
> (1,x)
SELECT g, e, to_json(g.*) FROM generate_series(1, 1) g (n), json_array_elements('[7]') e;
> [g int4, e json, to_json json]
> 1|7|1
SELECT '(1,2)'::record;
> ERROR 0A000
SELECT ROW(1)::int;
> ERROR 42846
CREATE TABLE bad (r record);
> ERROR 42P16
CREATE TABLE bad (r record[]);
> ERROR 42P16
CREATE TABLE bad AS SELECT ROW(1);
> ERROR 42P16
CREATE INDEX ON t ((ROW(id, s)));
> ERROR 42P16
CREATE INDEX ON t ((ROW(id, s)::text));
> ERROR 42P17

-- An outer join makes the whole row NULL, which differs from a row of NULLs.
SELECT n, t::text, to_json(t) FROM generate_series(3, 4) n LEFT JOIN t ON id = n;
> [n int4, t text, to_json json]
> 3|(3,"",yyy)|{"id":3,"s":"","c":"yyy"}
> 4|NULL|NULL
SELECT n, u::text FROM generate_series(0, 2) n LEFT JOIN u ON coalesce(id, 0) = n;
> [n int4, u text]
> 0|(,)
> 1|(1,"{""a"": 1}")
> 2|NULL
SELECT t::text, u::text FROM t FULL JOIN u USING (id);
> [t text, u text]
> (1,"a b","x  ")|(1,"{""a"": 1}")
> (2,,)|NULL
> (3,"",yyy)|NULL
> NULL|(,)
SELECT a, b FROM (VALUES (1), (NULL)) a (x) FULL JOIN (SELECT 2 AS x UNION ALL SELECT NULL) b ON a.x = b.x;
> [a record, b record]
> ()|NULL
> (1)|NULL
> NULL|()
> NULL|(2)
SELECT n, u::text, q FROM u LEFT JOIN (SELECT NULL::int AS x) q ON id = 1 RIGHT JOIN generate_series(0, 2) n ON coalesce(id, 0) = n;
> [n int4, u text, q record]
> 0|(,)|NULL
> 1|(1,"{""a"": 1}")|()
> 2|NULL|NULL
SELECT n, (SELECT q::text), (q).x FROM generate_series(1, 2) n LEFT JOIN LATERAL (SELECT n AS x WHERE n = 1) q ON true;
> [n int4, q text, x int4]
> 1|(1)|1
> 2|NULL|NULL
WITH w AS (SELECT id FROM u) SELECT t.id, count(w), count(w.*), json_agg(w) FROM t LEFT JOIN w ON w.id = t.id GROUP BY t.id;
> [id int4, count int8, count int8, json_agg json]
> 1|1|1|[{"id":1}]
> 2|0|0|[null]
> 3|0|0|[null]
SELECT t.id FROM t LEFT JOIN u USING (id) WHERE u IS NULL;
> [id int4]
> 2
> 3
SELECT t::text, count(*) FROM u LEFT JOIN t USING (id) GROUP BY t.id;
> [t text, count int8]
> (1,"a b","x  ")|1
> NULL|1
SELECT n, q FROM generate_series(1, 2) n LEFT JOIN (SELECT) q ON n = 1;
> [n int4, q record]
> 1|()
> 2|NULL
SELECT q, count(*) FROM generate_series(1, 3) n LEFT JOIN (SELECT 1 AS x) q ON n = x GROUP BY q;
> [q record, count int8]
> (1)|1
> NULL|2
SELECT n, q, count(q) OVER (ORDER BY n DESC) FROM generate_series(1, 3) n LEFT JOIN (SELECT 1 AS x) q ON n = x;
> [n int4, q record, count int8]
> 3|NULL|0
> 2|NULL|0
> 1|(1)|1
SELECT n FROM generate_series(0, 2) n LEFT JOIN u ON coalesce(id, 0) = n WHERE EXISTS (SELECT WHERE u::text = '(,)');
> [n int4]
> 0
SELECT n, r FROM generate_series(1, 2) n LEFT JOIN (SELECT id, ROW(id) AS r FROM u) q ON id = n;
> [n int4, r record]
> 1|(1)
> 2|NULL
UPDATE t SET s = s FROM generate_series(1, 2) n LEFT JOIN u ON u.id = n WHERE t.id = n RETURNING u::text;
> [u text]
> (1,"{""a"": 1}")
> NULL

-- Tests for NULL.
SELECT id, t IS NULL, t IS NOT NULL, (s, c) IS NULL, (s, c) IS NOT NULL, NOT t IS NULL FROM t;
> [id int4, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> 1|f|t|f|t|t
> 2|f|f|t|f|t
> 3|f|t|f|t|t
SELECT ROW() IS NULL, ROW() IS NOT NULL, NULL::record IS NULL, NULL::record IS NOT NULL, ROW(ROW(NULL)) IS NULL, ARRAY[ROW(NULL)] IS NULL;
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|t|t|f|f|f
SELECT count(u), count(*) FILTER (WHERE u IS NULL) FROM u;
> [count int8, count int8]
> 2|1

-- Order and equality. Unlike in two constructors, NULL equals NULL.
SELECT a.id, a = b, a < b, a.* IS DISTINCT FROM b.*, ROW(a.*) = ROW(b.*) FROM t a, t b WHERE b.id = 2;
> [id int4, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> 1|f|t|t|f
> 2|t|f|f|NULL
> 3|f|f|t|f
SELECT a.id FROM t a JOIN t b ON a = b;
> [id int4]
> 1
> 2
> 3
SELECT id FROM t ORDER BY t DESC;
> [id int4]
> 3
> 2
> 1
SELECT id FROM t ORDER BY (s, id);
> [id int4]
> 3
> 1
> 2
SELECT DISTINCT (id / 2, id > 0) FROM t;
> [row record]
> (0,t)
> (1,t)
SELECT r, count(*) FROM (SELECT (id / 2, NULL::int) AS r FROM t) q GROUP BY r;
> [r record, count int8]
> (0,)|1
> (1,)|2
SELECT t::text, count(*) FROM t GROUP BY t;
> [t text, count int8]
> (1,"a b","x  ")|1
> (2,,)|1
> (3,"",yyy)|1
SELECT t FROM t GROUP BY s;
> ERROR 42803
SELECT count(DISTINCT (id / 2, 1)), count(DISTINCT t), array_agg((id, s) ORDER BY t DESC), array_agg(t ORDER BY id)::text FROM t;
> [count int8, count int8, array_agg _record, array_agg text]
> 2|3|{"(3,\"\")","(2,)","(1,\"a b\")"}|{"(1,\"a b\",\"x  \")","(2,,)","(3,\"\",yyy)"}
SELECT id FROM t WHERE t IN (SELECT b FROM t b WHERE id > 1);
> [id int4]
> 2
> 3
SELECT id, t = (2, NULL::text, NULL::char(3)), (id, s) = ANY (ARRAY[(2, NULL::text)]), (id, s, c) IN (t, NULL) FROM t;
> [id int4, ?column? bool, ?column? bool, ?column? bool]
> 1|f|f|t
> 2|t|t|t
> 3|f|f|t
SELECT ROW(1) = (SELECT 1), ROW(1, NULL::int) IS DISTINCT FROM (SELECT ROW(1, NULL::int)), (1, (2, 3)) IN (SELECT 1, (2, 3));
> [?column? bool, ?column? bool, ?column? bool]
> t|f|t
SELECT ROW(1, 2) UNION SELECT ROW(1) = (SELECT 1), ROW(1, NULL::int) IS DISTINCT FROM (SELECT ROW(1, NULL::int)), (1, (2, 3)) IN (SELECT 1, (2, 3));
> ERROR 42601
SELECT ROW(1, 2) UNION SELECT NULL;
> [row record]
> (1,2)
> NULL
SELECT greatest((1, 2), (1, 3)), coalesce(NULL, (1, 2)), nullif((1, 2), (1, 2)), ARRAY[(1, 2)] @> ARRAY[(1, 2)];
> [greatest record, coalesce record, nullif record, ?column? bool]
> (1,3)|(1,2)|NULL|t
SELECT a = b FROM (SELECT 1) a, (SELECT 1.0) b;
> ERROR 42804
SELECT a = b FROM (SELECT 1) a, (SELECT 1, 2) b;
> ERROR 42804
SELECT ARRAY[ROW(1)] @> ARRAY[ROW(1.0)];
> ERROR 42804
SELECT a = a FROM u a;
> ERROR 42883
SELECT max(t) FROM t;
> ERROR 42883
WITH RECURSIVE w (n, path) AS (SELECT 0, ARRAY[ROW(0, 0)] UNION ALL SELECT (n + 1) % 3, path || ROW((n + 1) % 3, 0) FROM w WHERE ROW((n + 1) % 3, 0) <> ALL (path)) SELECT * FROM w;
> [n int4, path _record]
> 0|{"(0,0)"}
> 1|{"(0,0)","(1,0)"}
> 2|{"(0,0)","(1,0)","(2,0)"}

-- JSON.
SELECT row_to_json(t), to_jsonb(t.*), to_json(ROW(id, ROW(s), ARRAY[t])), json_build_object('t', t) FROM t;
> [row_to_json json, to_jsonb jsonb, to_json json, json_build_object json]
> {"id":1,"s":"a b","c":"x  "}|{"c": "x  ", "s": "a b", "id": 1}|{"f1":1,"f2":{"f1":"a b"},"f3":[{"id":1,"s":"a b","c":"x  "}]}|{"t" : {"id":1,"s":"a b","c":"x  "}}
> {"id":2,"s":null,"c":null}|{"c": null, "s": null, "id": 2}|{"f1":2,"f2":{"f1":null},"f3":[{"id":2,"s":null,"c":null}]}|{"t" : {"id":2,"s":null,"c":null}}
> {"id":3,"s":"","c":"yyy"}|{"c": "yyy", "s": "", "id": 3}|{"f1":3,"f2":{"f1":""},"f3":[{"id":3,"s":"","c":"yyy"}]}|{"t" : {"id":3,"s":"","c":"yyy"}}
SELECT json_agg(t ORDER BY id), jsonb_agg(t ORDER BY id), json_object_agg(id, t ORDER BY id), array_to_json(array_agg(t ORDER BY id)) FROM t;
> [json_agg json, jsonb_agg jsonb, json_object_agg json, array_to_json json]
> [{"id":1,"s":"a b","c":"x  "}, \n {"id":2,"s":null,"c":null}, \n {"id":3,"s":"","c":"yyy"}]|[{"c": "x  ", "s": "a b", "id": 1}, {"c": null, "s": null, "id": 2}, {"c": "yyy", "s": "", "id": 3}]|{ "1" : {"id":1,"s":"a b","c":"x  "}, "2" : {"id":2,"s":null,"c":null}, "3" : {"id":3,"s":"","c":"yyy"} }|[{"id":1,"s":"a b","c":"x  "},{"id":2,"s":null,"c":null},{"id":3,"s":"","c":"yyy"}]
SELECT row_to_json(u), row_to_json(q) FROM u, (SELECT 1, timestamp '2020-01-02 03:04') q ("a""b");
> [row_to_json json, row_to_json json]
> {"id":1,"j":{"a": 1}}|{"a\"b":1,"timestamp":"2020-01-02T03:04:00"}
> {"id":null,"j":null}|{"a\"b":1,"timestamp":"2020-01-02T03:04:00"}
SELECT (SELECT coalesce(json_agg(q), '[]') FROM (SELECT u.id, t.s FROM u WHERE u.id = t.id) q) FROM t;
> [coalesce json]
> []
> []
> [{"id":1,"s":"a b"}]
SELECT json_build_object(ROW(1), 1);
> ERROR 22023
UPDATE t SET s = 'new' WHERE id = 3 RETURNING to_json(t);
> [to_json json]
> {"id":3,"s":"new","c":"yyy"}
INSERT INTO t VALUES (3, 'new', 'z') ON CONFLICT (id) DO UPDATE SET c = excluded.c WHERE t IS DISTINCT FROM excluded RETURNING t::text;
> [t text]
> (3,new,"z  ")

-- Fields.
SELECT (t).id, (t).c, (t.*).s, (ROW(id, s)).f2, (t).* FROM t;
> [id int4, c bpchar, s text, f2 text, id int4, s text, c bpchar]
> 1|x  |a b|a b|1|a b|x
> 2|NULL|NULL|NULL|2|NULL|NULL
> 3|z  |new|new|3|new|z
SELECT (r).s, (q.r).*, ROW((r).*, 1) FROM (SELECT t AS r FROM t) q;
> [s text, id int4, s text, c bpchar, row record]
> NULL|2|NULL|NULL|(2,,,1)
> a b|1|a b|x  |(1,"a b","x  ",1)
> new|3|new|z  |(3,new,"z  ",1)
SELECT (array_agg(t ORDER BY id))[2].id, ((array_agg(t ORDER BY id))[1]).s, (ROW(ARRAY[5])).f1[1] FROM t;
> [id int4, s text, f1 int4]
> 2|a b|5
SELECT (ROW(t)).f1.id FROM t;
> [id int4]
> 1
> 2
> 3
SELECT (unnest(array_agg(t))).id FROM t;
> [id int4]
> 1
> 2
> 3
SELECT (SELECT t FROM t WHERE id = 1).s, (CASE WHEN id = 1 THEN t END).id FROM t;
> [s text, id int4]
> a b|1
> a b|NULL
> a b|NULL
SELECT (t).missing FROM t;
> ERROR 42703
SELECT (id).x FROM t;
> ERROR 42809
SELECT (id).* FROM t;
> ERROR 42809
SELECT abs((t).*) FROM t;
> ERROR 0A000

-- Functions with several columns.
SELECT json_each('{"a":1,"b":null}'), generate_series(1, 3);
> [json_each record, generate_series int4]
> (a,1)|1
> (b,null)|2
> NULL|3
SELECT (jsonb_each_text('{"a":1,"b":null}')).*;
> [key text, value text]
> a|1
> b|NULL
SELECT (information_schema._pg_expandarray('[5:6]={a,b}'::text[])).n, information_schema._pg_expandarray(ARRAY[[1],[2]]);
> [n int4, _pg_expandarray record]
> 1|(,1)
> 2|(,2)
SELECT * FROM information_schema._pg_expandarray('7 8'::int2vector);
> [x int2, n int4]
> 7|1
> 8|2
-- JDBC's `getPrimaryKeys`, `getBestRowIdentifier` and `getIndexInfo`.
CREATE TABLE pairs (a int, b int, PRIMARY KEY (b, a));
> CREATE TABLE
SELECT result.table_name, result.column_name, result.key_seq, result.pk_name FROM (
  SELECT ct.relname AS table_name, a.attname AS column_name, (information_schema._pg_expandarray(i.indkey)).n AS key_seq,
    ci.relname AS pk_name, information_schema._pg_expandarray(i.indkey) AS keys, a.attnum AS a_attnum
  FROM pg_class ct JOIN pg_attribute a ON ct.oid = a.attrelid JOIN pg_index i ON a.attrelid = i.indrelid
    JOIN pg_class ci ON ci.oid = i.indexrelid WHERE ct.relname = 'pairs' AND i.indisprimary) result
WHERE result.a_attnum = (result.keys).x ORDER BY result.key_seq;
> [table_name name, column_name name, key_seq int4, pk_name name]
> pairs|b|1|pairs_pkey
> pairs|a|2|pairs_pkey
SELECT a.attname FROM pg_class ct JOIN pg_attribute a ON ct.oid = a.attrelid
  JOIN (SELECT i.indrelid, i.indisprimary, information_schema._pg_expandarray(i.indkey) AS keys FROM pg_index i) i
    ON a.attnum = (i.keys).x AND a.attrelid = i.indrelid
WHERE ct.relname OPERATOR(pg_catalog.=) 'pairs' AND i.indisprimary ORDER BY a.attnum;
> [attname name]
> a
> b
SELECT trim(both '"' from pg_get_indexdef(tmp.ci_oid, tmp.place, false)), tmp.i_indoption[tmp.place - 1] & 1::smallint, tmp.non_unique FROM (
  SELECT NOT i.indisunique AS non_unique, CASE i.indisclustered WHEN true THEN 1 ELSE 3 END AS type, ci.reltuples, ci.relpages,
    (information_schema._pg_expandarray(i.indkey)).n AS place, pg_get_expr(i.indpred, i.indrelid), ci.oid AS ci_oid,
    i.indoption AS i_indoption, am.amname, d.description
  FROM pg_class ct JOIN pg_index i ON ct.oid = i.indrelid JOIN pg_class ci ON ci.oid = i.indexrelid JOIN pg_am am ON ci.relam = am.oid
    LEFT JOIN pg_description d ON ci.oid = d.objoid WHERE ct.relname = 'pairs') tmp ORDER BY tmp.place;
> [btrim text, ?column? int2, non_unique bool]
> b|0|f
> a|0|f

-- Holdfast has no types for the rows of tables, and compares only rows whose fields the statement shows.
SELECT pg_typeof(t) FROM t WHERE id = 1;
> [pg_typeof regtype]
> t
~ [pg_typeof regtype]
~ record
SELECT * FROM unnest(ARRAY(SELECT t FROM t WHERE id = 2));
> [id int4, s text, c bpchar]
> 2|NULL|NULL
SELECT r FROM (VALUES (ROW(1, 1)), (ROW(2, 'a'::text))) v (r) ORDER BY r;
> [r record]
> (1,1)
> (2,a)
~ ERROR 0A000
-- The text of a row doubles with each level, so the size of a value limits nesting.
WITH RECURSIVE w (n, r) AS (SELECT 1, NULL::record UNION ALL SELECT n + 1, ROW(r) FROM w WHERE n < 30) SELECT count(r) FROM w;
> [count int8]
> 29
~ ERROR 54000

-- A row constructor and a subquery.
SELECT (1, 2) = (SELECT 1, 2), (1, 2) <> (SELECT 1, NULL::int), (1, 'b') < (SELECT 1.0, 'c'), (1, 2) = (SELECT 1, 2 WHERE false), ROW(1) = (SELECT 1);
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|NULL|t|NULL|t
SELECT n FROM generate_series(1, 4) n WHERE (n, n + 1) >= (SELECT max(m), n FROM generate_series(1, 3) m);
> [n int4]
> 3
> 4
SELECT (1, 2) = (SELECT 1, 2 UNION ALL SELECT 1, 2);
> ERROR 21000
SELECT (1, 2) = (SELECT 1, 2, 3);
> ERROR 42601
SELECT (1, 2) = (SELECT 1);
> ERROR 42601
