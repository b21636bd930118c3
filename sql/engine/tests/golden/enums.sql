CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy');
> CREATE TYPE
CREATE TYPE "Size" AS ENUM ('s', 'x l', '');
> CREATE TYPE
CREATE TYPE empty AS ENUM ();
> CREATE TYPE
CREATE TYPE mood AS ENUM ('a');
> ERROR 42710
CREATE TYPE twice AS ENUM ('a', 'a');
> ERROR 23505
CREATE TYPE long AS ENUM ('0123456789012345678901234567890123456789012345678901234567890123');
> ERROR 42602
CREATE TABLE mood (a int);
> ERROR 42710
CREATE TABLE t (id int PRIMARY KEY, m mood NOT NULL DEFAULT 'ok', list mood[], s "Size" DEFAULT 's'::"Size");
> CREATE TABLE
CREATE TYPE t AS ENUM ();
> ERROR 42710
CREATE INDEX ON t (m);
> CREATE INDEX
INSERT INTO t VALUES (1, 'happy', '{sad,NULL}', 'x l'), (2, 'sad', ARRAY['ok', 'happy']::mood[], ''), (3, DEFAULT, NULL, NULL);
> INSERT 0 3
INSERT INTO t VALUES (4, 'angry');
> ERROR 22P02
INSERT INTO t VALUES (4, 'ok'::text);
> ERROR 42804
-- Order and comparisons.
SELECT * FROM t ORDER BY m;
> [id int4, m enum, list enum, s enum]
> 2|sad|{ok,happy}|
> 3|ok|NULL|NULL
> 1|happy|{sad,NULL}|x l
SELECT id FROM t WHERE m > 'sad' ORDER BY m DESC;
> [id int4]
> 1
> 3
SELECT id, m IN ('ok', 'sad'), m = ANY('{happy}'), 'sad' = ANY(list), list @> '{ok}', m BETWEEN 'ok' AND 'happy' FROM t;
> [id int4, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> 1|f|t|t|f|t
> 2|t|f|f|t|f
> 3|t|f|NULL|NULL|t
SELECT min(m), max(m), count(DISTINCT m), array_agg(m ORDER BY m), greatest(min(m), 'ok'), min('b') FROM t;
> [min enum, max enum, count int8, array_agg enum, greatest enum, min text]
> sad|happy|3|{sad,ok,happy}|ok|b
SELECT m = 'ok'::text FROM t;
> ERROR 42883
SELECT m = s FROM t;
> ERROR 42883
SELECT coalesce(m, s) FROM t;
> ERROR 42846
SELECT m LIKE 'o%' FROM t;
> ERROR 42883
-- Casts and functions.
SELECT m::text, m::varchar(2), m::text::mood, list::text[], list::text, m || '!', concat(m, s), to_json(m), jsonb_build_object(m, list), list || m FROM t;
> [m text, m varchar, m enum, list _text, list text, ?column? text, concat text, to_json json, jsonb_build_object jsonb, ?column? enum]
> happy|ha|happy|{sad,NULL}|{sad,NULL}|happy!|happyx l|"happy"|{"happy": ["sad", null]}|{sad,NULL,happy}
> ok|ok|ok|NULL|NULL|ok!|ok|"ok"|{"ok": null}|{ok}
> sad|sa|sad|{ok,happy}|{ok,happy}|sad!|sad|"sad"|{"sad": ["ok", "happy"]}|{ok,happy,sad}
SELECT 'x'::text::mood;
> ERROR 22P02
SELECT m::int FROM t;
> ERROR 42846
SELECT m::"Size" FROM t;
> ERROR 42846
SELECT mood 'ok', 'ok'::public.mood, pg_typeof('ok'::mood), pg_typeof('{}'::"Size"[]), enum_range(NULL::mood), enum_first(NULL::mood), enum_last(NULL::mood);
> [mood enum, mood enum, pg_typeof regtype, pg_typeof regtype, enum_range enum, enum_first enum, enum_last enum]
> ok|ok|mood|"Size"[]|{sad,ok,happy}|sad|happy
SELECT enum_first(NULL::empty);
> ERROR 55000
SELECT 'ok'::mood(1);
> ERROR 42601
PREPARE p (mood, mood[]) AS SELECT id FROM t WHERE m = $1 OR m = ANY($2);
> PREPARE
EXECUTE p ('ok', '{sad}');
> [id int4]
> 2
> 3
PREPARE q AS SELECT id FROM t WHERE m = $1;
> PREPARE
EXECUTE q ('happy');
> [id int4]
> 1
-- Keys.
CREATE TABLE parent (m mood PRIMARY KEY);
> CREATE TABLE
CREATE TABLE child (m mood REFERENCES parent);
> CREATE TABLE
CREATE TABLE wrong (s "Size" REFERENCES parent);
> ERROR 42804
INSERT INTO parent VALUES ('happy'), ('sad');
> INSERT 0 2
INSERT INTO parent VALUES ('sad');
> ERROR 23505
INSERT INTO child VALUES ('sad');
> INSERT 0 1
INSERT INTO child VALUES ('ok');
> ERROR 23503
-- New labels.
ALTER TYPE mood ADD VALUE 'glad';
> ALTER TYPE
ALTER TYPE mood ADD VALUE 'low' BEFORE 'sad';
> ALTER TYPE
ALTER TYPE mood ADD VALUE 'fine' AFTER 'ok';
> ALTER TYPE
ALTER TYPE mood ADD VALUE 'ok';
> ERROR 42710
ALTER TYPE mood ADD VALUE IF NOT EXISTS 'ok';
> ALTER TYPE
ALTER TYPE mood ADD VALUE 'x' AFTER 'y';
> ERROR 22023
ALTER TYPE nothing ADD VALUE 'x';
> ERROR 42704
ALTER TYPE int4 ADD VALUE 'x';
> ERROR 42809
ALTER TYPE empty ADD VALUE 'x';
> ALTER TYPE
INSERT INTO parent VALUES ('glad'), ('low'), ('fine'), ('ok');
> INSERT 0 4
SELECT m FROM parent ORDER BY m;
> [m enum]
> low
> sad
> ok
> fine
> happy
> glad
BEGIN;
> BEGIN
ALTER TYPE mood ADD VALUE 'gone';
> ALTER TYPE
ROLLBACK;
> ROLLBACK
SELECT 'gone'::mood;
> ERROR 22P02
-- The catalog.
SELECT typname, typtype, typcategory, typlen, typbyval, typinput, typelem::regtype, typarray::regtype, typnamespace, pg_type_is_visible(oid) FROM pg_type WHERE typname IN ('mood', '_mood', 'Size');
> [typname name, typtype char, typcategory char, typlen int2, typbyval bool, typinput regproc, typelem regtype, typarray regtype, typnamespace oid, pg_type_is_visible bool]
> Size|e|E|4|t|enum_in|-|"Size"[]|2200|t
> _mood|b|A|-1|f|array_in|mood|-|2200|t
> mood|e|E|4|t|enum_in|-|mood[]|2200|t
SELECT enumlabel FROM pg_enum WHERE enumtypid = 'mood'::regtype ORDER BY enumsortorder;
> [enumlabel name]
> low
> sad
> ok
> fine
> happy
> glad
SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0;
> [attname name, format_type text]
> id|integer
> list|mood[]
> m|mood
> s|"Size"
SELECT column_name::text, data_type::text, udt_schema::text, udt_name::text FROM information_schema.columns WHERE table_name = 't';
> [column_name text, data_type text, udt_schema text, udt_name text]
> id|integer|pg_catalog|int4
> list|ARRAY|public|_mood
> m|USER-DEFINED|public|mood
> s|USER-DEFINED|public|Size
SELECT opcname FROM pg_index JOIN pg_opclass c ON c.oid = indclass[0] WHERE indrelid = 'parent'::regclass;
> [opcname name]
> enum_ops
-- Stored expressions do not depend on the search path.
CREATE SCHEMA other;
> CREATE SCHEMA
CREATE TYPE other.mood AS ENUM ('other');
> CREATE TYPE
CREATE TABLE other.u (a text DEFAULT 'ok'::mood CHECK (a::mood > mood 'sad'), b other.mood);
> CREATE TABLE
SET search_path = other;
> SET
INSERT INTO u DEFAULT VALUES RETURNING *;
> [a text, b enum]
> ok|NULL
SELECT 'public.mood'::regtype, 'mood[]'::regtype, to_regtype('empty');
> [regtype regtype, regtype regtype, to_regtype regtype]
> public.mood|mood[]|NULL
RESET search_path;
> RESET
-- Replacing a type, as migrations do.
CREATE TYPE state AS ENUM ('a', 'b');
> CREATE TYPE
CREATE TABLE jobs (s state UNIQUE);
> CREATE TABLE
INSERT INTO jobs VALUES ('a'), ('b');
> INSERT 0 2
ALTER TYPE state RENAME TO state_old;
> ALTER TYPE
CREATE TYPE state AS ENUM ('b', 'a');
> CREATE TYPE
ALTER TABLE jobs ALTER s TYPE state;
> ERROR 42804
ALTER TABLE jobs ALTER s TYPE state USING s::text::state;
> ALTER TABLE
DROP TYPE state_old;
> DROP TYPE
ALTER TABLE jobs ADD later state DEFAULT 'a';
> ALTER TABLE
SELECT * FROM jobs ORDER BY s;
> [s enum, later enum]
> b|a
> a|a
ALTER TABLE jobs ALTER later TYPE text;
> ALTER TABLE
INSERT INTO jobs DEFAULT VALUES RETURNING *;
> [s enum, later text]
> NULL|a
-- Dropping.
DROP TYPE mood;
> ERROR 2BP01
DROP TYPE nothing;
> ERROR 42704
DROP TYPE IF EXISTS nothing, empty;
> DROP TYPE
DROP TYPE mood CASCADE;
> DROP TYPE
SELECT * FROM t;
> [id int4, s enum]
> 1|x l
> 2|
> 3|NULL
INSERT INTO other.u VALUES (DEFAULT), ('anything') RETURNING *;
> [a text, b enum]
> NULL|NULL
> anything|NULL
DROP SCHEMA other;
> ERROR 2BP01
DROP SCHEMA other CASCADE;
> DROP SCHEMA
DROP TABLE t;
> DROP TABLE
DROP TYPE "Size";
> DROP TYPE
SELECT typname FROM pg_type WHERE typtype = 'e';
> [typname name]
> state
SELECT * FROM pg_partition_ancestors('jobs');
> [relid regclass]

-- A renamed label shows in rows, indexes and definitions.
CREATE TYPE phase AS ENUM ('new', 'open', 'done');
> CREATE TYPE
CREATE TABLE task (id int PRIMARY KEY, now phase DEFAULT 'open' CHECK (now <> 'new'), past phase[]);
> CREATE TABLE
CREATE INDEX task_covering ON task (id) INCLUDE (now);
> CREATE INDEX
CREATE INDEX task_open ON task (now) WHERE now = 'open';
> CREATE INDEX
CREATE VIEW open_task AS SELECT id, now, ARRAY['open']::phase[] AS wanted FROM task WHERE now = 'open';
> CREATE VIEW
INSERT INTO task VALUES (1, DEFAULT, '{NULL,new,open}'), (2, 'done', '{}');
> INSERT 0 2
ALTER TABLE task ADD added phase DEFAULT 'open';
> ALTER TABLE
BEGIN;
> BEGIN
ALTER TYPE phase RENAME VALUE 'open' TO 'active';
> ALTER TYPE
TABLE task;
> [id int4, now enum, past enum, added enum]
> 1|active|{NULL,new,active}|active
> 2|done|{}|active
ROLLBACK;
> ROLLBACK
TABLE task;
> [id int4, now enum, past enum, added enum]
> 1|open|{NULL,new,open}|open
> 2|done|{}|open
ALTER TYPE phase RENAME VALUE 'open' TO 'active';
> ALTER TYPE
ALTER TYPE phase RENAME VALUE 'done' TO 'open';
> ALTER TYPE
INSERT INTO task (id) VALUES (3), (1) ON CONFLICT (id) DO UPDATE SET past = task.past || task.now RETURNING *;
> [id int4, now enum, past enum, added enum]
> 1|active|{NULL,new,active,active}|active
> 3|active|NULL|active
SET enable_seqscan = off;
> SET
SELECT id, now::text FROM task WHERE id < 3;
> [id int4, now text]
> 1|active
> 2|open
TABLE open_task;
> [id int4, now enum, wanted enum]
> 1|active|{active}
> 3|active|{active}
RESET enable_seqscan;
> RESET
SELECT pg_get_indexdef('task_open'::regclass), pg_get_constraintdef(oid), enum_range(NULL::phase) FROM pg_constraint WHERE conname = 'task_now_check';
> [pg_get_indexdef text, pg_get_constraintdef text, enum_range enum]
> CREATE INDEX task_open ON public.task USING btree (now) WHERE (now = 'active'::phase)|CHECK ((now <> 'new'::phase))|{new,active,open}
ALTER TABLE task ALTER added DROP DEFAULT, ALTER added TYPE text;
> ALTER TABLE
SELECT added FROM task;
> [added text]
> active
> active
> active
ALTER TYPE phase RENAME VALUE 'done' TO 'other';
> ERROR 22023
ALTER TYPE phase RENAME VALUE 'new' TO 'open';
> ERROR 42710
