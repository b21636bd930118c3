-- Definitions.
CREATE TABLE p (id int PRIMARY KEY, a int, b text, plain int, UNIQUE (a, b));
> CREATE TABLE
CREATE TABLE keyless (a int);
> CREATE TABLE
CREATE SEQUENCE s;
> CREATE SEQUENCE
CREATE TABLE e (a int REFERENCES nothing);
> ERROR 42P01
CREATE TABLE e (a int REFERENCES s);
> ERROR 42809
CREATE TABLE e (a int REFERENCES keyless);
> ERROR 42704
CREATE TABLE e (a int REFERENCES p (plain));
> ERROR 42830
CREATE TABLE e (a int REFERENCES p (nothing));
> ERROR 42703
CREATE TABLE e (a int, FOREIGN KEY (b) REFERENCES p);
> ERROR 42703
CREATE TABLE e (a int, b int, FOREIGN KEY (a, b) REFERENCES p);
> ERROR 42830
CREATE TABLE e (a int, b int, FOREIGN KEY (a, b) REFERENCES p (id, id));
> ERROR 42830
CREATE TABLE e (a text REFERENCES p);
> ERROR 42804
CREATE TABLE e (a int, b int GENERATED ALWAYS AS (a) STORED REFERENCES p ON UPDATE CASCADE);
> ERROR 42601
CREATE TABLE e (a int, b int GENERATED ALWAYS AS (a) STORED REFERENCES p ON DELETE SET NULL);
> ERROR 42601
CREATE TABLE c (p bigint REFERENCES p ON DELETE CASCADE, b varchar(3), a smallint, FOREIGN KEY (b, a) REFERENCES p (b, a));
> CREATE TABLE
INSERT INTO p VALUES (1, 10, 'x'), (2, 20, 'y');
> INSERT 0 2
INSERT INTO c VALUES (1, 'y', 20), (NULL, NULL, 99);
> INSERT 0 2
INSERT INTO c VALUES (3, NULL, NULL);
> ERROR 23503
INSERT INTO c VALUES (1, 'x', 20);
> ERROR 23503
CREATE TABLE tree (parent int REFERENCES tree, id int PRIMARY KEY);
> CREATE TABLE
INSERT INTO tree VALUES (NULL, 1), (1, 2);
> INSERT 0 2
INSERT INTO tree VALUES (7, 3);
> ERROR 23503
-- Existing rows are validated.
INSERT INTO keyless VALUES (1), (NULL), (5);
> INSERT 0 3
ALTER TABLE keyless ADD FOREIGN KEY (a) REFERENCES p;
> ERROR 23503
DELETE FROM keyless WHERE a = 5;
> DELETE 1
ALTER TABLE keyless ADD CONSTRAINT to_p FOREIGN KEY (a) REFERENCES p;
> ALTER TABLE
ALTER TABLE keyless ADD CONSTRAINT to_p FOREIGN KEY (a) REFERENCES p;
> ERROR 42710
ALTER TABLE keyless ADD b int DEFAULT 9 REFERENCES p;
> ERROR 23503
DELETE FROM p WHERE id = 1;
> ERROR 23503
-- A unique index serves as the referenced key.
CREATE UNIQUE INDEX p_plain ON p (plain);
> CREATE INDEX
CREATE TABLE by_index (x int REFERENCES p (plain));
> CREATE TABLE
DROP INDEX p_plain;
> ERROR 2BP01
DROP INDEX p_plain CASCADE;
> DROP INDEX
INSERT INTO by_index VALUES (42);
> INSERT 0 1
-- Foreign keys survive rewrites of either table.
ALTER TABLE p ADD n serial;
> ALTER TABLE
ALTER TABLE keyless ADD id serial PRIMARY KEY;
> ALTER TABLE
DELETE FROM p WHERE id = 1;
> ERROR 23503
INSERT INTO keyless (a) VALUES (2);
> INSERT 0 1
INSERT INTO keyless (a) VALUES (3);
> ERROR 23503
ALTER TABLE tree ALTER id TYPE text USING 'n' || id, ALTER parent TYPE text USING 'n' || parent;
> ALTER TABLE
SELECT * FROM tree ORDER BY id;
> [parent text, id text]
> NULL|n1
> n1|n2
DELETE FROM tree WHERE id = 'n1';
> ERROR 23503
-- TRUNCATE.
TRUNCATE p, keyless;
> ERROR 0A000
TRUNCATE p, c;
> ERROR 0A000
TRUNCATE tree;
> TRUNCATE TABLE
TRUNCATE s;
> ERROR 42809
TRUNCATE nothing;
> ERROR 42P01
CREATE TABLE grandchild (k int REFERENCES keyless);
> CREATE TABLE
BEGIN;
> BEGIN
TRUNCATE p CASCADE;
> TRUNCATE TABLE
SELECT (SELECT count(*) FROM p), (SELECT count(*) FROM c), (SELECT count(*) FROM keyless);
> [count int8, count int8, count int8]
> 0|0|0
ROLLBACK;
> ROLLBACK
SELECT (SELECT count(*) FROM p), (SELECT count(*) FROM c), (SELECT count(*) FROM keyless);
> [count int8, count int8, count int8]
> 2|2|3
TRUNCATE p, c, keyless, grandchild, p RESTART IDENTITY;
> TRUNCATE TABLE
INSERT INTO p VALUES (1, 10, 'x') RETURNING n;
> [n int4]
> 1
-- Dependencies.
DROP TABLE p;
> ERROR 2BP01
DROP TABLE p, c;
> ERROR 2BP01
ALTER TABLE p DROP CONSTRAINT p_pkey;
> ERROR 2BP01
ALTER TABLE p DROP COLUMN b;
> ERROR 2BP01
ALTER TABLE p DROP COLUMN b CASCADE;
> ALTER TABLE
INSERT INTO c VALUES (1, 'no', 5);
> INSERT 0 1
ALTER TABLE tree DROP COLUMN id;
> ERROR 2BP01
ALTER TABLE tree DROP COLUMN parent;
> ALTER TABLE
BEGIN;
> BEGIN
ALTER TABLE p DROP CONSTRAINT p_pkey CASCADE;
> ALTER TABLE
INSERT INTO c VALUES (77);
> INSERT 0 1
INSERT INTO p VALUES (1);
> INSERT 0 1
SELECT id FROM p;
> [id int4]
> 1
> 1
ROLLBACK;
> ROLLBACK
ALTER TABLE keyless DROP CONSTRAINT to_p;
> ALTER TABLE
DROP TABLE p CASCADE;
> DROP TABLE
SELECT conname FROM pg_constraint WHERE contype = 'f' ORDER BY 1;
> [conname name]
> grandchild_k_fkey
DROP TABLE keyless, grandchild;
> DROP TABLE
CREATE TABLE x (id int PRIMARY KEY, y int);
> CREATE TABLE
CREATE TABLE y (id int PRIMARY KEY, x int REFERENCES x);
> CREATE TABLE
ALTER TABLE x ADD FOREIGN KEY (y) REFERENCES y;
> ALTER TABLE
DROP TABLE x;
> ERROR 2BP01
DROP TABLE x, y;
> DROP TABLE
-- Type changes keep foreign keys valid.
CREATE TABLE p (id int PRIMARY KEY);
> CREATE TABLE
CREATE TABLE child (p int REFERENCES p);
> CREATE TABLE
INSERT INTO p VALUES (1);
> INSERT 0 1
INSERT INTO child VALUES (1);
> INSERT 0 1
ALTER TABLE p ALTER id TYPE bigint;
> ALTER TABLE
ALTER TABLE p ALTER id TYPE text;
> ERROR 42804
ALTER TABLE p ALTER id TYPE int USING id + 10;
> ERROR 23503
ALTER TABLE child ALTER p TYPE int USING p + 10;
> ERROR 23503
ALTER TABLE p ALTER id TYPE smallint;
> ALTER TABLE
DELETE FROM p;
> ERROR 23503
-- Types that store equal values as equal keys.
CREATE TABLE f1 (a char(4) PRIMARY KEY, b float8 UNIQUE, n numeric UNIQUE);
> CREATE TABLE
CREATE TABLE f2 (a varchar REFERENCES f1, b float4 REFERENCES f1 (b));
> CREATE TABLE
-- Holdfast refuses other pairs, because it finds a parent by the bytes of its key.
CREATE TABLE f3 (a int REFERENCES f1 (n));
> CREATE TABLE
~ ERROR 42804

-- A replica neither checks foreign keys nor takes their actions.
CREATE TABLE replicated_parent (id int PRIMARY KEY);
> CREATE TABLE
CREATE TABLE replicated_child (parent int REFERENCES replicated_parent ON DELETE CASCADE);
> CREATE TABLE
INSERT INTO replicated_parent VALUES (1);
> INSERT 0 1
SET session_replication_role = replica;
> SET
INSERT INTO replicated_child VALUES (1), (2);
> INSERT 0 2
DELETE FROM replicated_parent;
> DELETE 1
TABLE replicated_child;
> [parent int4]
> 1
> 2
SET session_replication_role = local;
> SET
INSERT INTO replicated_child VALUES (3);
> ERROR 23503
RESET session_replication_role;
> RESET
