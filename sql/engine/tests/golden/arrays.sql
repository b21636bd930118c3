-- Arrays with several dimensions, and with any lower bounds.

-- Text.
SELECT '{{1,2},{3,NULL}}'::int[], ' { { "a b" , c } , {"{",""} } '::text[][], '[-2:-1][5:5]={{1},{2}}'::int[], '[2]={1,2}'::int[];
> [int4 _int4, text _text, int4 _int4, int4 _int4]
> {{1,2},{3,NULL}}|{{"a b",c},{"{",""}}|[-2:-1][5:5]={{1},{2}}|{1,2}
SELECT '{{}}'::int[];
> ERROR 22P02
SELECT '{{},{}}'::int[];
> ERROR 22P02
SELECT '{{1},{}}'::int[];
> ERROR 22P02
SELECT '{{{{{{1}}}}}}'::int[], '[1:1] [1:2] = {{1,2}}'::int[], '[-2147483648:-2147483648]={1}'::int[];
> [int4 _int4, int4 _int4, int4 _int4]
> {{{{{{1}}}}}}|{{1,2}}|[-2147483648:-2147483648]={1}
SELECT '{{1,2},{3}}'::int[];
> ERROR 22P02
SELECT '{{1},2}'::int[];
> ERROR 22P02
SELECT '{1,{2}}'::int[];
> ERROR 22P02
SELECT '{{1}{2}}'::int[];
> ERROR 22P02
SELECT '{{1},}'::int[];
> ERROR 22P02
SELECT '{{1}'::int[];
> ERROR 22P02
SELECT '[1:2]={{1},{2}}'::int[];
> ERROR 22P02
SELECT '[2:1]={}'::int[];
> ERROR 2202E
SELECT '{{{{{{{1}}}}}}}'::int[];
> ERROR 54000
SELECT '[2147483647:2147483647]={1}'::int[];
> ERROR 54000

-- Constructors.
SELECT ARRAY[[1,2],[3,4.5]], ARRAY[ARRAY['a'], '{b}'], ARRAY['[0:1]={1,2}'::int[], '[0:1]={3,4}'], ARRAY[[[1]],[[2]]];
> [array _numeric, array _text, array _int4, array _int4]
> {{1,2},{3,4.5}}|{{a},{b}}|[1:2][0:1]={{1,2},{3,4}}|{{{1}},{{2}}}
SELECT ARRAY[[]]::int[], ARRAY[NULL::int[], '{}'], ARRAY[['1','2']]::int[], ARRAY[[1.5]]::text[], ARRAY[['abc']]::varchar(2)[][];
> [array _int4, array _int4, array _int4, array _text, array _varchar]
> {}|{}|{{1,2}}|{{1.5}}|{{ab}}
SELECT ARRAY[[1,2],[3]];
> ERROR 2202E
SELECT ARRAY[ARRAY[1], NULL];
> ERROR 2202E
SELECT ARRAY[ARRAY[1], '[0:0]={1}'];
> ERROR 2202E
SELECT ARRAY[ARRAY[1], 2];
> ERROR 42804
SELECT ARRAY[[1], 2];
> ERROR 42601
SELECT ARRAY[[[[[[[1]]]]]]];
> ERROR 54000
SELECT ARRAY(SELECT ARRAY[n, -n] FROM generate_series(1, 3) n), ARRAY(SELECT ARRAY[1] WHERE false);
> [array _int4, array _int4]
> {{1,-1},{2,-2},{3,-3}}|{}
SELECT ARRAY(SELECT NULL::int[]);
> ERROR 22004
SELECT array_agg(ARRAY[[n], [0]] ORDER BY n DESC), array_agg(ARRAY[n]) FILTER (WHERE false) FROM generate_series(1, 2) n;
> [array_agg _int4, array_agg _int4]
> {{{2},{0}},{{1},{0}}}|NULL
SELECT array_agg(a) FROM (VALUES (ARRAY[1]), (ARRAY[1, 2])) v (a);
> ERROR 2202E
SELECT array_agg(a) FROM (VALUES (ARRAY[1]), (NULL)) v (a);
> ERROR 22004
SELECT array_agg('{}'::int[]);
> ERROR 2202E
SELECT array_fill(7, ARRAY[2, 3]), array_fill(NULL::text, ARRAY[2], ARRAY[-1]), array_fill(1, '{}'), array_fill(1, ARRAY[3, 0]);
> [array_fill _int4, array_fill _text, array_fill _int4, array_fill _int4]
> {{7,7,7},{7,7,7}}|[-1:0]={NULL,NULL}|{}|{}
SELECT array_fill(1, ARRAY[2], ARRAY[1, 1]);
> ERROR 2202E
SELECT array_fill(1, NULL);
> ERROR 22004
SELECT array_fill(1, ARRAY[1, NULL]);
> ERROR 22004
SELECT array_fill(1, ARRAY[[1]]);
> ERROR 2202E
SELECT array_fill(1, ARRAY[-1]);
> ERROR 54000
SELECT array_fill(1, ARRAY[100000, 100000]);
> ERROR 54000

