CREATE DOMAIN positive AS int NOT NULL DEFAULT 1 CHECK (VALUE > 0);
> CREATE DOMAIN
CREATE DOMAIN small AS positive CONSTRAINT below CHECK (VALUE < 10);
> CREATE DOMAIN
CREATE DOMAIN code AS varchar(3) CHECK (VALUE ~ '^[a-z]+$');
> CREATE DOMAIN
SELECT 5::positive, 5::small + 20, 'ab'::code, NULL::code;
> [positive int4, ?column? int4, code varchar, code varchar]
> 5|25|ab|NULL
SELECT 0::positive;
> ERROR 23514
SELECT NULL::positive;
> ERROR 23502
SELECT 0::small;
> ERROR 23514
SELECT 10::small;
> ERROR 23514
CREATE TABLE stock (id positive PRIMARY KEY, amount small, code code);
> CREATE TABLE
INSERT INTO stock (code) VALUES ('a') RETURNING *;
> [id int4, amount int4, code varchar]
> 1|1|a
INSERT INTO stock VALUES (2, 10, 'a');
> ERROR 23514
INSERT INTO stock VALUES (2, NULL, 'a');
> ERROR 23502
INSERT INTO stock VALUES (2, 2, 'abcd');
> ERROR 22001
INSERT INTO stock VALUES (2, 9, NULL);
> INSERT 0 1
UPDATE stock SET amount = amount + 1;
> ERROR 23514
UPDATE stock SET code = 'A';
> ERROR 23514
ALTER DOMAIN positive ADD CONSTRAINT odd CHECK (VALUE % 2 = 1);
> ERROR 23514
ALTER DOMAIN positive ADD CONSTRAINT odd CHECK (VALUE % 2 = 1) NOT VALID;
> ALTER DOMAIN
INSERT INTO stock VALUES (4, 1, 'a');
> ERROR 23514
ALTER DOMAIN positive VALIDATE CONSTRAINT odd;
> ERROR 23514
ALTER DOMAIN positive DROP CONSTRAINT odd;
> ALTER DOMAIN
ALTER DOMAIN code SET NOT NULL;
> ERROR 23502
ALTER DOMAIN code SET DEFAULT 'zz';
> ALTER DOMAIN
ALTER TABLE stock ADD COLUMN spare positive, ADD COLUMN plain int DEFAULT 0;
> ALTER TABLE
ALTER TABLE stock ALTER plain TYPE positive;
> ERROR 23514
INSERT INTO stock (id) VALUES (4);
> INSERT 0 1
SELECT * FROM stock ORDER BY id;
> [id int4, amount int4, code varchar, spare int4, plain int4]
> 1|1|a|1|0
> 2|9|NULL|1|0
> 4|1|zz|1|0
SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'stock'::regclass AND attnum > 0 ORDER BY attnum;
> [attname name, format_type text]
> id|positive
> amount|small
> code|code
> spare|positive
> plain|integer
SELECT column_name, data_type, domain_name, udt_name, is_nullable, character_maximum_length FROM information_schema.columns WHERE table_name = 'stock' AND column_name <> 'amount' ORDER BY ordinal_position;
> [column_name name, data_type varchar, domain_name name, udt_name name, is_nullable varchar, character_maximum_length int4]
> id|integer|positive|int4|NO|NULL
> code|character varying|code|varchar|YES|3
> spare|integer|positive|int4|NO|NULL
> plain|integer|NULL|int4|YES|NULL
SELECT typname, typtype, typcategory, format_type(typbasetype, typtypmod), typnotnull, typdefault FROM pg_type WHERE typtype = 'd' AND typnamespace = 'public'::regnamespace ORDER BY 1;
> [typname name, typtype char, typcategory char, format_type text, typnotnull bool, typdefault text]
> code|d|S|character varying(3)|f|'zz'::character varying
> positive|d|N|integer|t|1
> small|d|N|positive|f|1
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE contypid <> 0 AND conname <> 'below' AND connamespace = 'public'::regnamespace ORDER BY 1;
> [conname name, pg_get_constraintdef text]
> code_check|CHECK (((VALUE)::text ~ '^[a-z]+$'::text))
> positive_check|CHECK ((VALUE > 0))
CREATE FUNCTION half(n positive) RETURNS positive LANGUAGE plpgsql AS $$ DECLARE h small := 1; BEGIN h := greatest(n / 2, 1); RETURN n / 2; END $$;
> CREATE FUNCTION
SELECT half(4);
> [half int4]
> 2
SELECT half(0);
> ERROR 23514
SELECT half(1);
> ERROR 23514
SELECT half(40);
> ERROR 23514
DROP DOMAIN code;
> ERROR 2BP01
DROP DOMAIN code CASCADE;
> DROP DOMAIN
CREATE TYPE mood AS ENUM ('sad', 'ok');
> CREATE TYPE
CREATE TYPE address AS (street text, number positive, zip varchar(4), mood mood);
> CREATE TYPE
CREATE TYPE address AS (a int);
> ERROR 42710
CREATE TYPE twice AS (a int, a int);
> ERROR 42701
DROP DOMAIN address;
> ERROR 42809
CREATE TABLE person (id int PRIMARY KEY, home address, earlier address[]);
> CREATE TABLE
INSERT INTO person VALUES (1, ROW('Main St, 1', 5, '12', 'ok'), ARRAY[ROW('a', 1, NULL, 'sad')::address]), (2, '("x ""y""",7,,)', '{"(b,2,,)"}'), (3, NULL, NULL);
> INSERT 0 3
INSERT INTO person VALUES (4, ROW('a', 0, '1', 'ok'));
> ERROR 23514
INSERT INTO person VALUES (4, ROW('a', 1, '12345', 'ok'));
> ERROR 22001
INSERT INTO person VALUES (4, '(a,1)');
> ERROR 22P02
INSERT INTO person VALUES (4, ROW('a', 1));
> ERROR 42846
SELECT * FROM person ORDER BY id;
> [id int4, home enum, earlier enum]
> 1|("Main St, 1",5,12,ok)|{"(a,1,,sad)"}
> 2|("x ""y""",7,,)|{"(b,2,,)"}
> 3|NULL|NULL
SELECT (home).street, (home).mood > 'sad', earlier[1].number, home IS NULL, to_json(home) FROM person ORDER BY id;
> [street text, ?column? bool, number int4, ?column? bool, to_json json]
> Main St, 1|t|1|f|{"street":"Main St, 1","number":5,"zip":"12","mood":"ok"}
> x "y"|NULL|2|f|{"street":"x \"y\"","number":7,"zip":null,"mood":null}
> NULL|NULL|NULL|t|NULL
SELECT (home).* FROM person WHERE home = ROW('Main St, 1', 5, '12', 'ok')::address;
> [street text, number int4, zip varchar, mood enum]
> Main St, 1|5|12|ok
SELECT id FROM person ORDER BY home DESC;
> [id int4]
> 3
> 2
> 1
SELECT e.street FROM person, unnest(earlier) e ORDER BY 1;
> [street text]
> a
> b
SELECT (home).nothing FROM person;
> ERROR 42703
ALTER TYPE address ADD ATTRIBUTE country text;
> ALTER TYPE
ALTER TYPE address RENAME ATTRIBUTE zip TO postcode;
> ALTER TYPE
ALTER TYPE mood RENAME VALUE 'ok' TO 'fine';
> ALTER TYPE
SELECT home, (home).postcode, (home).country FROM person ORDER BY id;
> [home enum, postcode varchar, country text]
> ("Main St, 1",5,12,fine,)|12|NULL
> ("x ""y""",7,,,)|NULL|NULL
> NULL|NULL|NULL
SELECT t.typtype, c.relkind, a.attname, format_type(a.atttypid, a.atttypmod) FROM pg_type t JOIN pg_class c ON c.oid = t.typrelid JOIN pg_attribute a ON a.attrelid = c.oid WHERE t.oid = 'address'::regtype ORDER BY a.attnum;
> [typtype char, relkind char, attname name, format_type text]
> c|c|street|text
> c|c|number|positive
> c|c|postcode|character varying(4)
> c|c|mood|mood
> c|c|country|text
SELECT (NULL::stock).id, '(1,2,3,4)'::stock, s::stock FROM stock s WHERE id = 1;
> [id int4, stock enum, s enum]
> NULL|(1,2,3,4)|(1,1,1,0)
DROP TYPE address;
> ERROR 2BP01
DROP TYPE address CASCADE;
> DROP TYPE
SELECT * FROM person ORDER BY id;
> [id int4]
> 1
> 2
> 3
CREATE FUNCTION shown(a int, INOUT b text DEFAULT 'x', VARIADIC c int[] DEFAULT '{}', OUT d stock) LANGUAGE plpgsql STABLE STRICT SECURITY DEFINER COST 5 SET search_path = public, pg_temp AS 'BEGIN END';
> CREATE FUNCTION
CREATE FUNCTION listed(anyelement) RETURNS TABLE (n int) LANGUAGE sql ROWS 3 AS 'SELECT 1';
> CREATE FUNCTION
CREATE PROCEDURE done(n int) LANGUAGE sql AS 'SELECT 1';
> CREATE PROCEDURE
COMMENT ON FUNCTION listed IS 'one row';
> COMMENT
SELECT oid::regprocedure, prokind, provolatile, pronargs, pronargdefaults, prorettype::regtype, proargmodes, proargnames, proconfig, obj_description(oid, 'pg_proc') FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY proname;
> [oid regprocedure, prokind char, provolatile char, pronargs int2, pronargdefaults int2, prorettype regtype, proargmodes _char, proargnames _text, proconfig _text, obj_description text]
> done(integer)|p|v|1|0|void|NULL|{n}|NULL|NULL
> half(positive)|f|v|1|0|positive|NULL|{n}|NULL|NULL
> listed(anyelement)|f|v|1|0|integer|{i,t}|{"",n}|NULL|one row
> shown(integer,text,integer[])|f|s|3|2|record|{i,b,v,o}|{a,b,c,d}|{"search_path=public, pg_temp"}|NULL
SELECT pg_get_function_arguments(oid), pg_get_function_identity_arguments(oid), pg_get_function_result(oid), replace(pg_get_functiondef(oid), E'\n', ' /') FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY proname;
> [pg_get_function_arguments text, pg_get_function_identity_arguments text, pg_get_function_result text, replace text]
> IN n integer|IN n integer|NULL|CREATE OR REPLACE PROCEDURE public.done(IN n integer) / LANGUAGE sql /AS $procedure$SELECT 1$procedure$ /
> n positive|n positive|positive|CREATE OR REPLACE FUNCTION public.half(n positive) / RETURNS positive / LANGUAGE plpgsql /AS $function$ DECLARE h small := 1; BEGIN h := greatest(n / 2, 1); RETURN n / 2; END $function$ /
> anyelement|anyelement|TABLE(n integer)|CREATE OR REPLACE FUNCTION public.listed(anyelement) / RETURNS TABLE(n integer) / LANGUAGE sql / ROWS 3 /AS $function$SELECT 1$function$ /
> a integer, INOUT b text DEFAULT 'x'::text, VARIADIC c integer[] DEFAULT '{}'::integer[], OUT d stock|a integer, INOUT b text, VARIADIC c integer[], OUT d stock|record|CREATE OR REPLACE FUNCTION public.shown(a integer, INOUT b text DEFAULT 'x'::text, VARIADIC c integer[] DEFAULT '{}'::integer[], OUT d stock) / RETURNS record / LANGUAGE plpgsql / STABLE STRICT SECURITY DEFINER COST 5 / SET search_path TO 'public', 'pg_temp' /AS $function$BEGIN END$function$ /
SELECT 'half'::regproc, 'done(int)'::regprocedure, to_regproc('nothing'), to_regprocedure('half(text)');
> [regproc regproc, regprocedure regprocedure, to_regproc regproc, to_regprocedure regprocedure]
> half|done(integer)|NULL|NULL
SELECT routine_name, routine_type, data_type, external_language, security_type FROM information_schema.routines WHERE routine_schema = 'public' AND routine_name <> 'half' ORDER BY 1;
> [routine_name name, routine_type varchar, data_type varchar, external_language varchar, security_type varchar]
> done|PROCEDURE|NULL|SQL|INVOKER
> listed|FUNCTION|integer|SQL|INVOKER
> shown|FUNCTION|record|PLPGSQL|DEFINER
SELECT parameter_name, parameter_mode, data_type, parameter_default FROM information_schema.parameters WHERE specific_name LIKE 'shown%' ORDER BY ordinal_position;
> [parameter_name name, parameter_mode varchar, data_type varchar, parameter_default varchar]
> a|IN|integer|NULL
> b|INOUT|text|'x'::text
> c|IN|ARRAY|'{}'::integer[]
> d|OUT|USER-DEFINED|NULL
