-- The language of jsonpath, and multiranges.
SELECT p::jsonpath FROM unnest(ARRAY['$', 'strict $.a[*]."b c"', 'lax $[1, 2 to last - 1]', '$ ? (@.a <> 1 && !(@ starts with "x") || exists(@.b))', '-$.a + 2 * (3 - $x)', '$.**{2 to last}.type()', '$ ? ((@ like_regex "a" flag "qi") is unknown)', '(1).abs()', '.5e1', '"\u00e9\x41\n"', '$.a /* c */ .*']) p;
> [p jsonpath]
> "éA\n"
> $
> $."a".*
> $.**{2 to last}.type()
> $?((@ like_regex "a" flag "iq") is unknown)
> $?(@."a" != 1 && !(@ starts with "x") || exists (@."b"))
> $[1,2 to last - 1]
> (-$."a" + 2 * (3 - $"x"))
> (1).abs()
> 5
> strict $."a"[*]."b c"
SELECT ''::jsonpath;
> ERROR 22P02
SELECT '@'::jsonpath;
> ERROR 42601
SELECT '$ ? (1)'::jsonpath;
> ERROR 42601
SELECT '$.a && true'::jsonpath;
> ERROR 42601
SELECT '1a'::jsonpath;
> ERROR 42601
CREATE TABLE d AS SELECT '{"a": [1, 2, {"b": 3}, [4]], "s": "text", "n": null, "o": {"x": -1.5, "y": "2"}}'::jsonb AS j;
> SELECT 1
SELECT p, jsonb_path_query_array(j, p::jsonpath, '{"v": 1}') FROM d, unnest(ARRAY['$.a.b', '$.a[*] ? (@ > $v)', '$.a[last, 0 to 1, 9]', '$.s[0]', '$.**.b', '$.o.*', '$.*.type()', '$.a.size()', '$.o.x.abs().ceiling()', '$.o.y.double() * 2', '-$.a[0 to 1]', '$.a[*] > 1', 'strict $.a[*] > 1', '$.n == null', '$.s like_regex "^T" flag "i"', '$.o.keyvalue().key', '$.missing', '$ ? (exists(@.o.x)).s', '$.**{last}', '($.s > 1) is unknown']) p;
> [p text, jsonb_path_query_array jsonb]
> $ ? (exists(@.o.x)).s|["text"]
> $.**.b|[3, 3]
> $.**{last}|[1, 2, 3, 4, null, -1.5, "2", "text"]
> $.*.type()|["array", "null", "object", "string"]
> $.a.b|[3]
> $.a.size()|[4]
> $.a[*] > 1|[true]
> $.a[*] ? (@ > $v)|[2, 4]
> $.a[last, 0 to 1, 9]|[[4], 1, 2]
> $.missing|[]
> $.n == null|[true]
> $.o.*|[-1.5, "2"]
> $.o.keyvalue().key|["x", "y"]
> $.o.x.abs().ceiling()|[2]
> $.o.y.double() * 2|[4]
> $.s like_regex "^T" flag "i"|[true]
> $.s[0]|["text"]
> ($.s > 1) is unknown|[true]
> -$.a[0 to 1]|[-1, -2]
> strict $.a[*] > 1|[null]
SELECT jsonb_path_query(j, 'strict $.missing') FROM d;
> ERROR 2203A
SELECT jsonb_path_query(j, 'strict $.a[9]') FROM d;
> ERROR 22033
SELECT jsonb_path_query(j, '$.a + 1') FROM d;
> ERROR 22038
SELECT jsonb_path_query(j, '$.s.floor()') FROM d;
> ERROR 22036
SELECT jsonb_path_query(j, '$none') FROM d;
> ERROR 42704
SELECT jsonb_path_query(j, '1 / 0') FROM d;
> ERROR 22012
SELECT jsonb_path_query(j, 'strict $.a[*].b', silent => true) FROM d;
> [jsonb_path_query jsonb]
SELECT j @? '$.a[*] ? (@ == 2)', j @? '$.z', j @? 'strict $.z', j @@ '$.o.x < 0', j @@ '$.s', jsonb_path_query_first(j, '$.a[*]'), jsonb_path_exists(j, '$.n') FROM d;
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, jsonb_path_query_first jsonb, jsonb_path_exists bool]
> t|f|NULL|t|NULL|1|t
SELECT jsonb_path_match(j, '$.s') FROM d;
> ERROR 22038
SELECT jsonb_path_query_array('["2020-01-02", "2020-01-02 03:04:05", "2020-01-02T03:04:05+01", "03:04:05"]', '$[*].datetime()');
> [jsonb_path_query_array jsonb]
> ["2020-01-02", "2020-01-02T03:04:05", "2020-01-02T03:04:05+01:00", "03:04:05"]
SELECT jsonb_path_query_array('["2020-01-02", "2021-01-02 03:04:05", "x"]', '$[*] ? (@.datetime() > "2020-06-01".datetime())');
> [jsonb_path_query_array jsonb]
> ["2021-01-02 03:04:05"]
SELECT jsonb_path_match('"2020-01-02"', '$.datetime() < "2020-01-02 03:04:05+01".datetime()');
> ERROR 0A000
SELECT jsonb_path_match_tz('"2020-01-02"', '$.datetime() < "2020-01-02 03:04:05+01".datetime()');
> [jsonb_path_match_tz bool]
> t
SELECT '{[5,7], [1,3), empty, [3,4), (20,)}'::int4multirange, '{}'::nummultirange, nummultirange(numrange(1, 2), numrange(2, 3, '()')), int4range(1, 2)::int4multirange, multirange(daterange('2020-01-01', NULL));
> [int4multirange int4multirange, nummultirange nummultirange, nummultirange nummultirange, int4range int4multirange, multirange datemultirange]
> {[1,4),[5,8),[21,)}|{}|{[1,2),(2,3)}|{[1,2)}|{[2020-01-01,)}
SELECT '{[1,2) [3,4)}'::int4multirange;
> ERROR 22P02
SELECT '{[1,2),}'::int4multirange;
> ERROR 22P02
SELECT int4multirange(int4range(1, 2), NULL);
> ERROR 22004
CREATE TABLE m (id int, v nummultirange UNIQUE);
> CREATE TABLE
INSERT INTO m VALUES (1, '{[1,3), [5,7]}'), (2, '{(,1], (2,6)}'), (3, '{}'), (4, '{(7,)}');
> INSERT 0 4
SELECT a.id, b.id, a.v + b.v, a.v - b.v, a.v * b.v, a.v @> b.v, a.v && b.v, a.v << b.v, a.v &< b.v, a.v -|- b.v, a.v < b.v FROM m a, m b ORDER BY 1, 2;
> [id int4, id int4, ?column? nummultirange, ?column? nummultirange, ?column? nummultirange, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> 1|1|{[1,3),[5,7]}|{}|{[1,3),[5,7]}|t|t|f|t|f|f
> 1|2|{(,7]}|{(1,2],[6,7]}|{[1,1],(2,3),[5,6)}|f|t|f|f|f|f
> 1|3|{[1,3),[5,7]}|{[1,3),[5,7]}|{}|t|f|f|f|f|f
> 1|4|{[1,3),[5,)}|{[1,3),[5,7]}|{}|f|f|t|t|t|t
> 2|1|{(,7]}|{(,1),[3,5)}|{[1,1],(2,3),[5,6)}|f|t|f|t|f|t
> 2|2|{(,1],(2,6)}|{}|{(,1],(2,6)}|t|t|f|t|f|f
> 2|3|{(,1],(2,6)}|{(,1],(2,6)}|{}|t|f|f|f|f|f
> 2|4|{(,1],(2,6),(7,)}|{(,1],(2,6)}|{}|f|f|t|t|f|t
> 3|1|{[1,3),[5,7]}|{}|{}|f|f|f|f|f|t
> 3|2|{(,1],(2,6)}|{}|{}|f|f|f|f|f|t
> 3|3|{}|{}|{}|t|f|f|f|f|f
> 3|4|{(7,)}|{}|{}|f|f|f|f|f|t
> 4|1|{[1,3),[5,)}|{(7,)}|{}|f|f|f|f|t|f
> 4|2|{(,1],(2,6),(7,)}|{(7,)}|{}|f|f|f|f|f|f
> 4|3|{(7,)}|{(7,)}|{}|t|f|f|f|f|f
> 4|4|{(7,)}|{}|{(7,)}|t|t|f|t|f|f
SELECT id, lower(v), upper_inc(v), lower_inf(v), isempty(v), range_merge(v), v @> 2.5, v @> numrange(5, 6), numrange(3, 5) && v, to_json(v), ARRAY[v] FROM m ORDER BY v;
> [id int4, lower numeric, upper_inc bool, lower_inf bool, isempty bool, range_merge numrange, ?column? bool, ?column? bool, ?column? bool, to_json json, array _nummultirange]
> 3|NULL|f|f|t|empty|f|f|f|"{}"|{"{}"}
> 2|NULL|f|t|f|(,6)|t|t|t|"{(,1],(2,6)}"|{"{(,1],(2,6)}"}
> 1|1|t|f|f|[1,7]|t|t|f|"{[1,3),[5,7]}"|{"{[1,3),[5,7]}"}
> 4|7|f|f|f|(7,)|f|f|f|"{(7,)}"|{"{(7,)}"}
SELECT range_agg(v), range_intersect_agg(v) FILTER (WHERE id < 3) FROM m;
> [range_agg nummultirange, range_intersect_agg nummultirange]
> {(,)}|{[1,1],(2,3),[5,6)}
SELECT range_agg(r) FROM m, unnest(v) r WHERE id <> 2;
> [range_agg nummultirange]
> {[1,3),[5,)}
SELECT tstzmultirange(tstzrange('2020-01-01 00:00Z', NULL))::text::tstzmultirange;
> [tstzmultirange tstzmultirange]
> {["2020-01-01 00:00:00+00",)}

CREATE TABLE stays (m int4multirange, EXCLUDE USING gist (m WITH &&));
> CREATE TABLE
INSERT INTO stays VALUES ('{[1,2),[8,9)}'), ('{[3,4)}'), ('{[5,6)}'), ('{}'), ('{}');
> INSERT 0 5
INSERT INTO stays VALUES ('{[7,10)}');
> ERROR 23P01
SELECT jsonb_path_query_array('["01-02-03", "2020-01-01 24:00:00"]', '$[*].datetime()', silent => true);
> [jsonb_path_query_array jsonb]
> ["0001-02-03"]
SELECT jsonb_path_query('"12:00:60"', '$.datetime()');
> ERROR 22031
SELECT count(DISTINCT pair -> 'id') FROM jsonb_path_query('[{"a": 1, "b": 2}, {"c": 3}]', '$.keyvalue()') pair;
> [count int8]
> 2