-- Columns, keys and order.
CREATE TABLE grids (id int PRIMARY KEY, a int[][] UNIQUE, c char(2)[3][3]);
> CREATE TABLE
INSERT INTO grids VALUES (1, '{{1,2,3},{4,5,6}}', '{{a},{b}}'), (2, '[0:1][-1:1]={{1,2,3},{4,5,6}}', '[3:3]={c}'), (3, '{1,2,3,4,5,6}', NULL);
> INSERT 0 3
INSERT INTO grids VALUES (4, '{{1,2},{3,4},{5,6}}'), (5, '[-3:2]={1,2,3,4,5,6}'), (6, '[2:7]={1,2,3,4,5,6}'), (7, '{}'), (8, NULL), (9, '{{0},{9}}');
> INSERT 0 6
INSERT INTO grids VALUES (10, ARRAY[[1,2,3],[4,5,6]]);
> ERROR 23505
SELECT * FROM grids ORDER BY a;
> [id int4, a _int4, c _bpchar]
> 7|{}|NULL
> 9|{{0},{9}}|NULL
> 5|[-3:2]={1,2,3,4,5,6}|NULL
> 3|{1,2,3,4,5,6}|NULL
> 6|[2:7]={1,2,3,4,5,6}|NULL
> 2|[0:1][-1:1]={{1,2,3},{4,5,6}}|[3:3]={"c "}
> 1|{{1,2,3},{4,5,6}}|{{"a "},{"b "}}
> 4|{{1,2},{3,4},{5,6}}|NULL
> 8|NULL|NULL
SELECT id FROM grids WHERE a > '{1,2,3,4,5,6}';
> [id int4]
> 1
> 2
> 4
> 6
SELECT id FROM grids WHERE a IN ('{{0},{9}}', '{0,9}', ARRAY[[1,2],[3,4],[5,6]]);
> [id int4]
> 4
> 9
SELECT count(DISTINCT a), min(a), max(a) FROM grids;
> [count int8, min _int4, max _int4]
> 8|{}|{{1,2},{3,4},{5,6}}

-- Subscripts and slices.
SELECT id, a[1], a[1][2], a[0][-1], a[1][2][1], a[1][NULL], a[-3] FROM grids;
> [id int4, a int4, a int4, a int4, a int4, a int4, a int4]
> 1|NULL|2|NULL|NULL|NULL|NULL
> 2|NULL|NULL|1|NULL|NULL|NULL
> 3|1|NULL|NULL|NULL|NULL|NULL
> 4|NULL|2|NULL|NULL|NULL|NULL
> 5|5|NULL|NULL|NULL|NULL|1
> 6|NULL|NULL|NULL|NULL|NULL|NULL
> 7|NULL|NULL|NULL|NULL|NULL|NULL
> 8|NULL|NULL|NULL|NULL|NULL|NULL
> 9|NULL|NULL|NULL|NULL|NULL|NULL
SELECT id, a[1:2][2:2], a[2:], a[:1][:], a[2][2:3], a[5:4], a[1:1][1:1][1:1], a[1:NULL] FROM grids;
> [id int4, a _int4, a _int4, a _int4, a _int4, a _int4, a _int4, a _int4]
> 1|{{2},{5}}|{{4,5,6}}|{{1,2,3}}|{{2,3},{5,6}}|{}|{}|NULL
> 2|{}|{}|{{1,2,3},{4,5,6}}|{}|{}|{}|NULL
> 3|{}|{2,3,4,5,6}|{}|{}|{}|{}|NULL
> 4|{{2},{4}}|{{3,4},{5,6}}|{{1,2}}|{{2},{4}}|{}|{}|NULL
> 5|{}|{6}|{}|{}|{}|{}|NULL
> 6|{}|{1,2,3,4,5,6}|{}|{}|{}|{}|NULL
> 7|{}|{}|{}|{}|{}|{}|NULL
> 8|NULL|NULL|NULL|NULL|NULL|NULL|NULL
> 9|{}|{{9}}|{{0}}|{}|{}|{}|NULL
SELECT (a[2:2])[1][3], (a[1:2][2:3])[2][1], a[-2147483648:2147483647] FROM grids WHERE id = 1;
> [a int4, a int4, a _int4]
> 6|5|{{1,2,3},{4,5,6}}
SELECT (ARRAY[[[1,2],[3,4]],[[5,6],[7,8]]])[:][2:2][1:1];
> [array _int4]
> {{{3}},{{7}}}
SELECT a[1][1][1][1][1][1][1] FROM grids;
> ERROR 54000

