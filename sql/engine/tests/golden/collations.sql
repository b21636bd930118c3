CREATE TABLE w (id int, plain text, de text COLLATE "de-x-icu", sv varchar(9) COLLATE "sv-x-icu", c text COLLATE "C");
> CREATE TABLE
INSERT INTO w SELECT n, s, s, s, s FROM unnest(ARRAY['zebra', 'Äpfel', 'apple', 'Apple', 'öl', 'Orange', '_x', '10', '9', '', NULL]) WITH ORDINALITY u (s, n);
> INSERT 0 11
SELECT de FROM w ORDER BY de;
> [de text]
>
> _x
> 10
> 9
> Äpfel
> apple
> Apple
> öl
> Orange
> zebra
> NULL
SELECT sv FROM w ORDER BY 1 DESC;
> [sv varchar]
> NULL
> öl
> Äpfel
> zebra
> Orange
> Apple
> apple
> 9
> 10
> _x
>
SELECT plain FROM w ORDER BY plain COLLATE "und-x-icu", id;
> [plain text]
>
> _x
> 10
> 9
> Äpfel
> apple
> Apple
> öl
> Orange
> zebra
> NULL
SELECT de FROM w ORDER BY de COLLATE "C";
> [de text]
>
> 10
> 9
> Apple
> Orange
> _x
> apple
> zebra
> Äpfel
> öl
> NULL
SELECT de FROM w ORDER BY lower(de) || plain, id;
> [de text]
>
> _x
> 10
> 9
> Äpfel
> apple
> Apple
> öl
> Orange
> zebra
> NULL
SELECT DISTINCT lower(de) FROM w ORDER BY 1;
> [lower text]
>
> _x
> 10
> 9
> äpfel
> apple
> öl
> orange
> zebra
> NULL
SELECT DISTINCT ON (lower(sv)) sv FROM w ORDER BY lower(sv), sv DESC;
> [sv varchar]
>
> _x
> 10
> 9
> Apple
> Orange
> zebra
> Äpfel
> öl
> NULL
SELECT de, count(*) FROM w GROUP BY de ORDER BY de LIMIT 6;
> [de text, count int8]
> |1
> _x|1
> 10|1
> 9|1
> Äpfel|1
> apple|1
SELECT x FROM (SELECT sv::text AS x FROM w UNION SELECT 'Zoo') s ORDER BY x;
> [x text]
>
> _x
> 10
> 9
> apple
> Apple
> Orange
> zebra
> Zoo
> Äpfel
> öl
> NULL
SELECT de FROM w UNION ALL SELECT 'b' ORDER BY 1;
> [de text]
>
> _x
> 10
> 9
> Äpfel
> apple
> Apple
> b
> öl
> Orange
> zebra
> NULL
WITH c AS MATERIALIZED (SELECT CASE WHEN sv > '' THEN de END AS x FROM w) SELECT x FROM c ORDER BY x;
> [x text]
> _x
> 10
> 9
> Äpfel
> apple
> Apple
> öl
> Orange
> zebra
> NULL
> NULL
SELECT x FROM w, unnest(ARRAY[de]) x ORDER BY x;
> [x text]
>
> _x
> 10
> 9
> Äpfel
> apple
> Apple
> öl
> Orange
> zebra
> NULL
SELECT de FROM w ORDER BY ARRAY[de];
> [de text]
>
> _x
> 10
> 9
> Äpfel
> apple
> Apple
> öl
> Orange
> zebra
> NULL
SELECT id FROM w WHERE de BETWEEN 'a' AND 'b';
> [id int4]
> 2
> 3
> 4
SELECT id FROM w WHERE (sv, id) > ('z', 0);
> [id int4]
> 1
> 2
> 5
SELECT id FROM w WHERE de = 'apple' OR de IN ('öl', 'ZEBRA') OR de LIKE 'Or%';
> [id int4]
> 3
> 5
> 6
SELECT min(de), max(de), max(sv), max(c), max(plain COLLATE "sv-x-icu") FROM w WHERE id < 7;
> [min text, max text, max text, max text, max text]
> Äpfel|zebra|öl|öl|öl
SELECT greatest(de, 'B'), least(sv, 'B'), coalesce(de, '') < 'B' FROM w WHERE id IN (2, 3, 11);
> [greatest text, least varchar, ?column? bool]
> B|B|t
> B|B|t
> B|apple|t
SELECT string_agg(plain, ',' ORDER BY sv), string_agg(DISTINCT de, ',' ORDER BY de) FROM w;
> [string_agg text, string_agg text]
> ,_x,10,9,apple,Apple,Orange,zebra,Äpfel,öl|,_x,10,9,Äpfel,apple,Apple,öl,Orange,zebra
SELECT id, rank() OVER (ORDER BY de), max(de) OVER (ORDER BY id) FROM w ORDER BY id;
> [id int4, rank int8, max text]
> 1|10|zebra
> 2|5|zebra
> 3|6|zebra
> 4|7|zebra
> 5|8|zebra
> 6|9|zebra
> 7|2|zebra
> 8|3|zebra
> 9|4|zebra
> 10|1|zebra
> 11|11|zebra
SELECT (SELECT de FROM w WHERE id = 2) < 'b', 'ch' COLLATE "cs-x-icu" > 'd', 'a' COLLATE "en-US-x-icu" < 'B';
> [?column? bool, ?column? bool, ?column? bool]
> t|t|t
SELECT id FROM w WHERE de < plain;
> [id int4]
SELECT id FROM w WHERE de < sv;
> ERROR 42P22
SELECT max(de || sv) FROM w;
> ERROR 42P22
SELECT id FROM w WHERE de < sv COLLATE "C";
> [id int4]
SELECT 'a' COLLATE "C" < 'b' COLLATE "POSIX";
> ERROR 42P21
SELECT 'a' COLLATE "C" || 'b' COLLATE "POSIX";
> ERROR 42P21
SELECT 1 COLLATE "C";
> ERROR 42804
SELECT 'a' COLLATE nothing;
> ERROR 42704

