-- Values whose answers depend on the planner or on the session's settings.

-- Case follows the locale C.UTF-8, and the order stays that of the bytes.
SELECT upper('привет'), 'Émile' ILIKE 'émile', 'é' < 'z', current_setting('lc_ctype');
> [upper text, ?column? bool, ?column? bool, current_setting text]
> ПРИВЕТ|t|f|C.UTF-8
SELECT datcollate, datctype FROM pg_database WHERE datname = current_database();
> [datcollate text, datctype text]
> C|C.UTF-8

-- A date may lie beyond all timestamps.
SELECT d > timestamp '294276-12-31', d < timestamp 'infinity', timestamptz '2024-01-01' < d, d BETWEEN now() AND now() FROM (VALUES (date '300000-01-01')) v (d);
> [?column? bool, ?column? bool, ?column? bool, ?column? bool]
> t|t|t|f
SELECT date 'infinity' = timestamp 'infinity', date '2024-01-01' = timestamp '2024-01-01', NULL::date < now();
> [?column? bool, ?column? bool, ?column? bool]
> t|t|NULL
SELECT date '300000-01-01'::timestamp;
> ERROR 22008
SELECT variance(x) FROM (VALUES (5e131071), (5e131071 + 1)) v (x);
> [variance numeric]
> 0.50000000000000000000
SELECT (array_append('[0:1]={1,2}'::int[], 3))[1], array_append('1 2'::int2vector, 3::int2);
> [array_append int4, array_append _int2]
> 2|[0:2]={1,2,3}

-- A prepared statement follows a change of the style.
PREPARE shown AS SELECT interval '1 day 2 hours'::text AS text;
> PREPARE
EXECUTE shown;
> [text text]
> 1 day 02:00:00
SET intervalstyle = iso_8601;
> SET
EXECUTE shown;
> [text text]
> P1DT2H
SELECT interval '1 year 90 min', ARRAY[interval '-1.5 sec'], to_json(interval '1 day');
> [interval interval, array _interval, to_json json]
> P1YT1H30M|{PT-1.5S}|"P1D"
SET intervalstyle = 'SQL_STANDARD';
> SET
SELECT interval '-1 2:03:04', interval '-1 +2:03:04';
> [interval interval, interval interval]
> -1 2:03:04|+0-0 -1 +2:03:04
SET intervalstyle = postgres_verbose;
> SET
SELECT interval '-1 2:03:04';
> [interval interval]
> @ 1 day -2 hours -3 mins -4 secs ago
SET intervalstyle = other;
> ERROR 22023
RESET intervalstyle;
> RESET

SET TIME ZONE INTERVAL '+00:00' HOUR TO MINUTE;
> SET
SHOW timezone;
> [TimeZone text]
> <+00>-00
SET TIME ZONE INTERVAL '-03:30:59' HOUR TO MINUTE;
> SET
SELECT current_setting('timezone'), timestamptz '2024-01-01 00:00+00';
> [current_setting text, timestamptz timestamptz]
> <-03:30>+03:30|2023-12-31 20:30:00-03:30
SET TIME ZONE INTERVAL '5' HOUR;
> SET
SHOW timezone;
> [TimeZone text]
> <+05>-05
SET TIME ZONE INTERVAL '90' MINUTE;
> SET
SHOW timezone;
> [TimeZone text]
> <+01:30>-01:30
SET TIME ZONE INTERVAL (0) '2 hours 1 sec';
> SET
SHOW timezone;
> [TimeZone text]
> <+02:00:01>-02:00:01
SET TIME ZONE INTERVAL '1 day';
> ERROR 22023
SET TIME ZONE INTERVAL '1' DAY;
> ERROR 42601
SET TIME ZONE INTERVAL 'soon';
> ERROR 22007
