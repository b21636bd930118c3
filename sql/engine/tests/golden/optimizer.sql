-- Statements whose answers a wrong rule or a wrong range of an index would change. They also run with other rules and methods.

CREATE TABLE a (id int PRIMARY KEY, x int, name text, price numeric);
> CREATE TABLE
CREATE INDEX ON a (x);
> CREATE INDEX
CREATE UNIQUE INDEX ON a (name);
> CREATE INDEX
CREATE INDEX ON a (price);
> CREATE INDEX
CREATE TABLE b (x int, y int, note text);
> CREATE TABLE
CREATE INDEX ON b (x, y);
> CREATE INDEX
INSERT INTO a VALUES (1, 1, 'ab', 1.0), (2, 1, 'a%', 1.00), (3, NULL, NULL, 2), (4, 2, NULL, NULL), (5, -300, 'b', 0), (6, 3, 'a', 7);
> INSERT 0 6
INSERT INTO b VALUES (1, 1, 'ab'), (1, NULL, 'b'), (1, 2, NULL), (2, 2, 'b'), (NULL, 3, 'q'), (NULL, NULL, NULL), (7, 0, 'ab');
> INSERT 0 7

-- Ranges of indexes.
SELECT id FROM a WHERE x > 1;
> [id int4]
> 4
> 6
SELECT id, x FROM a WHERE x IS NULL OR x < 0 OR name = 'b';
> [id int4, x int4]
> 3|NULL
> 5|-300
SELECT id FROM a WHERE name IS NULL ORDER BY name DESC, id DESC;
> [id int4]
> 4
> 3
SELECT id FROM a WHERE name LIKE 'a%';
> [id int4]
> 1
> 2
> 6
SELECT id FROM a WHERE name LIKE 'a\%';
> [id int4]
> 2
SELECT id FROM a WHERE name LIKE 'a_' AND name > 'a%';
> [id int4]
> 1
SELECT id FROM a WHERE name LIKE NULL;
> [id int4]
SELECT id, price FROM a WHERE price = 1;
> [id int4, price numeric]
> 1|1.0
> 2|1.00
SELECT id FROM a WHERE x = ANY ('{3, NULL, 1, 3}') ORDER BY x DESC, id DESC;
> [id int4]
> 6
> 2
> 1
SELECT id, x = ANY ('{3, NULL, 1}'), x = ANY ('{}'), x = ANY (NULL::int[]) FROM a;
> [id int4, ?column? bool, ?column? bool, ?column? bool]
> 1|t|f|NULL
> 2|t|f|NULL
> 3|NULL|f|NULL
> 4|NULL|f|NULL
> 5|NULL|f|NULL
> 6|t|f|NULL
SELECT x, y FROM b WHERE (x, y) > (1, 1);
> [x int4, y int4]
> 1|2
> 2|2
> 7|0
SELECT x, y FROM b WHERE (x, y) >= (1, NULL);
> [x int4, y int4]
> 2|2
> 7|0
SELECT x, y FROM b WHERE (2, NULL) > (x, y);
> [x int4, y int4]
> 1|1
> 1|2
> 1|NULL
SELECT x, y FROM b WHERE (x, note) < (1, 'b');
> [x int4, y int4]
> 1|1
SELECT x, y FROM b WHERE (x, y) IN ((1, 2), (2, 2), (1, 2), (NULL, 3));
> [x int4, y int4]
> 1|2
> 2|2
SELECT x, y FROM b ORDER BY x DESC, y DESC LIMIT 4;
> [x int4, y int4]
> NULL|NULL
> NULL|3
> 7|0
> 2|2
SELECT x, y FROM b ORDER BY x, y DESC LIMIT 4;
> [x int4, y int4]
> 1|NULL
> 1|2
> 1|1
> 2|2
SELECT x, y FROM b WHERE x = 1 ORDER BY y DESC NULLS LAST;
> [x int4, y int4]
> 1|2
> 1|1
> 1|NULL
SELECT min(x), max(x), max(name), min(price) FROM a;
> [min int4, max int4, max text, min numeric]
> -300|3|b|0
SELECT max(y), min(y) FROM b WHERE x = 5;
> [max int4, min int4]
> NULL|NULL
SELECT count(*) FROM a WHERE 1 = 0;
> [count int8]
> 0
SELECT a.id, b.y FROM a JOIN b USING (x) ORDER BY a.id DESC, b.y DESC LIMIT 4;
> [id int4, y int4]
> 4|2
> 2|NULL
> 2|2
> 2|1