-- An index never gives the order of bytes where a locale applies.
CREATE INDEX i ON w (de);
> CREATE INDEX
CREATE UNIQUE INDEX j ON w (plain COLLATE "sv-x-icu" DESC);
> CREATE INDEX
SELECT de FROM w WHERE de > 'b' ORDER BY de LIMIT 2;
> [de text]
> öl
> Orange
SELECT min(de) FROM w WHERE de > 'A';
> [min text]
> Äpfel
SELECT pg_get_indexdef(indexrelid), collname FROM pg_index JOIN pg_collation c ON c.oid = indcollation[0] WHERE indrelid = 'w'::regclass;
> [pg_get_indexdef text, collname name]
> CREATE INDEX i ON public.w USING btree (de)|de-x-icu
> CREATE UNIQUE INDEX j ON public.w USING btree (plain COLLATE "sv-x-icu" DESC)|sv-x-icu
ALTER TABLE w ADD CHECK (c COLLATE "de-x-icu" < 'Zz');
> ALTER TABLE
INSERT INTO w (c) VALUES ('zzz');
> ERROR 23514
ALTER TABLE w ALTER de TYPE text COLLATE "sv-x-icu";
> ALTER TABLE
CREATE TABLE copy AS SELECT de, plain FROM w;
> SELECT 11
SELECT max(de), max(plain) FROM copy;
> [max text, max text]
> öl|öl
SELECT attname, collname, collisdeterministic FROM pg_attribute JOIN pg_collation c ON c.oid = attcollation WHERE attrelid = 'copy'::regclass;
> [attname name, collname name, collisdeterministic bool]
> de|sv-x-icu|t
> plain|default|t
SELECT column_name, collation_name FROM information_schema.columns WHERE table_name = 'w';
> [column_name name, collation_name name]
> c|C
> de|sv-x-icu
> id|NULL
> plain|NULL
> sv|sv-x-icu

-- DISTINCT orders the arguments of an aggregate, and USING takes the collation of one side.
CREATE TABLE letters (s text COLLATE "en-x-icu", p text);
> CREATE TABLE
INSERT INTO letters VALUES ('a', 'a'), ('B', 'B'), ('c', 'c'), ('A', 'A'), ('a', NULL), (NULL, NULL);
> INSERT 0 6
SELECT string_agg(DISTINCT s, ','), array_agg(DISTINCT s), count(DISTINCT s), max(DISTINCT s), json_agg(DISTINCT s) FROM letters;
> [string_agg text, array_agg _text, count int8, max text, json_agg json]
> a,A,B,c|{a,A,B,c,NULL}|4|c|["a", "A", "B", "c", null]
SELECT s FROM (SELECT p AS s FROM letters) t JOIN letters USING (s) ORDER BY s;
> [s text]
> A
> B
> a
> a
> c
SELECT s FROM (SELECT p AS s FROM letters) t RIGHT JOIN letters USING (s) ORDER BY s;
> [s text]
> a
> a
> A
> B
> c
> NULL
SELECT s FROM letters ORDER BY 1::int, s DESC;
> [s text]
> NULL
> c
> B
> A
> a
> a

