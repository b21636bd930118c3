SELECT to_char(1234.5, '9,999.99'), to_char(-0.5, '990.00S'), to_char(-12, '9999PR'), to_char(12, 'FM0000'), to_char(0.50, 'FM9.99'), to_char(12345, '999'), to_char(1994, 'FMRN'), to_char(22, '99th'), to_char(0.00123, '9.9EEEE'), to_char(1.5, '9V9'), to_char(-3, '"n:"9MI');
> [to_char text, to_char text, to_char text, to_char text, to_char text, to_char text, to_char text, to_char text, to_char text, to_char text, to_char text]
>  1,234.50|  0.50-|  <12>|0012|.5| ###|MCMXCIV| 22nd| 1.2e-03| 15|n:3-
SELECT to_char(1, '9.9.9');
> ERROR 42601
SELECT to_number('12,454.8-', '99G999D9S'), to_number('<5>', '9PR'), to_number('$1.25', 'L9.99');
> [to_number numeric, to_number numeric, to_number numeric]
> -12454.8|-5|1.25
SELECT to_date('20200229', 'YYYYMMDD'), to_date('5 dec 99', 'DD Mon YY'), to_date('2020-53-7', 'IYYY-IW-ID'), to_date('2021 60', 'YYYY DDD'), to_date('44 BC', 'YYYY BC');
> [to_date date, to_date date, to_date date, to_date date, to_date date]
> 2020-02-29|1999-12-05|2021-01-03|2021-03-01|0044-01-01 BC
SELECT to_timestamp('2020-01-02T03:04:05.06 -02:30', 'YYYY-MM-DD"T"HH24:MI:SS.MS TZH:TZM'), to_timestamp('12:30 am 2020', 'HH:MI AM YYYY');
> [to_timestamp timestamptz, to_timestamp timestamptz]
> 2020-01-02 05:34:05.06+00|2020-01-01 00:30:00+00
SELECT to_date('2021-02-29', 'YYYY-MM-DD');
> ERROR 22008
SELECT to_date('2021-xx', 'YYYY-MM');
> ERROR 22007
SELECT to_timestamp('13', 'HH12');
> ERROR 22007
SELECT regexp_instr('añb-cd', '(b)-(c)', 1, 1, 0, '', 2), regexp_instr('abab', 'b', 1, 2, 1), regexp_substr('ab', '(a)(b)', 1, 1, '', 2), trim_array('{1,2,3}'::int[], 1);
> [regexp_instr int4, regexp_instr int4, regexp_substr text, trim_array _int4]
> 5|5|b|{1,2}
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
> CREATE DOMAIN
CREATE TYPE spec AS (size int, tags text[], payload json, rank positive);
> CREATE TYPE
ALTER TYPE spec ALTER ATTRIBUTE size TYPE smallint;
> ALTER TYPE
SELECT * FROM json_populate_recordset(NULL::spec, '[{"size": 1, "tags": ["x", null], "payload": {"a": 1}}, {"other": 2}]');
> [size int2, tags _text, payload json, rank int4]
> 1|{x,NULL}|{"a": 1}|NULL
> NULL|NULL|NULL|NULL
SELECT (jsonb_populate_record(ROW(7, '{}', NULL, 1)::spec, '{"rank": "3"}')).*;
> [size int2, tags _text, payload json, rank int4]
> 7|{}|NULL|3
SELECT * FROM jsonb_populate_record(NULL::spec, '{"rank": 0}');
> ERROR 23514
SELECT * FROM json_to_recordset('[{"a": 1, "B": {"x": 1}}, {"a": "2"}]') x (a int, "B" jsonb);
> [a int4, B jsonb]
> 1|{"x": 1}
> 2|NULL
SELECT * FROM json_to_record('[]') x (a int);
> ERROR 22023
SELECT * FROM json_to_record('{}');
> ERROR 42601
CREATE VIEW unpacked AS SELECT * FROM jsonb_to_record('{"a": [[1], [2]], "b": "long"}') x (a int[], b varchar(9));
> CREATE VIEW
TABLE unpacked;
> [a _int4, b varchar]
> {{1},{2}}|long
CREATE TABLE specs (spec spec);
> CREATE TABLE
ALTER TYPE spec ALTER ATTRIBUTE size TYPE text;
> ERROR 0A000
SELECT json_object('{a,1,b,NULL}'), jsonb_object('{a}', '{1}'), json_strip_nulls('{"a": null, "b": [null, {"c": null}]}'), jsonb_set_lax('{"a": 1}', '{a}', NULL, true, 'delete_key'), jsonb_exists('{"a": 1}', 'a');
> [json_object json, jsonb_object jsonb, json_strip_nulls json, jsonb_set_lax jsonb, jsonb_exists bool]
> {"a" : "1", "b" : null}|{"a": "1"}|{"b":[null,{}]}|{}|t
CREATE TABLE parts (id int PRIMARY KEY, name text, list int[], tree jsonb);
> CREATE TABLE
INSERT INTO parts VALUES (1), (2);
> INSERT 0 2
UPDATE parts SET list[2] = 5, list[4] = 7, tree['x'][1] = '3', tree['y'] = '"s"' WHERE id = 1 RETURNING list, tree, tree['x'][1], tree['z'];
> [list _int4, tree jsonb, tree jsonb, tree jsonb]
> [2:4]={5,NULL,7}|{"x": [null, 3], "y": "s"}|3|NULL
INSERT INTO parts VALUES (1) ON CONFLICT (id) DO UPDATE SET list[0] = 9 RETURNING list;
> [list _int4]
> [0:4]={9,NULL,5,NULL,7}
UPDATE parts SET list[NULL] = 1;
> ERROR 22004
UPDATE parts SET list = '{}', list[1] = 1;
> ERROR 42601
UPDATE parts SET (name, list) = (SELECT 'n' || parts.id, ARRAY[parts.id] WHERE parts.id = 2);
> UPDATE 2
UPDATE parts SET (name, list) = (SELECT 'n');
> ERROR 42601
SELECT id, name, list FROM parts ORDER BY id;
> [id int4, name text, list _int4]
> 1|NULL|NULL
> 2|n2|{2}
UPDATE parts SET tree['2024'] = '1' WHERE id = 2 RETURNING tree;
> [tree jsonb]
> {"2024": 1}
SELECT * FROM jsonb_to_record('{"a": 0}') x (a positive);
> ERROR 23514
SELECT to_number('12345678', '9999.99');
> ERROR 22003
