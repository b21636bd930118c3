-- Literals, casts and names of columns.
SELECT 1, 1.5, 'a', NULL, true, 3000000000, 1e3, -2147483648, 99999999999999999999;
> [?column? int4, ?column? numeric, ?column? text, ?column? text, ?column? bool, ?column? int8, ?column? numeric, ?column? int4, ?column? numeric]
> 1|1.5|a|NULL|t|3000000000|1000|-2147483648|99999999999999999999
SELECT 1::int8, '1'::int2, CAST(1.5 AS int), 'abc'::varchar(2), 'a'::char(3), 1.005::numeric(5,2), date '2020-02-29';
> [int8 int8, int2 int2, int4 int4, varchar varchar, bpchar bpchar, numeric numeric, date date]
> 1|1|2|ab|a  |1.01|2020-02-29
SELECT 'x'::int;
> ERROR 22P02
SELECT true::date;
> ERROR 42846
SELECT 1::nothing;
> ERROR 42704
SELECT 70000::int2;
> ERROR 22003
SELECT $1;
> ERROR 42P02
SELECT abs(-1), abs(-1)::text, CASE WHEN true THEN 1 END, ARRAY[1], EXISTS (SELECT), (SELECT 1 AS inner_name);
> [abs int4, abs text, case int4, array _int4, exists bool, inner_name int4]
> 1|1|1|{1}|t|1
-- Three-valued logic.
SELECT NULL AND false, NULL AND true, NULL OR true, NULL OR false, NOT NULL::bool;
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> f|NULL|t|NULL|NULL
SELECT NULL IS NULL, 1 IS NOT NULL, NULL IS TRUE, NULL IS NOT FALSE, NULL IS UNKNOWN, true IS TRUE;
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|t|f|t|t|t
SELECT 1 IS DISTINCT FROM NULL, NULL IS DISTINCT FROM NULL, 1 IS NOT DISTINCT FROM 1.0, (1, NULL) IS DISTINCT FROM (1, NULL);
> [?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|f|t|f
SELECT 1 AND true;
> ERROR 42804
SELECT 1 = 'a'::text;
> ERROR 42883
SELECT '{}'::json = '{}'::json;
> ERROR 42883
-- Comparisons.
SELECT 1 < 1.5, 1::int2 = 1::int8, 0.1::float4 = 0.1::float8, 'a' < 'B', 'a '::char(3) = 'a'::char(1), date '2020-01-01' < timestamp '2020-01-01 00:00:01';
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|t|f|f|t|t
SELECT 2 BETWEEN 1 AND 3, 2 NOT BETWEEN 3 AND 1, 2 BETWEEN SYMMETRIC 3 AND 1, 1 + 1 BETWEEN NULL AND 1, abs(2) BETWEEN abs(1) AND 2.5;
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|t|t|f|t
SELECT 1 IN (1, 2), 3 IN (1, 2), 3 IN (1, NULL), 1 IN (NULL, 1), NULL IN (1, 2), 3 NOT IN (1, NULL), 1 IN (1.0, 2), 'a' IN ('a'), 2 IN (1, 1 + 1);
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|f|NULL|t|NULL|NULL|t|t|t
SELECT (1, 2) = (1, 2), (1, 2) <> (1, NULL), (1, 2) < (1, 3), (1, NULL) < (2, 0), (1, NULL) <= (1, 0), (1, 2) IN ((0, 0), (1, 2)), (1, 2) >= (1, 2);
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|NULL|t|t|NULL|t|t
SELECT (1, 2) = (1, 2, 3);
> ERROR 42601
SELECT 1 = ANY ('{1,2}'), 1 = ANY (ARRAY[2, NULL]), 1 < ALL (ARRAY[2, 3]), NULL = ANY ('{}'::int[]), 1 = ANY (NULL::int[]), 'ab' LIKE ANY (ARRAY['x', 'a%']), 1.0 = ANY (ARRAY[1]);
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|NULL|t|f|NULL|t|t
SELECT 1 = ANY (1);
> ERROR 42809
-- Conditionals.
SELECT CASE 1 + 1 WHEN 1 THEN 'one' WHEN 2 THEN 'two' END, CASE WHEN false THEN 1 ELSE 2.5 END, CASE NULL WHEN NULL THEN 1 END;
> [case text, case numeric, case int4]
> two|2.5|NULL
SELECT CASE abs(1) WHEN CASE abs(2) WHEN 2 THEN 0 END THEN 'no' WHEN 1 THEN 'yes' END;
> [case text]
> yes
SELECT CASE WHEN true THEN 1 ELSE true END;
> ERROR 42804
SELECT coalesce(NULL, 2, 3.5), nullif(1, 1), nullif(1 + 1, 1), greatest(1, NULL, 3), least('b', 'a'), greatest(NULL, NULL), pg_typeof(1 + 1.0);
> [coalesce numeric, nullif int4, nullif int4, greatest int4, least text, greatest text, pg_typeof regtype]
> 2|NULL|2|3|a|NULL|numeric
SELECT CASE WHEN x = 0 THEN 0 ELSE 1 / x END FROM generate_series(0, 1) x;
> [case int4]
> 0
> 1
SELECT 1 / 0;
> ERROR 22012
-- Arrays.
SELECT (ARRAY[1, 2, 3])[2], (ARRAY[1, 2])[5], (ARRAY[1, 2])[0], (ARRAY[1, 2, 3])[2:], (ARRAY[1, 2, 3])[:1], (ARRAY[1, 2])[3:1], (ARRAY[1])[NULL];
> [array int4, array int4, array int4, array _int4, array _int4, array _int4, array int4]
> 2|NULL|NULL|{2,3}|{1}|{}|NULL
SELECT ARRAY[1, 2.5], ARRAY['a', NULL], ARRAY[]::int[], ARRAY['1']::int[], ARRAY(SELECT generate_series(1, 3)), ARRAY(SELECT 1 WHERE false);
> [array _numeric, array _text, array _int4, array _int4, array _int4, array _int4]
> {1,2.5}|{a,NULL}|{}|{1}|{1,2,3}|{}
SELECT ARRAY[];
> ERROR 42P18
SELECT (1)[1];
> ERROR 42804
SELECT no_such_function(1);
> ERROR 42883
SELECT abs(DISTINCT 1);
> ERROR 42809
SELECT generate_series(1, 3), unnest(ARRAY['a', 'b']);
> [generate_series int4, unnest text]
> 1|a
> 2|b
> 3|NULL
SELECT 1 WHERE generate_series(1, 2) = 1;
> ERROR 0A000

SELECT n, hashtext(left('a name of a lock with ümlauts', n)), hashtextextended(left('a name of a lock with ümlauts', n), (n % 3 - 1) * 5000000000) FROM unnest(ARRAY[0, 1, 4, 8, 9, 11, 12, 13, 29]) n;
> [n int4, hashtext int4, hashtextextended int8]
> 0|-1477818771|-75021989419856627
> 11|-1948397587|3235275292014689747
> 12|928601687|410286960437827805
> 13|1038803443|5148792961393943027
> 1|1075015857|3591986179850072241
> 29|1950326678|7836848969260117113
> 4|1757170010|-2785985179662136998
> 8|-367711799|-8413601124482227900
> 9|-1860106397|395281503690985016
SELECT greatest(0, 0.000), greatest(1.0, 1, 0), least(0, 0.000), least(1.0, 1);
> [greatest numeric, greatest numeric, least numeric, least numeric]
> 0|1.0|0|1.0
