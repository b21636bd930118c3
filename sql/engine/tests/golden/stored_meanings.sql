-- A stored body follows the objects that it names.
CREATE TABLE stock (free int, held int);
> CREATE TABLE
INSERT INTO stock VALUES (7, 2);
> INSERT 0 1
CREATE FUNCTION free_items() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT free FROM stock; END;
> CREATE FUNCTION
ALTER TABLE stock RENAME free TO spare;
> ALTER TABLE
ALTER TABLE stock RENAME held TO free;
> ALTER TABLE
ALTER TABLE stock RENAME TO store;
> ALTER TABLE
SELECT free_items();
> [free_items int4]
> 7
CREATE FUNCTION fee(amount int) RETURNS int LANGUAGE sql RETURN amount * 2;
> CREATE FUNCTION
CREATE FUNCTION usual_fee() RETURNS int LANGUAGE sql RETURN fee(5);
> CREATE FUNCTION
ALTER FUNCTION fee RENAME TO old_fee;
> ALTER FUNCTION
CREATE FUNCTION fee(amount int) RETURNS int LANGUAGE sql RETURN amount * 100;
> CREATE FUNCTION
SELECT usual_fee();
> [usual_fee int4]
> 10
DROP FUNCTION old_fee;
> ERROR 2BP01
DROP TABLE store;
> ERROR 2BP01
ALTER TABLE store DROP COLUMN spare;
> ERROR 2BP01
DROP TABLE store CASCADE;
> DROP TABLE
SELECT free_items();
> ERROR 42883

-- A literal keeps the time zone in which it was read.
SET timezone = 'Asia/Tokyo';
> SET
CREATE FUNCTION opening() RETURNS timestamptz LANGUAGE sql RETURN '2024-01-01 09:00'::timestamptz;
> CREATE FUNCTION
CREATE TABLE shift (id int, begins timestamptz DEFAULT '2024-01-01 12:00');
> CREATE TABLE
PREPARE closing AS SELECT '2024-01-01 18:00'::timestamptz;
> PREPARE
SET timezone = 'UTC';
> SET
SELECT opening();
> [opening timestamptz]
> 2024-01-01 00:00:00+00
INSERT INTO shift (id) VALUES (1) RETURNING begins;
> [begins timestamptz]
> 2024-01-01 03:00:00+00
EXECUTE closing;
> [timestamptz timestamptz]
> 2024-01-01 09:00:00+00

-- Each city has its own history.
SELECT '1960-07-01 12:00+00'::timestamptz AT TIME ZONE 'Europe/Oslo', '1947-07-01 12:00+00'::timestamptz AT TIME ZONE 'Europe/Stockholm';
> [timezone timestamp, timezone timestamp]
> 1960-07-01 14:00:00|1947-07-01 13:00:00
SELECT '1949-07-01 12:00+00'::timestamptz AT TIME ZONE 'Europe/Copenhagen', '1939-07-01 12:00+00'::timestamptz AT TIME ZONE 'Europe/Amsterdam';
> [timezone timestamp, timezone timestamp]
> 1949-07-01 13:00:00|1939-07-01 13:20:00
SELECT '1965-01-02 00:00+00'::timestamptz AT TIME ZONE 'Atlantic/Reykjavik';
> [timezone timestamp]
> 1965-01-01 23:00:00

-- A view needs the key by which it groups, and the columns of a function's rows.
CREATE TABLE keyed (a int PRIMARY KEY, b int);
> CREATE TABLE
CREATE VIEW by_key AS SELECT a, b FROM keyed GROUP BY a;
> CREATE VIEW
ALTER TABLE keyed DROP CONSTRAINT keyed_pkey;
> ERROR 2BP01
ALTER TABLE keyed DROP CONSTRAINT keyed_pkey CASCADE;
> ALTER TABLE
SELECT * FROM by_key;
> ERROR 42P01
CREATE FUNCTION all_keyed() RETURNS SETOF keyed LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT * FROM keyed; END';
> CREATE FUNCTION
CREATE VIEW keyed_rows AS SELECT * FROM all_keyed();
> CREATE VIEW
ALTER TABLE keyed DROP COLUMN b;
> ERROR 2BP01