-- Conditions and subqueries in FROM.
SELECT * FROM (SELECT count(*) n FROM a) s WHERE false;
> [n int8]
SELECT * FROM (SELECT x, count(*) n FROM a GROUP BY x) s WHERE n > 1 AND x = 1;
> [x int4, n int8]
> 1|2
SELECT * FROM (SELECT id, row_number() OVER (ORDER BY id) n FROM a) s WHERE id = 4;
> [id int4, n int8]
> 4|4
SELECT * FROM (SELECT DISTINCT ON (x) x, id FROM a ORDER BY x, id) s WHERE id = 2;
> [x int4, id int4]
SELECT * FROM (SELECT id FROM a ORDER BY id LIMIT 2) s WHERE id > 1;
> [id int4]
> 2
SELECT * FROM (SELECT x FROM a EXCEPT ALL SELECT x FROM b UNION ALL SELECT 3 UNION ALL SELECT 2.5) s WHERE x > 1;
> [x numeric]
> 2.5
> 3
> 3
SELECT id, s.* FROM a LEFT JOIN (SELECT x, 1 one, coalesce(y, 0) y FROM b) s ON s.x = a.x WHERE one IS NULL OR y = 0;
> [id int4, x int4, one int4, y int4]
> 1|1|1|0
> 2|1|1|0
> 3|NULL|NULL|NULL
> 5|NULL|NULL|NULL
> 6|NULL|NULL|NULL
SELECT a.id, s.* FROM a LEFT JOIN LATERAL (SELECT a.id, y FROM b WHERE b.x = a.x AND y > 1) s ON true;
> [id int4, id int4, y int4]
> 1|1|2
> 2|2|2
> 3|NULL|NULL
> 4|4|2
> 5|NULL|NULL
> 6|NULL|NULL
WITH w AS (SELECT id, x + 1 z FROM a) SELECT y, (SELECT max(id) FROM w WHERE z = y) FROM b;
> [y int4, max int4]
> 0|NULL
> 1|NULL
> 2|2
> 2|2
> 3|4
> NULL|NULL
> NULL|NULL

-- Outer joins.
SELECT id, y FROM a LEFT JOIN b USING (x) WHERE y > 1 OR note = 'ab';
> [id int4, y int4]
> 1|1
> 1|2
> 2|1
> 2|2
> 4|2
SELECT id, y FROM a LEFT JOIN b USING (x) WHERE coalesce(y, 9) > 1;
> [id int4, y int4]
> 1|2
> 1|NULL
> 2|2
> 2|NULL
> 3|NULL
> 4|2
> 5|NULL
> 6|NULL
SELECT id, y FROM a LEFT JOIN b USING (x) WHERE NOT (y = ANY ('{}'));
> [id int4, y int4]
> 1|1
> 1|2
> 1|NULL
> 2|1
> 2|2
> 2|NULL
> 3|NULL
> 4|2
> 5|NULL
> 6|NULL
SELECT id, y FROM a LEFT JOIN b ON a.x = b.x AND a.id = 1;
> [id int4, y int4]
> 1|1
> 1|2
> 1|NULL
> 2|NULL
> 3|NULL
> 4|NULL
> 5|NULL
> 6|NULL
SELECT id, y FROM a FULL JOIN b USING (x) WHERE y > 1;
> [id int4, y int4]
> 1|2
> 2|2
> 4|2
> NULL|3
SELECT id, y FROM a FULL JOIN b USING (x) WHERE x = 7 OR id = 3;
> [id int4, y int4]
> 3|NULL
> NULL|0
SELECT a.id, b.y, c.id FROM a LEFT JOIN b USING (x) LEFT JOIN a c ON c.id = coalesce(b.y, 6) WHERE a.id > 2;
> [id int4, y int4, id int4]
> 3|NULL|6
> 4|2|2
> 5|NULL|6
> 6|NULL|6
SELECT a.id, y FROM a, b WHERE (a.x = b.x AND y = 1) OR a.x = b.x;
> [id int4, y int4]
> 1|1
> 1|2
> 1|NULL
> 2|1
> 2|2
> 2|NULL
> 4|2

