CREATE TABLE item (id serial PRIMARY KEY, code char(3) UNIQUE, amount int NOT NULL DEFAULT 1 CHECK (amount >= 0), twice int GENERATED ALWAYS AS (amount * 2) STORED);
> CREATE TABLE
INSERT INTO item (code) VALUES ('a'), ('b') RETURNING *;
> [id int4, code bpchar, amount int4, twice int4]
> 1|a  |1|2
> 2|b  |1|2
INSERT INTO item DEFAULT VALUES RETURNING id, code;
> [id int4, code bpchar]
> 3|NULL
INSERT INTO item VALUES (10, NULL, DEFAULT), (11, NULL, 2.6) RETURNING amount;
> [amount int4]
> 1
> 3
INSERT INTO item (id, amount) SELECT 20 + x, '7' FROM generate_series(1, 2) x;
> INSERT 0 2
INSERT INTO item (id, code) VALUES (30, 'a');
> ERROR 23505
INSERT INTO item (id) VALUES (31), (31);
> ERROR 23505
INSERT INTO item (id, amount) VALUES (32, NULL);
> ERROR 23502
INSERT INTO item (id, amount) VALUES (32, -1);
> ERROR 23514
INSERT INTO item (id, code) VALUES (32, 'long');
> ERROR 22001
INSERT INTO item (id, amount) VALUES (32, true);
> ERROR 42804
INSERT INTO item (id, twice) VALUES (32, 1);
> ERROR 428C9
INSERT INTO item (id, id) VALUES (1, 1);
> ERROR 42701
INSERT INTO item (id, nothing) VALUES (1, 1);
> ERROR 42703
INSERT INTO item (id) VALUES (1, 1);
> ERROR 42601
INSERT INTO item (id, code) VALUES (1);
> ERROR 42601
INSERT INTO item (id) SELECT id + 100 FROM item;
> INSERT 0 7
SELECT count(*) FROM item;
> [count int8]
> 14
DELETE FROM item WHERE id > 100 RETURNING id;
> [id int4]
> 101
> 102
> 103
> 110
> 111
> 121
> 122
UPDATE item SET amount = amount + 1, code = 'c' WHERE code = 'b' RETURNING *;
> [id int4, code bpchar, amount int4, twice int4]
> 2|c  |2|4
SELECT id FROM item WHERE code = 'b' OR code = 'c';
> [id int4]
> 2
UPDATE item SET id = id + 1000, amount = DEFAULT WHERE id >= 21 RETURNING id, twice;
> [id int4, twice int4]
> 1021|2
> 1022|2
UPDATE item SET id = 1 WHERE id = 2;
> ERROR 23505
UPDATE item SET code = 'a' WHERE id = 2;
> ERROR 23505
UPDATE item SET id = 5 WHERE code = 'a';
> UPDATE 1
SELECT id FROM item WHERE code = 'a';
> [id int4]
> 5
UPDATE item SET amount = 1, amount = 2;
> ERROR 42601
UPDATE item SET twice = 1;
> ERROR 428C9
UPDATE item SET amount = (SELECT sum(amount) FROM item) WHERE id < 6 RETURNING amount;
> [amount int4]
> 10
> 10
> 10
UPDATE item i SET amount = v.amount FROM (VALUES (10, 40), (11, 41), (11, 41), (12, 42)) v (id, amount) WHERE v.id = i.id RETURNING i.id, i.twice, v.amount;
> [id int4, twice int4, amount int4]
> 10|80|40
> 11|82|41
WITH big AS (SELECT id FROM item WHERE id > 1000) DELETE FROM item USING big WHERE big.id = item.id RETURNING big.id;
> [id int4]
> 1021
> 1022
DELETE FROM item WHERE id IN (SELECT 1 WHERE false);
> DELETE 0
SELECT * FROM item;
> [id int4, code bpchar, amount int4, twice int4]
> 10|NULL|40|80
> 11|NULL|41|82
> 2|c  |10|20
> 3|NULL|10|20
> 5|a  |10|20
-- ON CONFLICT.
CREATE TABLE hits (page text PRIMARY KEY, n int, alias text UNIQUE);
> CREATE TABLE
INSERT INTO hits VALUES ('a', 1, 'x'), ('a', 2, 'y'), ('b', 3, 'x') ON CONFLICT DO NOTHING RETURNING *;
> [page text, n int4, alias text]
> a|1|x
INSERT INTO hits AS h VALUES ('a', 5), ('c', 1) ON CONFLICT (page) DO UPDATE SET n = h.n + excluded.n RETURNING page, n;
> [page text, n int4]
> a|6
> c|1
INSERT INTO hits VALUES ('a', 5) ON CONFLICT ON CONSTRAINT hits_pkey DO UPDATE SET n = 0 WHERE hits.n > 100;
> INSERT 0 0
INSERT INTO hits VALUES ('z', 5, 'x') ON CONFLICT (alias) DO UPDATE SET page = excluded.page RETURNING *;
> [page text, n int4, alias text]
> z|6|x
INSERT INTO hits VALUES ('q', 5, 'x') ON CONFLICT (page) DO NOTHING;
> ERROR 23505
INSERT INTO hits VALUES ('d', 1), ('d', 2) ON CONFLICT (page) DO UPDATE SET n = 0;
> ERROR 21000
INSERT INTO hits VALUES ('d', 1) ON CONFLICT (n) DO NOTHING;
> ERROR 42P10
INSERT INTO hits VALUES ('c', 1) ON CONFLICT (page) DO UPDATE SET n = n + 1;
> ERROR 42702
-- A table without a primary key keeps equal rows, in the order of their insertion.
CREATE TABLE log (line text);
> CREATE TABLE
INSERT INTO log VALUES ('b'), ('a'), ('b');
> INSERT 0 3
UPDATE log SET line = upper(line) WHERE line = 'b';
> UPDATE 2
DELETE FROM log WHERE line = 'a';
> DELETE 1
SELECT * FROM log;
> [line text]
> B
> B
-- Identity columns and sequences.
CREATE TABLE ticket (id int8 GENERATED ALWAYS AS IDENTITY (START 7), note text);
> CREATE TABLE
INSERT INTO ticket (note) SELECT 'n' FROM generate_series(1, 1000);
> INSERT 0 1000
SELECT min(id), max(id), count(DISTINCT id), lastval(), currval('ticket_id_seq') FROM ticket;
> [min int8, max int8, count int8, lastval int8, currval int8]
> 7|1006|1000|1006|1006
INSERT INTO ticket VALUES (1);
> ERROR 428C9
INSERT INTO ticket OVERRIDING SYSTEM VALUE VALUES (1) RETURNING id;
> [id int8]
> 1
UPDATE ticket SET id = 2;
> ERROR 428C9
CREATE SEQUENCE small MAXVALUE 3;
> CREATE SEQUENCE
SELECT currval('small');
> ERROR 55000
SELECT nextval('small'), nextval('small');
> [nextval int8, nextval int8]
> 1|2
BEGIN;
> BEGIN
SELECT nextval('small');
> [nextval int8]
> 3
ROLLBACK;
> ROLLBACK
SELECT nextval('small');
> ERROR 2200H
SELECT setval('small', 2, false);
> [setval int8]
> 2
SELECT nextval('small');
> [nextval int8]
> 2
SELECT setval('small', 4);
> ERROR 22003
CREATE SEQUENCE down INCREMENT -2 MINVALUE -3 CYCLE;
> CREATE SEQUENCE
SELECT array_agg(nextval('down')) FROM generate_series(1, 5);
> [array_agg _int8]
> {-1,-3,-1,-3,-1}
-- Foreign keys.
CREATE TABLE parent (a int, b int, tag text UNIQUE, PRIMARY KEY (a, b));
> CREATE TABLE
CREATE TABLE kept (x int, y int8, FOREIGN KEY (y, x) REFERENCES parent (b, a));
> CREATE TABLE
CREATE TABLE follows (id int PRIMARY KEY, tag text REFERENCES parent (tag) ON DELETE CASCADE ON UPDATE CASCADE);
> CREATE TABLE
CREATE TABLE cleared (id int REFERENCES follows ON DELETE SET NULL, other int DEFAULT 9 REFERENCES follows ON DELETE SET DEFAULT);
> CREATE TABLE
CREATE INDEX ON follows (tag);
> CREATE INDEX
INSERT INTO parent VALUES (1, 2, 'p'), (3, 4, 'q'), (5, 6, 'r');
> INSERT 0 3
INSERT INTO kept VALUES (1, 2), (7, NULL);
> INSERT 0 2
INSERT INTO kept VALUES (2, 1);
> ERROR 23503
INSERT INTO follows VALUES (1, 'q'), (2, 'q'), (9, 'r');
> INSERT 0 3
INSERT INTO cleared VALUES (1, 2);
> INSERT 0 1
UPDATE kept SET x = 8 WHERE y = 2;
> ERROR 23503
DELETE FROM parent WHERE a = 1;
> ERROR 23503
UPDATE parent SET b = 0 WHERE a = 1;
> ERROR 23503
UPDATE parent SET tag = 'changed' WHERE a = 3;
> UPDATE 1
SELECT * FROM follows;
> [id int4, tag text]
> 1|changed
> 2|changed
> 9|r
DELETE FROM parent WHERE a = 3;
> DELETE 1
SELECT * FROM cleared;
> [id int4, other int4]
> NULL|9
DELETE FROM follows;
> ERROR 23503
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON DELETE CASCADE);
> CREATE TABLE
CREATE INDEX ON tree (up);
> CREATE INDEX
INSERT INTO tree SELECT x, nullif(x + 1, 3001) FROM generate_series(1, 3000) x;
> INSERT 0 3000
DELETE FROM tree WHERE id = 2999;
> DELETE 1
SELECT * FROM tree;
> [id int4, up int4]
> 3000|NULL
