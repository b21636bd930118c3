-- Catalog queries and spellings of intervals that SQLAlchemy's suite for dialects uses.

CREATE TABLE numbered (id int GENERATED ALWAYS AS IDENTITY (CACHE 4));
> CREATE TABLE
CREATE SEQUENCE s CACHE 5;
> CREATE SEQUENCE
CREATE SEQUENCE plain;
> CREATE SEQUENCE
ALTER SEQUENCE s INCREMENT 2;
> ALTER SEQUENCE
SELECT seqrelid::regclass, seqcache FROM pg_sequence;
> [seqrelid regclass, seqcache int8]
> numbered_id_seq|4
> plain|1
> s|5
ALTER SEQUENCE s CACHE 7;
> ALTER SEQUENCE
SELECT sequencename, cache_size FROM pg_sequences;
> [sequencename name, cache_size int8]
> numbered_id_seq|4
> plain|1
> s|7

CREATE TABLE words (a text COLLATE "POSIX" PRIMARY KEY, b varchar(3)[] COLLATE "C", c text,
  d text COLLATE "default", e text COLLATE ucs_basic, f text COLLATE "C", g text);
> CREATE TABLE
ALTER TABLE words ALTER f TYPE varchar, ALTER g TYPE text COLLATE "C", ADD h name;
> ALTER TABLE
SELECT attrelid::regclass, attname, collname, collcollate FROM pg_attribute JOIN pg_collation c ON c.oid = attcollation
  WHERE attrelid IN ('words'::regclass, 'words_pkey'::regclass);
> [attrelid regclass, attname name, collname name, collcollate text]
> words_pkey|a|POSIX|POSIX
> words|a|POSIX|POSIX
> words|b|C|C
> words|c|default|NULL
> words|d|default|NULL
> words|e|ucs_basic|C
> words|f|default|NULL
> words|g|C|C
> words|h|C|C
SELECT indcollation FROM pg_index WHERE indrelid = 'words'::regclass;
> [indcollation oidvector]
> 951
SELECT column_name::text, collation_schema::text, collation_name::text FROM information_schema.columns
  WHERE table_name = 'words' AND column_name < 'h';
> [column_name text, collation_schema text, collation_name text]
> a|pg_catalog|POSIX
> b|pg_catalog|C
> c|NULL|NULL
> d|NULL|NULL
> e|pg_catalog|ucs_basic
> f|NULL|NULL
> g|pg_catalog|C
ALTER TABLE words ADD n int COLLATE "C";
> ERROR 42804
ALTER TABLE numbered ALTER id TYPE bigint COLLATE "C";
> ERROR 42804

CREATE TABLE checked (x int CHECK ((( (x > 0) ))), y int CHECK (((y IS NULL) OR (y > 0))));
> CREATE TABLE
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'checked'::regclass;
> [conname name, pg_get_constraintdef text]
> checked_x_check|CHECK ((x > 0))
> checked_y_check|CHECK (((y IS NULL) OR (y > 0)))
INSERT INTO checked VALUES (1, 0);
> ERROR 23514

SELECT make_interval(secs=>86404.5), make_interval(days => 2, years := 1), make_interval(1, 2, mins => 3);
> [make_interval interval, make_interval interval, make_interval interval]
> 24:00:04.5|1 year 2 days|1 year 2 mons 00:03:00
SELECT make_interval(), make_interval(1), make_interval(hours => NULL);
> [make_interval interval, make_interval interval, make_interval interval]
> 00:00:00|1 year|NULL
SELECT make_interval(days => 1, 2);
> ERROR 42601
SELECT make_interval(days => 1, days => 2);
> ERROR 42601
SELECT make_interval(seconds => 1);
> ERROR 42883
