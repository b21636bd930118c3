CREATE TABLE t (id int PRIMARY KEY, a varchar(5) UNIQUE, b numeric(6, 2) DEFAULT '1.5' CHECK (b < 3), c text DEFAULT 'x');
> CREATE TABLE
INSERT INTO t VALUES (1, '10', 1.25, 'true'), (2, '010', 2.75, 'false'), (70000, NULL, NULL, NULL);
> INSERT 0 3
ALTER TABLE t ADD d int DEFAULT 5;
> ALTER TABLE
ALTER TABLE t ALTER nothing TYPE int;
> ERROR 42703
ALTER TABLE t ALTER a TYPE nothing;
> ERROR 42704
ALTER TABLE t ALTER a TYPE serial;
> ERROR 42704
-- The values stay.
ALTER TABLE t ALTER id TYPE bigint, ALTER a TYPE varchar(9), ALTER d TYPE bigint;
> ALTER TABLE
INSERT INTO t VALUES (5000000000, '123456789');
> INSERT 0 1
SELECT * FROM t ORDER BY id;
> [id int8, a varchar, b numeric, c text, d int8]
> 1|10|1.25|true|5
> 2|010|2.75|false|5
> 70000|NULL|NULL|NULL|5
> 5000000000|123456789|1.50|x|5
SELECT a FROM t WHERE id = 2;
> [a varchar]
> 010
-- The values are converted.
ALTER TABLE t ALTER id TYPE int;
> ERROR 22003
ALTER TABLE t ALTER a TYPE varchar(2);
> ERROR 22001
ALTER TABLE t ALTER a TYPE int;
> ERROR 42804
ALTER TABLE t ALTER a TYPE int USING a || '0';
> ERROR 42804
ALTER TABLE t ALTER a TYPE int USING a::int;
> ERROR 23505
ALTER TABLE t ALTER a TYPE int USING (SELECT 1);
> ERROR 0A000
ALTER TABLE t ALTER a TYPE json USING a::json;
> ERROR 42704
ALTER TABLE t ALTER id TYPE int USING NULL;
> ERROR 23502
ALTER TABLE t ALTER a TYPE int USING a::int + id % 10;
> ALTER TABLE
SELECT id FROM t WHERE a = 12;
> [id int8]
> 2
ALTER TABLE t ALTER id TYPE text;
> ALTER TABLE
SELECT * FROM t ORDER BY id;
> [id text, a int4, b numeric, c text, d int8]
> 1|11|1.25|true|5
> 2|12|2.75|false|5
> 5000000000|123456789|1.50|x|5
> 70000|NULL|NULL|NULL|5
SELECT a FROM t WHERE id = '2';
> [a int4]
> 12
ALTER TABLE t ALTER d TYPE numeric(4, 1);
> ALTER TABLE
SELECT DISTINCT d FROM t;
> [d numeric]
> 5.0
-- Checks and defaults follow the type.
ALTER TABLE t ALTER b TYPE int;
> ERROR 23514
ALTER TABLE t ALTER b TYPE text;
> ERROR 42883
ALTER TABLE t ALTER b TYPE int USING floor(b);
> ALTER TABLE
INSERT INTO t (id) VALUES ('new') RETURNING b, d;
> [b int4, d numeric]
> 2|5.0
UPDATE t SET c = NULL WHERE id = 'new' OR c = 'x';
> UPDATE 2
ALTER TABLE t ALTER c TYPE boolean USING c::boolean;
> ERROR 42804
ALTER TABLE t ALTER c TYPE boolean USING c::boolean, ALTER c DROP DEFAULT, ALTER c SET DEFAULT true;
> ALTER TABLE
SELECT id, c FROM t ORDER BY id;
> [id text, c bool]
> 1|t
> 2|f
> 5000000000|NULL
> 70000|NULL
> new|NULL
-- Each USING sees the old row.
CREATE TABLE pair (a int, b int, CHECK (a <> b));
> CREATE TABLE
INSERT INTO pair VALUES (1, 2);
> INSERT 0 1
ALTER TABLE pair ALTER a TYPE text USING b, ALTER b TYPE text USING a;
> ALTER TABLE
SELECT * FROM pair;
> [a text, b text]
> 2|1
ALTER TABLE pair ALTER a TYPE char(3), ALTER b TYPE varchar(3);
> ALTER TABLE
SELECT a, b, a || '|' FROM pair;
> [a bpchar, b varchar, ?column? text]
> 2  |1|2|
-- Identity, serial and generated columns.
CREATE TABLE s (i smallint GENERATED ALWAYS AS IDENTITY, n serial, a int, g int GENERATED ALWAYS AS (a + 1) STORED);
> CREATE TABLE
INSERT INTO s (a) VALUES (1);
> INSERT 0 1
ALTER TABLE s ALTER i TYPE text;
> ERROR 22023
ALTER TABLE s ALTER a TYPE bigint;
> ERROR 0A000
ALTER TABLE s ALTER i TYPE bigint, ALTER n TYPE bigint, ALTER g TYPE numeric(5, 1);
> ALTER TABLE
SELECT sequencename, data_type, max_value FROM pg_sequences ORDER BY 1;
> [sequencename name, data_type regtype, max_value int8]
> s_i_seq|bigint|9223372036854775807
> s_n_seq|integer|2147483647
INSERT INTO s (a) VALUES (2);
> INSERT 0 1
SELECT i > 1, n, a, g FROM s ORDER BY a;
> [?column? bool, n int8, a int4, g numeric]
> f|1|1|2.0
> t|2|2|3.0
-- Defaults without a cast keep the type that they had.
DROP TABLE t;
> DROP TABLE
CREATE TABLE t (a char(3) DEFAULT 'ab', b int[] DEFAULT '{1}', c timestamp(3) DEFAULT '2020-01-01', d text DEFAULT 'a' || 'b', e bool DEFAULT 'f', f float8 DEFAULT -1.5, g "char" DEFAULT 'x');
> CREATE TABLE
INSERT INTO t DEFAULT VALUES;
> INSERT 0 1
ALTER TABLE t ALTER a TYPE text, ALTER b TYPE bigint[], ALTER c TYPE timestamptz, ALTER d TYPE varchar(3), ALTER e TYPE text, ALTER f TYPE int, ALTER g TYPE text;
> ALTER TABLE
INSERT INTO t DEFAULT VALUES;
> INSERT 0 1
SELECT * FROM t;
> [a text, b _int8, c timestamptz, d varchar, e text, f int4, g text]
> ab|{1}|2020-01-01 00:00:00+00|ab|false|-2|x
> ab|{1}|2020-01-01 00:00:00+00|ab|false|-2|x
ALTER TABLE t ALTER a TYPE char(2), ALTER c TYPE date, ALTER f TYPE float4, ALTER b TYPE text;
> ALTER TABLE
INSERT INTO t DEFAULT VALUES;
> INSERT 0 1
SELECT * FROM t;
> [a bpchar, b text, c date, d varchar, e text, f float4, g text]
> ab|{1}|2020-01-01|ab|false|-1.5|x
> ab|{1}|2020-01-01|ab|false|-2|x
> ab|{1}|2020-01-01|ab|false|-2|x
ALTER TABLE t ALTER a TYPE bpchar;
> ALTER TABLE
SELECT a FROM t;
> [a bpchar]
> ab
> ab
> ab
CREATE TABLE v (a varchar(5), n text, o int, d date, f float4, j json);
> CREATE TABLE
INSERT INTO v VALUES ('a  ', repeat('n', 70), -1, '2020-01-02', 0.1, '{"b": 1,  "a": 2}');
> INSERT 0 1
ALTER TABLE v ALTER a TYPE bpchar, ALTER n TYPE name, ALTER o TYPE oid, ALTER d TYPE timestamp, ALTER f TYPE float8, ALTER j TYPE jsonb;
> ALTER TABLE
