-- What DuckDB, PostGraphile, NetBox and monitors ask for.

CREATE TABLE part (a int);
> CREATE TABLE
INSERT INTO part VALUES (1), (1), (2);
> INSERT 0 3
SELECT count(*) FROM part WHERE ctid BETWEEN '(0,0)'::tid AND '(4294967295,0)'::tid;
> [count int8]
> 3
SELECT count(*) FILTER (WHERE ctid BETWEEN '(0,0)' AND '(1000,0)'), count(*) FILTER (WHERE ctid >= '(1000,0)') FROM part;
> [count int8, count int8]
> 3|0
DELETE FROM part WHERE ctid NOT IN (SELECT min(ctid) FROM part GROUP BY a);
> DELETE 1
SELECT count(*) FROM part x, part y WHERE x.ctid = y.ctid::text::tid;
> [count int8]
> 2
SELECT '(7,0)'::tid, pg_typeof(ctid) FROM part;
> [tid tid, pg_typeof regtype]
> (7,0)|tid
> (7,0)|tid
SELECT '''(7,0)'''::tid;
> [tid tid]
> (7,0)
SELECT '(7)'::tid;
> ERROR 22P02

CREATE VIEW simple AS SELECT a FROM part;
> CREATE VIEW
CREATE VIEW computed AS SELECT a + 1 AS b FROM part;
> CREATE VIEW
CREATE VIEW total AS SELECT sum(a) FROM part;
> CREATE VIEW
CREATE FUNCTION ignore() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
> CREATE FUNCTION
CREATE TRIGGER ignore INSTEAD OF INSERT ON total FOR EACH ROW EXECUTE FUNCTION ignore();
> CREATE TRIGGER
SELECT relname, pg_relation_is_updatable(oid, true), pg_relation_is_updatable(oid, false) FROM pg_class WHERE relname IN ('part', 'simple', 'computed', 'total');
> [relname name, pg_relation_is_updatable int4, pg_relation_is_updatable int4]
> computed|16|16
> part|28|28
> simple|28|28
> total|8|0

SELECT text::macaddr8, trunc(text::macaddr8), ~text::macaddr8 FROM unnest(ARRAY['08:00:2B:01:02:03:04:05', '08002b-010203', '0800.2b01.0203.0405']) text;
> [text macaddr8, trunc macaddr8, ?column? macaddr8]
> 08:00:2b:01:02:03:04:05|08:00:2b:00:00:00:00:00|f7:ff:d4:fe:fd:fc:fb:fa
> 08:00:2b:01:02:03:04:05|08:00:2b:00:00:00:00:00|f7:ff:d4:fe:fd:fc:fb:fa
> 08:00:2b:ff:fe:01:02:03|08:00:2b:00:00:00:00:00|f7:ff:d4:00:01:fe:fd:fc
SELECT '08:00:2b:01:02:03'::macaddr::macaddr8::macaddr;
> [macaddr macaddr]
> 08:00:2b:01:02:03
SELECT '08:00:2b:01:02:03:04:05'::macaddr8::macaddr;
> ERROR 22003
SELECT '08:00-2b:01:02:03:04:05'::macaddr8;
> ERROR 22P02

CREATE COLLATION numbers (provider = icu, locale = 'und-u-kn-true');
> CREATE COLLATION
CREATE COLLATION numbers (provider = icu, locale = 'de');
> ERROR 42710
CREATE COLLATION IF NOT EXISTS numbers (provider = icu, locale = 'de');
> CREATE COLLATION
CREATE TABLE ports (name text COLLATE numbers UNIQUE, plain text);
> CREATE TABLE
INSERT INTO ports VALUES ('eth10', 'eth10'), ('eth2', 'eth2'), ('Eth3', 'Eth3');
> INSERT 0 3
SELECT name FROM ports ORDER BY name;
> [name text]
> eth2
> Eth3
> eth10
SELECT max(name), max(plain COLLATE "C"), count(*) FILTER (WHERE name < 'eth9') FROM ports;
> [max text, max text, count int8]
> eth10|eth2|2
CREATE VIEW sorted AS SELECT plain COLLATE numbers AS name FROM ports;
> CREATE VIEW
SELECT name FROM sorted ORDER BY 1 DESC;
> [name text]
> eth10
> Eth3
> eth2
CREATE INDEX by_number ON ports (plain COLLATE numbers);
> CREATE INDEX
SELECT pg_get_indexdef('by_number'::regclass, 0, true);
> [pg_get_indexdef text]
> CREATE INDEX by_number ON ports USING btree (plain COLLATE numbers)
SELECT collname, collprovider, pg_collation_is_visible(c.oid) FROM pg_attribute JOIN pg_collation c ON c.oid = attcollation WHERE attrelid = 'ports'::regclass AND attnum = 1;
> [collname name, collprovider char, pg_collation_is_visible bool]
> numbers|i|t
SELECT collation_name FROM information_schema.columns WHERE table_name = 'ports';
> [collation_name name]
> NULL
> numbers

ALTER COLLATION public.numbers OWNER TO CURRENT_USER;
> ALTER COLLATION
DROP COLLATION numbers;
> ERROR 2BP01
CREATE COLLATION "de_LU" (provider = icu, locale = 'de-u-kn-true');
> CREATE COLLATION
SELECT 'a10' < 'a9' COLLATE "de_LU";
> [?column? bool]
> f
DROP COLLATION "de_LU";
> DROP COLLATION
DROP COLLATION "de_LU";
> ERROR 42704
DROP COLLATION IF EXISTS "de_LU";
> DROP COLLATION

