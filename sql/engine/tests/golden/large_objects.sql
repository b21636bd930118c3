-- Large objects.

SELECT lo_unlink(lo_creat(-1)), lo_create(0) > 16383;
> [lo_unlink int4, ?column? bool]
> 1|t
SELECT lo_from_bytea(900001, 'hello');
> [lo_from_bytea oid]
> 900001
SELECT lo_create(900001);
> ERROR 23505
SELECT lo_put(900001, 8190, 'across two pages');
> [lo_put void]
>
SELECT length(lo_get(900001)), lo_get(900001, 3, 4), lo_get(900001, 8188, 10), lo_get(900001, 9000, 1);
> [length int4, lo_get bytea, lo_get bytea, lo_get bytea]
> 8206|\x6c6f0000|\x00006163726f73732074|\x
SELECT count(*) FROM pg_largeobject_metadata WHERE oid = 900001;
> [count int8]
> 1

-- Descriptors last until their transaction ends.
BEGIN;
> BEGIN
SELECT lo_open(900001, 393216), lo_open(900001, 262144);
> [lo_open int4, lo_open int4]
> 0|1
SELECT lo_lseek(0, -5, 2), loread(0, 100), lo_tell(0), lowrite(0, '!'), lo_tell64(0), lo_tell(1);
> [lo_lseek int4, loread bytea, lo_tell int4, lowrite int4, lo_tell64 int8, lo_tell int4]
> 8201|\x7061676573|8206|1|8207|0
SELECT lo_truncate(0, 2), lo_truncate64(0, 4), lo_lseek64(0, 0, 0), loread(0, 9), lo_close(0);
> [lo_truncate int4, lo_truncate64 int4, lo_lseek64 int8, loread bytea, lo_close int4]
> 0|0|0|\x68650000|0
SAVEPOINT one;
> SAVEPOINT
SELECT lowrite(1, 'x');
> ERROR 55000
ROLLBACK TO one;
> ROLLBACK
SELECT lo_lseek(1, -1, 0);
> ERROR 22023
ROLLBACK TO one;
> ROLLBACK
SELECT loread(0, 1);
> ERROR 42704
ROLLBACK;
> ROLLBACK
SELECT length(lo_get(900001));
> [length int4]
> 8206
SELECT lo_open(900001, 262144);
> [lo_open int4]
> 0
SELECT loread(0, 1);
> ERROR 42704

-- A statement may write them while it reads a table.
CREATE TABLE files (n int, content oid);
> CREATE TABLE
INSERT INTO files SELECT n, lo_from_bytea(0, convert_to(repeat('x', n * 5000), 'UTF8')) FROM generate_series(1, 4) n;
> INSERT 0 4
SELECT n, length(lo_get(content)) FROM files;
> [n int4, length int4]
> 1|5000
> 2|10000
> 3|15000
> 4|20000
SELECT sum(lo_unlink(content)) FROM files;
> [sum int8]
> 4
SELECT lo_get(content) FROM files;
> ERROR 42704
BEGIN READ ONLY;
> BEGIN
-- PostgreSQL refuses this only since version 16.
SELECT lo_put(900001, 0, 'x');
> [lo_put void]
>
~ ERROR 25006
ROLLBACK;
> ROLLBACK
SELECT lo_unlink(900001);
> [lo_unlink int4]
> 1
SELECT lo_from_bytea(900001, '');
> [lo_from_bytea oid]
> 900001
SELECT lo_put(900001, 9000, 'x');
> [lo_put void]
>
SELECT lo_get(900001, 8190, 3);
> [lo_get bytea]
> \x000000
BEGIN;
> BEGIN
SELECT lo_create(900009), lo_open(900009, 131072), lo_open(900009, 131072), lo_close(0), lo_open(900009, 131072), lo_open(900009, 131072);
> [lo_create oid, lo_open int4, lo_open int4, lo_close int4, lo_open int4, lo_open int4]
> 900009|0|1|0|0|2
ALTER LARGE OBJECT 900009 OWNER TO CURRENT_USER;
> ALTER LARGE OBJECT
ALTER LARGE OBJECT 900010 OWNER TO CURRENT_USER;
> ERROR 42704
ROLLBACK;
> ROLLBACK

-- Defaults create objects, and schema changes read them.
CREATE TABLE letters (id int, body oid DEFAULT lo_from_bytea(0, 'dear'));
> CREATE TABLE
INSERT INTO letters (id) SELECT generate_series(1, 2);
> INSERT 0 2
UPDATE letters SET body = DEFAULT WHERE id = 1;
> UPDATE 1
CREATE TABLE copied_letters AS SELECT id, lo_get(body) FROM letters;
> SELECT 2
ALTER TABLE letters ALTER body DROP DEFAULT;
> ALTER TABLE
ALTER TABLE letters ALTER body TYPE bytea USING lo_get(body);
> ALTER TABLE
SELECT * FROM letters JOIN copied_letters USING (id) ORDER BY id;
> [id int4, body bytea, lo_get bytea]
> 1|\x64656172|\x64656172
> 2|\x64656172|\x64656172
CREATE TABLE size_before AS SELECT pg_database_size(current_database()) AS bytes;
> SELECT 1
SELECT lo_from_bytea(7100, string_agg(sha512(n::text::bytea), '')) FROM generate_series(1, 3000) n;
> [lo_from_bytea oid]
> 7100
SELECT pg_database_size(current_database()) - bytes > 150000 FROM size_before;
> [?column? bool]
> t