-- Case follows the collation.
SELECT lower('IRMAK' COLLATE "tr-x-icu"), upper('istanbul' COLLATE "tr-x-icu"), upper('fuß' COLLATE "de-x-icu"), lower('É' COLLATE "C");
> [lower text, upper text, upper text, lower text]
> ırmak|İSTANBUL|FUSS|É
SELECT 'IRMAK' COLLATE "tr-x-icu" ILIKE 'ırmak', 'É' COLLATE "C" ILIKE 'é', initcap('izmir ırmak' COLLATE "tr-x-icu"), initcap('élan vital' COLLATE "C");
> [?column? bool, ?column? bool, initcap text, initcap text]
> t|f|İzmir Irmak|éLan Vital
SELECT 'é' COLLATE "C" ~ '^[[:alpha:]]$', 'é' COLLATE "de-x-icu" ~ '^[[:alpha:]]$', 'É' COLLATE "C" ~* 'é', 'É' COLLATE "de-x-icu" ~* 'é';
> [?column? bool, ?column? bool, ?column? bool, ?column? bool]
> f|t|f|t
CREATE TABLE river (s text COLLATE "tr-x-icu");
> CREATE TABLE
CREATE UNIQUE INDEX ON river (lower(s));
> CREATE INDEX
INSERT INTO river VALUES ('ırmak');
> INSERT 0 1
INSERT INTO river VALUES ('IRMAK');
> ERROR 23505
SELECT s FROM river WHERE lower(s) = lower('IRMAK' COLLATE "tr-x-icu");
> [s text]
> ırmak
CREATE TABLE account (s text COLLATE "C" CHECK (s ~ '^[[:alnum:]]+$'));
> CREATE TABLE
INSERT INTO account VALUES ('admin');
> INSERT 0 1
INSERT INTO account VALUES ('аdmin');
> ERROR 23514

-- Functions keep the collations of their arguments and of their rows.
CREATE TABLE fruit (id int PRIMARY KEY, name text COLLATE "de-x-icu");
> CREATE TABLE
INSERT INTO fruit VALUES (1, 'Zitrone'), (2, 'äpfel'), (3, 'birne');
> INSERT 0 3
CREATE FUNCTION all_fruit() RETURNS SETOF fruit LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT * FROM fruit; END';
> CREATE FUNCTION
SELECT name FROM all_fruit() ORDER BY name;
> [name text]
> äpfel
> birne
> Zitrone
SELECT max(name) FROM all_fruit();
> [max text]
> Zitrone
SELECT name FROM jsonb_populate_recordset(NULL::fruit, '[{"name": "Zitrone"}, {"name": "äpfel"}]') ORDER BY name;
> [name text]
> äpfel
> Zitrone
CREATE FUNCTION precedes(a text, b text) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RETURN a < b; END';
> CREATE FUNCTION
SELECT name, precedes(name, 'c'), precedes(name COLLATE "C", 'c') FROM fruit ORDER BY id;
> [name text, precedes bool, precedes bool]
> Zitrone|f|t
> äpfel|t|f
> birne|t|t
CREATE TYPE label AS (word text COLLATE "de-x-icu");
> CREATE TYPE
SELECT (ROW('äpfel')::label).word < 'birne';
> [?column? bool]
> t

-- What uses a collation depends on it.
CREATE SCHEMA orders;
> CREATE SCHEMA
CREATE COLLATION orders.german (provider = icu, locale = 'de-DE');
> CREATE COLLATION
CREATE TABLE guest (id int, s text COLLATE orders.german);
> CREATE TABLE
CREATE VIEW first_word AS SELECT min(name COLLATE orders.german) FROM fruit;
> CREATE VIEW
DROP SCHEMA orders;
> ERROR 2BP01
DROP COLLATION orders.german;
> ERROR 2BP01
DROP COLLATION orders.german CASCADE;
> DROP COLLATION
SELECT * FROM guest;
> [id int4]
SELECT * FROM first_word;
> ERROR 42P01