-- EXISTS and IN.
SELECT id FROM a WHERE x IN (SELECT x FROM b);
> [id int4]
> 1
> 2
> 4
SELECT id FROM a WHERE x NOT IN (SELECT x FROM b);
> [id int4]
SELECT id FROM a WHERE (x, id) IN (SELECT x, y FROM b);
> [id int4]
> 1
> 2
SELECT id, (x, id) NOT IN (SELECT x, y FROM b WHERE y < 3) FROM a;
> [id int4, ?column? bool]
> 1|f
> 2|f
> 3|t
> 4|t
> 5|t
> 6|t
SELECT id FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.x = a.x AND a.id = 1);
> [id int4]
> 2
> 3
> 4
> 5
> 6
SELECT id FROM a WHERE EXISTS (SELECT max(y) FROM b WHERE b.x = a.x);
> [id int4]
> 1
> 2
> 3
> 4
> 5
> 6
SELECT id FROM a WHERE EXISTS (SELECT FROM b WHERE b.x = a.x OFFSET 1);
> [id int4]
> 1
> 2
SELECT id FROM a WHERE id = 3 OR EXISTS (SELECT FROM b WHERE note = name);
> [id int4]
> 1
> 3
> 5
SELECT id, (SELECT count(*) FROM b WHERE note = name) FROM a;
> [id int4, count int8]
> 1|2
> 2|0
> 3|0
> 4|0
> 5|2
> 6|0
SELECT x FROM a GROUP BY x HAVING count(*) IN (SELECT y FROM b WHERE b.x = a.x);
> [x int4]
> 1

-- Values that are not needed are not computed, and cheap conditions come first.
CREATE TABLE event (kind text, v text);
> CREATE TABLE
INSERT INTO event VALUES ('number', '7'), ('word', 'x');
> INSERT 0 2
SELECT kind FROM (SELECT kind, v::int n FROM event) z;
> [kind text]
> number
> word
SELECT v FROM event WHERE v::int > 5 AND kind = 'number';
> [v text]
> 7
WITH RECURSIVE f (a, b) AS (SELECT 0, 1 UNION ALL SELECT b, a + b FROM f) SELECT a FROM f LIMIT 3;
> [a int4]
> 0
> 1
> 1
SELECT DISTINCT ON (k) k, unnest(ARRAY[7, 8]) FROM (VALUES (1), (1)) v (k) ORDER BY k;
> [k int4, unnest int4]
> 1|7
> 1|8
SELECT DISTINCT ON (k) k, unnest(ARRAY[7, 8]) FROM (VALUES (1), (1)) v (k);
> [k int4, unnest int4]
> 1|7

-- Volatile functions run as often as they are written.
CREATE SEQUENCE s;
> CREATE SEQUENCE
SELECT count(DISTINCT n) FROM a, (SELECT nextval('s') n) z;
> [count int8]
> 1
WITH w AS (SELECT nextval('s') n FROM a) SELECT count(*) FROM w WHERE n > 0 AND n < 100;
> [count int8]
> 6
SELECT currval('s');
> [currval int8]
> 7
SELECT count(DISTINCT r) FROM a, LATERAL (SELECT a.id, nextval('s') r) z;
> [count int8]
> 6
SELECT (WITH w AS (SELECT nextval('s') + id n) SELECT one.n = other.n FROM w one, w other) FROM a;
> [?column? bool]
> t
> t
> t
> t
> t
> t
SELECT id, (WITH w AS (SELECT id n) SELECT one.n + other.n FROM w one, w other) FROM a;
> [id int4, ?column? int4]
> 1|2
> 2|4
> 3|6
> 4|8
> 5|10
> 6|12
WITH w AS (SELECT nextval('s') n FROM a FOR UPDATE) SELECT count(DISTINCT (SELECT n FROM w WHERE a.id > 0 LIMIT 1)) FROM a;
> [count int8]
> 1

-- Groups of a sorted input.
SELECT a.id, count(y), min(note) FROM a LEFT JOIN b USING (x) GROUP BY a.id ORDER BY a.id DESC LIMIT 5;
> [id int4, count int8, min text]
> 6|0|NULL
> 5|0|NULL
> 4|1|b
> 3|0|NULL
> 2|2|ab
SELECT x, note, count(*) FROM b GROUP BY x, note ORDER BY x, note DESC LIMIT 5;
> [x int4, note text, count int8]
> 1|NULL|1
> 1|b|1
> 1|ab|1
> 2|b|1
> 7|ab|1
SELECT id FROM a WHERE 1 = 0 OR id = 2 OR now() IS NULL;
> [id int4]
> 2
SELECT id FROM a WHERE id = 2 OR current_user IS NOT NULL;
> [id int4]
> 1
> 2
> 3
> 4
> 5
> 6
SELECT min(x), min(price) FROM a;
> [min int4, min numeric]
> -300|0
SELECT min(price), min(x) FROM a;
> [min numeric, min int4]
> 0|-300
