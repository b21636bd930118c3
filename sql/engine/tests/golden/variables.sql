-- SET, SHOW, current_setting and set_config.

-- Values and their spellings.
SHOW DateStyle;
> [DateStyle text]
> ISO, MDY
SHOW transaction isolation level;
> [transaction_isolation text]
> read committed
SHOW standard_conforming_strings;
> [standard_conforming_strings text]
> on
SHOW search_path;
> [search_path text]
> "$user", public
SHOW max_identifier_length;
> [max_identifier_length text]
> 63
SET statement_timeout = 90000;
> SET
SHOW statement_timeout;
> [statement_timeout text]
> 90s
SET statement_timeout TO '2 min';
> SET
SELECT current_setting('statement_timeout');
> [current_setting text]
> 2min
SELECT setting, unit, vartype FROM pg_settings WHERE name = 'statement_timeout';
> [setting text, unit text, vartype text]
> 120000|ms|integer
RESET statement_timeout;
> RESET
SHOW statement_timeout;
> [statement_timeout text]
> 0
SET work_mem = '2048kB';
> SET
SHOW work_mem;
> [work_mem text]
> 2MB
SET client_encoding = 'utf-8';
> SET
SHOW client_encoding;
> [client_encoding text]
> UTF8
SET datestyle = iso, mdy;
> SET
SET synchronous_commit = false;
> SET
SHOW synchronous_commit;
> [synchronous_commit text]
> off
SET TIME ZONE 'UTC';
> SET
SHOW timezone;
> [TimeZone text]
> UTC
SET search_path = "$user", 'a b', PUBLIC;
> SET
SHOW search_path;
> [search_path text]
> "$user", "a b", public
SELECT current_schema, current_schemas(true), current_schemas(false);
> [current_schema name, current_schemas _name, current_schemas _name]
> public|{pg_catalog,public}|{public}
SELECT set_config('search_path', 'nowhere, pg_catalog', false);
> [set_config text]
> nowhere, pg_catalog
SELECT current_schemas(true);
> [current_schemas _name]
> {pg_catalog}
SELECT set_config('search_path', '', false);
> [set_config text]
>
SELECT current_schema;
> [current_schema name]
> NULL
RESET ALL;
> RESET
SHOW search_path;
> [search_path text]
> "$user", public

-- Errors.
SHOW nothing_at_all;
> ERROR 42704
SET nothing_at_all = 1;
> ERROR 42704
SET server_version = '16';
> ERROR 55P02
SET lock_timeout = 'soon';
> ERROR 22023
SET lock_timeout = -1;
> ERROR 22023
SET lock_timeout = 1, 2;
> ERROR 22023
SET enable_seqscan = maybe;
> ERROR 22023
SET default_transaction_isolation = 'chaos';
> ERROR 22023
SET timezone = 'Nowhere/Land';
> ERROR 22023
SELECT current_setting('app.missing');
> ERROR 42704
SELECT current_setting('app.missing', true);
> [current_setting text]
> NULL
SELECT set_config(NULL, 'x', false);
> ERROR 22004

-- The lifetime of a value.
BEGIN;
> BEGIN
SET lock_timeout = '1s';
> SET
SET LOCAL statement_timeout = '1h';
> SET
SAVEPOINT a;
> SAVEPOINT
SET lock_timeout = '2s';
> SET
ROLLBACK TO a;
> ROLLBACK
SELECT current_setting('lock_timeout'), current_setting('statement_timeout');
> [current_setting text, current_setting text]
> 1s|1h
COMMIT;
> COMMIT
SELECT current_setting('lock_timeout'), current_setting('statement_timeout');
> [current_setting text, current_setting text]
> 1s|0
BEGIN;
> BEGIN
SET lock_timeout = '3s';
> SET
ROLLBACK;
> ROLLBACK
SHOW lock_timeout;
> [lock_timeout text]
> 1s
BEGIN;
> BEGIN
SELECT set_config('app.tenant', '7', true), current_setting('app.tenant');
> [set_config text, current_setting text]
> 7|7
SHOW app.tenant;
> [app.tenant text]
> 7
COMMIT;
> COMMIT
SHOW app.tenant;
> [app.tenant text]
>
SELECT set_config('app.tenant', n::text, false) FROM generate_series(1, 3) n;
> [set_config text]
> 1
> 2
> 3
SHOW app.tenant;
> [app.tenant text]
> 3
SELECT set_config('app.tenant', '9', false), 1 / (n - 1) FROM generate_series(1, 1) n;
> ERROR 22012
SHOW app.tenant;
> [app.tenant text]
> 3
SELECT set_config('lock_timeout', NULL, false);
> [set_config text]
> 0

-- The modes of transactions.
BEGIN;
> BEGIN
SET default_transaction_isolation = 'serializable';
> SET
SHOW transaction_isolation;
> [transaction_isolation text]
> read committed
COMMIT;
> COMMIT
SHOW transaction_isolation;
> [transaction_isolation text]
> serializable
BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY;
> BEGIN
SELECT current_setting('transaction_isolation'), current_setting('transaction_read_only');
> [current_setting text, current_setting text]
> repeatable read|on
COMMIT;
> COMMIT
SELECT current_setting('transaction_isolation'), current_setting('transaction_read_only');
> [current_setting text, current_setting text]
> serializable|off
SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY;
> SET
CREATE TABLE refused (a int);
> ERROR 25006
RESET ALL;
> RESET
SELECT current_setting('transaction_isolation'), current_setting('transaction_read_only');
> [current_setting text, current_setting text]
> read committed|off

SET bytea_output TO escape;
> SET
SELECT '\x00415c1f207e7fff'::bytea, ARRAY['\x005c'::bytea], to_json('\x0041'::bytea), '\x0a'::bytea::text;
> [bytea bytea, array _bytea, to_json json, text text]
> \000A\\\037 ~\177\377|{"\\000\\\\"}|"\\000A"|\012
RESET bytea_output;
> RESET