-- Functions.
SELECT id, array_dims(a), array_ndims(a), array_length(a, 2), array_lower(a, 2), array_upper(a, 1), array_upper(a, 0), cardinality(a) FROM grids;
> [id int4, array_dims text, array_ndims int4, array_length int4, array_lower int4, array_upper int4, array_upper int4, cardinality int4]
> 1|[1:2][1:3]|2|3|1|2|NULL|6
> 2|[0:1][-1:1]|2|3|-1|1|NULL|6
> 3|[1:6]|1|NULL|NULL|6|NULL|6
> 4|[1:3][1:2]|2|2|1|3|NULL|6
> 5|[-3:2]|1|NULL|NULL|2|NULL|6
> 6|[2:7]|1|NULL|NULL|7|NULL|6
> 7|NULL|NULL|NULL|NULL|NULL|NULL|0
> 8|NULL|NULL|NULL|NULL|NULL|NULL|NULL
> 9|[1:2][1:1]|2|1|1|2|NULL|2
SELECT a::text[], a::numeric(3,1)[], a::text, array_to_string(a, '-'), to_json(a), to_jsonb(a), array_replace(a, 2, NULL) FROM grids WHERE id = 2;
> [a _text, a _numeric, a text, array_to_string text, to_json json, to_jsonb jsonb, array_replace _int4]
> [0:1][-1:1]={{1,2,3},{4,5,6}}|[0:1][-1:1]={{1.0,2.0,3.0},{4.0,5.0,6.0}}|[0:1][-1:1]={{1,2,3},{4,5,6}}|1-2-3-4-5-6|[[1,2,3],[4,5,6]]|[[1, 2, 3], [4, 5, 6]]|[0:1][-1:1]={{1,NULL,3},{4,5,6}}
SELECT 5 = ANY (a), 0 < ALL (a), a @> '{6,1}', a <@ '{{1},{2}}', a && '{{9,4}}' FROM grids WHERE id = 2;
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|t|t|f|t
SELECT id FROM grids WHERE id = ANY ('{{3,1},{9,1}}');
> [id int4]
> 1
> 3
> 9
SELECT unnest(a), generate_subscripts(a, 2), generate_subscripts(a, 1, true) FROM grids WHERE id = 2;
> [unnest int4, generate_subscripts int4, generate_subscripts int4]
> 1|-1|1
> 2|0|0
> 3|1|NULL
> 4|NULL|NULL
> 5|NULL|NULL
> 6|NULL|NULL
SELECT a || a, a || '[-1:1]={7,8,9}'::int[], '[-1:1]={7,8,9}'::int[] || a, array_cat(a, NULL), '{}' || a FROM grids WHERE id = 2;
> [?column? _int4, ?column? _int4, ?column? _int4, array_cat _int4, ?column? _int4]
> [0:3][-1:1]={{1,2,3},{4,5,6},{1,2,3},{4,5,6}}|[0:2][-1:1]={{1,2,3},{4,5,6},{7,8,9}}|[0:2][-1:1]={{7,8,9},{1,2,3},{4,5,6}}|[0:1][-1:1]={{1,2,3},{4,5,6}}|[0:1][-1:1]={{1,2,3},{4,5,6}}
SELECT a || 7, 0 || a, a || ARRAY[8], array_position(a, 1), array_positions(a, 2), array_remove(a, 1) FROM grids WHERE id = 5;
> [?column? _int4, ?column? _int4, ?column? _int4, array_position int4, array_positions _int4, array_remove _int4]
> [-3:3]={1,2,3,4,5,6,7}|[-3:3]={0,1,2,3,4,5,6}|[-3:3]={1,2,3,4,5,6,8}|-3|{-2}|[-3:1]={2,3,4,5,6}
SELECT ARRAY[[1,2]] || ARRAY[3];
> ERROR 2202E
SELECT ARRAY[[1,2]] || ARRAY[[3]];
> ERROR 2202E
SELECT ARRAY[[[1]]] || ARRAY[3];
> ERROR 2202E
SELECT array_append(ARRAY[[1]], 2);
> ERROR 22000
SELECT array_prepend(2, ARRAY[[1]]);
> ERROR 22000
SELECT array_remove(ARRAY[[1]], 1);
> ERROR 0A000
SELECT array_position(ARRAY[[1]], 1);
> ERROR 0A000
SELECT array_positions(ARRAY[[1]], 1);
> ERROR 0A000
SELECT ARRAY[1] = ANY ('{{1}}');
> ERROR 42704
SELECT ARRAY[1] = ANY (ARRAY[[1]]);
> ERROR 42883
SELECT '{"a":1}'::jsonb - ARRAY[['a']];
> ERROR 2202E
SELECT jsonb_set('{"a":1}', ARRAY[['a']], '2');
> ERROR 2202E
SELECT '{"a":{"b":1}}'::jsonb #> ARRAY[['a'],['b']], '{"a":1}'::jsonb ?| ARRAY[['a']], json_agg(ARRAY[[1],[2]]);
> [?column? jsonb, ?column? bool, json_agg json]
> 1|t|[[[1],[2]]]

-- Definitions.
CREATE TABLE stored (a int[] DEFAULT '[0:0][1:2]={{1,2}}' CHECK (a[0][2] > 0 AND a[:][1:1] <> ARRAY[[7]]));
> CREATE TABLE
INSERT INTO stored DEFAULT VALUES RETURNING a;
> [a _int4]
> [0:0][1:2]={{1,2}}
INSERT INTO stored VALUES ('{{7}}');
> ERROR 23514
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'stored'::regclass;
> [pg_get_constraintdef text]
> CHECK (((a[0][2] > 0) AND (a[:][1:1] <> ARRAY[ARRAY[7]])))