-- A function of a user may have the name of one in an extension that the database lacks.
CREATE FUNCTION nlevel(text) RETURNS int LANGUAGE sql AS 'SELECT 42';
> CREATE FUNCTION
SELECT nlevel('a.b');
> [nlevel int4]
> 42

-- The text of a multirange depends on DateStyle.
CREATE TABLE stays (days datemultirange);
> CREATE TABLE
CREATE INDEX ON stays ((days::text));
> ERROR 42P17

SELECT current_setting('max_connections')::int > 0, current_setting('wal_level'), current_setting('shared_buffers') IS NOT NULL;
> [?column? bool, current_setting text, ?column? bool]
> t|replica|t
SELECT * FROM pg_timezone_names WHERE name IN ('Asia/Kolkata', 'UTC');
> [name text, abbrev text, utc_offset interval, is_dst bool]
> Asia/Kolkata|IST|05:30:00|f
> UTC|UTC|00:00:00|f
PREPARE one (int, text) AS SELECT $1, $2;
> PREPARE
SELECT name, rtrim(statement, ';'), parameter_types, from_sql, prepare_time <= now() FROM pg_prepared_statements;
> [name text, rtrim text, parameter_types _regtype, from_sql bool, ?column? bool]
> one|PREPARE one (int, text) AS SELECT $1, $2|{integer,text}|t|t
DEALLOCATE one;
> DEALLOCATE
SELECT count(*) FROM pg_prepared_statements;
> [count int8]
> 0

SET TimeZone = 'Europe/Berlin';
> SET
CREATE VIEW dates AS SELECT '1997-12-07'::date AS d, '1997-12-07 07:37:16.5'::timestamp AS t, '1997-07-07 07:37:16+00'::timestamptz AS z, '0044-03-15 BC'::timestamp AS old;
> CREATE VIEW
SET DateStyle = 'SQL, DMY';
> SET
SELECT *, '01/02/03'::date - '2003-01-01', '20030201'::date, to_json(dates) FROM dates;
> [d date, t timestamp, z timestamptz, old timestamp, ?column? int4, date date, to_json json]
> 07/12/1997|07/12/1997 07:37:16.5|07/07/1997 09:37:16 CEST|15/03/0044 00:00:00 BC|31|01/02/2003|{"d":"1997-12-07","t":"1997-12-07T07:37:16.5","z":"1997-07-07T09:37:16+02:00","old":"0044-03-15T00:00:00 BC"}
SET DateStyle = Postgres;
> SET
SELECT *, current_setting('DateStyle') FROM dates;
> [d date, t timestamp, z timestamptz, old timestamp, current_setting text]
> 07-12-1997|Sun 07 Dec 07:37:16.5 1997|Mon 07 Jul 09:37:16 1997 CEST|Fri 15 Mar 00:00:00 0044 BC|Postgres, DMY
SET DateStyle = US;
> SET
SELECT *, z::text::timestamptz = z FROM dates;
> [d date, t timestamp, z timestamptz, old timestamp, ?column? bool]
> 12-07-1997|Sun Dec 07 07:37:16.5 1997|Mon Jul 07 09:37:16 1997 CEST|Fri Mar 15 00:00:00 0044 BC|t
SET DateStyle = German;
> SET
SELECT *, current_setting('DateStyle'), daterange(d, NULL) FROM dates;
> [d date, t timestamp, z timestamptz, old timestamp, current_setting text, daterange daterange]
> 07.12.1997|07.12.1997 07:37:16.5|07.07.1997 09:37:16 CEST|15.03.0044 00:00:00 BC|German, DMY|[07.12.1997,)
SET DateStyle = ISO, YMD;
> SET
SELECT '01/02/03'::date, '99-Jan-08'::date, 'January 8, 1999'::date, '990108'::date;
> [date date, date date, date date, date date]
> 2001-02-03|1999-01-08|1999-01-08|1999-01-08
SELECT '1/18/1999'::date;
> ERROR 22008
SET DateStyle = 'SQL, German';
> ERROR 22023
RESET DateStyle;
> RESET
SHOW DateStyle;
> [DateStyle text]
> ISO, MDY
SELECT grantee = 0, grantor = relowner, privilege_type, is_grantable FROM pg_class, aclexplode(acldefault('f', relowner)) WHERE relname = 'ports' ORDER BY 1;
> [?column? bool, ?column? bool, privilege_type text, is_grantable bool]
> f|t|EXECUTE|f
> t|t|EXECUTE|f
SELECT privilege_type FROM pg_class, aclexplode(acldefault('r', relowner)) WHERE relname = 'ports' ORDER BY 1;
> [privilege_type text]
> DELETE
> INSERT
> REFERENCES
> SELECT
> TRIGGER
> TRUNCATE
> UPDATE
SELECT count(*) FROM pg_attribute, aclexplode(attacl) WHERE attrelid = 'ports'::regclass;
> [count int8]
> 0
CREATE INDEX falling ON ports (plain DESC);
> CREATE INDEX
SELECT pg_index_column_has_property('falling'::regclass, 1, 'asc'), pg_index_column_has_property('falling'::regclass, 1, 'nulls_first'), pg_index_column_has_property('falling'::regclass, 2, 'asc');
> [pg_index_column_has_property bool, pg_index_column_has_property bool, pg_index_column_has_property bool]
> f|t|NULL
CREATE DOMAIN label AS text COLLATE numbers;
> CREATE DOMAIN
SELECT 'a10'::label < 'a9'::label;
> [?column? bool]
> f
SELECT DISTINCT typtype, typcategory, typrelid = c.oid FROM pg_class c LEFT JOIN pg_type t ON t.oid = reltype WHERE relkind IN ('r', 'v');
> [typtype char, typcategory char, ?column? bool]
> c|C|t
