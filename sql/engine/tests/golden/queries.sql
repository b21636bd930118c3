CREATE TABLE dept (id int PRIMARY KEY, name text UNIQUE);
> CREATE TABLE
CREATE TABLE emp (id int PRIMARY KEY, name varchar(10), dept int, pay numeric(8,2), boss int);
> CREATE TABLE
CREATE INDEX ON emp (dept, pay);
> CREATE INDEX
INSERT INTO dept VALUES (1, 'eng'), (2, 'ops'), (3, 'law');
> INSERT 0 3
INSERT INTO emp VALUES (1, 'ann', 1, 300, NULL), (2, 'bob', 1, 200, 1), (3, 'cy', 2, 200, 1), (4, 'di', NULL, NULL, 3), (5, 'ed', 9, 50.5, 3), (6, 'flo', 1, NULL, 2);
> INSERT 0 6
-- Names.
SELECT e.*, public.dept.name FROM emp e, dept WHERE e.id = 1 AND dept.id = 1;
> [id int4, name varchar, dept int4, pay numeric, boss int4, name text]
> 1|ann|1|300.00|NULL|eng
SELECT name FROM emp, dept;
> ERROR 42702
SELECT nothing FROM emp;
> ERROR 42703
SELECT emp.id FROM emp e;
> ERROR 42P01
SELECT 1 FROM emp, emp;
> ERROR 42712
SELECT * FROM nothing;
> ERROR 42P01
SELECT *;
> ERROR 42601
SELECT a, name FROM dept d (a) WHERE a = 2;
> [a int4, name text]
> 2|ops
SELECT FROM dept;
> []
>
>
>
-- Keys and indexes.
SELECT id FROM emp WHERE id = 2::int8;
> [id int4]
> 2
SELECT id FROM emp WHERE id = 2.0 OR id = 2.5;
> [id int4]
> 2
SELECT id FROM emp WHERE id > 2 AND id <= 4;
> [id int4]
> 3
> 4
SELECT id FROM emp WHERE 4 > id AND 2 <= id;
> [id int4]
> 2
> 3
SELECT id FROM emp WHERE id > 4 AND id < 2;
> [id int4]
SELECT id FROM emp WHERE id = NULL;
> [id int4]
SELECT id FROM emp WHERE id IN (5, 1, 5, NULL, 77) ORDER BY id;
> [id int4]
> 1
> 5
SELECT id FROM emp WHERE id = ANY (ARRAY[3, 2]) ORDER BY id DESC;
> [id int4]
> 3
> 2
SELECT id FROM emp WHERE dept = 1 AND pay >= 200;
> [id int4]
> 1
> 2
SELECT id FROM emp WHERE dept = 1 ORDER BY pay;
> [id int4]
> 2
> 1
> 6
SELECT id FROM emp WHERE dept = 1 ORDER BY id;
> [id int4]
> 1
> 2
> 6
SELECT id FROM emp WHERE dept IN (2, 1) AND pay = 200 ORDER BY dept, id;
> [id int4]
> 2
> 3
SELECT id FROM emp WHERE dept > 1;
> [id int4]
> 3
> 5
SELECT id FROM emp WHERE dept IS NULL;
> [id int4]
> 4
SELECT id FROM dept WHERE name = 'ops';
> [id int4]
> 2
-- Order and limits.
SELECT id FROM emp ORDER BY pay, id DESC;
> [id int4]
> 5
> 3
> 2
> 1
> 6
> 4
SELECT id FROM emp ORDER BY pay DESC NULLS LAST, 1;
> [id int4]
> 1
> 2
> 3
> 5
> 4
> 6
SELECT id AS pay FROM emp ORDER BY pay DESC LIMIT 2;
> [pay int4]
> 6
> 5
SELECT -id FROM emp ORDER BY -id LIMIT 2 OFFSET 1;
> [?column? int4]
> -5
> -4
SELECT id FROM emp ORDER BY id OFFSET 4 LIMIT NULL;
> [id int4]
> 5
> 6
SELECT id FROM emp LIMIT 0;
> [id int4]
SELECT id FROM emp LIMIT -1;
> ERROR 2201W
SELECT id FROM emp ORDER BY 2;
> ERROR 42P10
SELECT x FROM generate_series(1, 10000) x ORDER BY x % 1000 DESC, x LIMIT 3 OFFSET 9;
> [x int4]
> 9999
> 998
> 1998
SELECT DISTINCT dept FROM emp ORDER BY dept;
> [dept int4]
> 1
> 2
> 9
> NULL
SELECT DISTINCT dept + 1 FROM emp ORDER BY dept + 1;
> [?column? int4]
> 2
> 3
> 10
> NULL
SELECT DISTINCT dept FROM emp ORDER BY id;
> ERROR 42P10
SELECT DISTINCT ON (dept) dept, name FROM emp ORDER BY dept, pay DESC NULLS LAST;
> [dept int4, name varchar]
> 1|ann
> 2|cy
> 9|ed
> NULL|di
SELECT DISTINCT ON (dept) dept FROM emp ORDER BY id;
> ERROR 42P10
-- Joins.
SELECT e.name, d.name FROM emp e JOIN dept d ON d.id = e.dept;
> [name varchar, name text]
> ann|eng
> bob|eng
> cy|ops
> flo|eng
SELECT e.name, d.name FROM emp e LEFT JOIN dept d ON d.id = e.dept AND e.pay > 200;
> [name varchar, name text]
> ann|eng
> bob|NULL
> cy|NULL
> di|NULL
> ed|NULL
> flo|NULL
SELECT e.name, d.name FROM emp e LEFT JOIN dept d ON d.id + 0 = e.dept WHERE d.name IS NULL;
> [name varchar, name text]
> di|NULL
> ed|NULL
SELECT e.name, d.name FROM emp e RIGHT JOIN dept d ON d.id = e.dept WHERE d.id > 1;
> [name varchar, name text]
> NULL|law
> cy|ops
SELECT e.name, d.name FROM emp e FULL JOIN dept d ON d.id = e.dept AND d.id <> 2;
> [name varchar, name text]
> NULL|law
> NULL|ops
> ann|eng
> bob|eng
> cy|NULL
> di|NULL
> ed|NULL
> flo|eng
SELECT e.name, b.name, d.name FROM emp e, emp b, dept d WHERE e.boss = b.id AND b.dept = d.id AND d.name = 'ops';
> [name varchar, name varchar, name text]
> di|cy|ops
> ed|cy|ops
SELECT e.name, b.name, d.name FROM emp e LEFT JOIN (emp b JOIN dept d ON d.id = b.dept) ON b.id = e.boss;
> [name varchar, name varchar, name text]
> ann|NULL|NULL
> bob|ann|eng
> cy|ann|eng
> di|cy|ops
> ed|cy|ops
> flo|bob|eng
SELECT d.name, e.name, b.name FROM dept d LEFT JOIN emp e ON e.dept = d.id LEFT JOIN emp b ON b.id = e.boss;
> [name text, name varchar, name varchar]
> eng|ann|NULL
> eng|bob|ann
> eng|flo|bob
> law|NULL|NULL
> ops|cy|ann
SELECT count(*) FROM emp a JOIN emp b ON a.id < b.id CROSS JOIN dept;
> [count int8]
> 45
SELECT * FROM dept JOIN emp USING (id) WHERE id < 3;
> [id int4, name text, name varchar, dept int4, pay numeric, boss int4]
> 1|eng|ann|1|300.00|NULL
> 2|ops|bob|1|200.00|1
SELECT id, dept.id FROM dept FULL JOIN emp USING (id);
> [id int4, id int4]
> 1|1
> 2|2
> 3|3
> 4|NULL
> 5|NULL
> 6|NULL
SELECT * FROM dept NATURAL JOIN (VALUES (2, 'ops', 'x')) v (id, name, extra);
> [id int4, name text, extra text]
> 2|ops|x
SELECT * FROM dept JOIN emp USING (pay);
> ERROR 42703
SELECT d.id, s.one FROM dept d LEFT JOIN (SELECT 1 AS one, dept FROM emp) s ON s.dept = d.id;
> [id int4, one int4]
> 1|1
> 1|1
> 1|1
> 2|1
> 3|NULL
SELECT d.name, top.name FROM dept d LEFT JOIN LATERAL (SELECT name FROM emp WHERE dept = d.id ORDER BY pay NULLS LAST LIMIT 1) top ON true;
> [name text, name varchar]
> eng|bob
> ops|cy
> law|NULL
SELECT d.id, n, o FROM dept d, generate_series(2, d.id) WITH ORDINALITY g (n, o);
> [id int4, n int4, o int8]
> 2|2|1
> 3|2|1
> 3|3|2
SELECT * FROM dept d, (SELECT d.id) s;
> ERROR 42P01
SELECT * FROM abs(-3), jsonb_each_text('{"a": 1}');
> [abs int4, key text, value text]
> 3|a|1
-- Groups.
SELECT count(*), count(pay), count(DISTINCT pay), sum(pay), avg(id), min(name), max(dept) FROM emp;
> [count int8, count int8, count int8, sum numeric, avg numeric, min text, max int4]
> 6|4|3|750.50|3.5000000000000000|ann|9
SELECT count(*), sum(id), array_agg(id) FROM emp WHERE false;
> [count int8, sum int8, array_agg _int4]
> 0|NULL|NULL
SELECT dept, count(*) FROM emp WHERE false GROUP BY dept;
> [dept int4, count int8]
SELECT dept, count(*), sum(pay) FILTER (WHERE id > 1), string_agg(name, ',' ORDER BY name DESC) FROM emp GROUP BY dept ORDER BY 1;
> [dept int4, count int8, sum numeric, string_agg text]
> 1|3|200.00|flo,bob,ann
> 2|1|200.00|cy
> 9|1|50.50|ed
> NULL|1|NULL|di
SELECT id % 2 AS odd, count(*) + 1 FROM emp GROUP BY odd HAVING sum(id) > 9 ORDER BY count(*);
> [odd int4, ?column? int8]
> 0|4
SELECT (id % 2) + 1 FROM emp GROUP BY id % 2;
> [?column? int4]
> 1
> 2
SELECT d.name, count(e.id) FROM dept d LEFT JOIN emp e ON e.dept = d.id GROUP BY d.id;
> [name text, count int8]
> eng|3
> law|0
> ops|1
SELECT dept, (SELECT name FROM dept WHERE id = emp.dept) FROM emp GROUP BY 1;
> [dept int4, name text]
> 1|eng
> 2|ops
> 9|NULL
> NULL|NULL
SELECT 1 FROM emp HAVING count(*) > 100;
> [?column? int4]
SELECT name FROM emp GROUP BY dept;
> ERROR 42803
SELECT (SELECT emp.name) FROM emp GROUP BY dept;
> ERROR 42803
SELECT id, count(*) FROM emp;
> ERROR 42803
SELECT 1 FROM emp WHERE count(*) > 1;
> ERROR 42803
SELECT sum(count(*)) FROM emp;
> ERROR 42803
SELECT count(*) FROM emp GROUP BY 1;
> ERROR 42803
-- Subqueries.
SELECT name FROM emp WHERE pay = (SELECT max(pay) FROM emp);
> [name varchar]
> ann
SELECT name, (SELECT count(*) FROM emp s WHERE s.boss = e.id) FROM emp e;
> [name varchar, count int8]
> ann|2
> bob|1
> cy|2
> di|0
> ed|0
> flo|0
SELECT (SELECT id FROM emp WHERE false);
> [id int4]
> NULL
SELECT (SELECT id FROM emp);
> ERROR 21000
SELECT (SELECT 1, 2);
> ERROR 42601
SELECT name FROM dept d WHERE NOT EXISTS (SELECT FROM emp WHERE dept = d.id);
> [name text]
> law
SELECT name FROM dept WHERE id IN (SELECT dept FROM emp);
> [name text]
> eng
> ops
SELECT name FROM dept WHERE id NOT IN (SELECT dept FROM emp);
> [name text]
SELECT name FROM dept WHERE id NOT IN (SELECT dept FROM emp WHERE dept IS NOT NULL);
> [name text]
> law
SELECT name FROM emp WHERE pay >= ALL (SELECT pay FROM emp WHERE pay IS NOT NULL);
> [name varchar]
> ann
SELECT name FROM emp e WHERE (dept, pay) IN (SELECT dept, max(pay) FROM emp GROUP BY dept);
> [name varchar]
> ann
> cy
> ed
SELECT id, (id, boss) NOT IN (SELECT id, boss FROM emp WHERE id < 3) FROM emp;
> [id int4, ?column? bool]
> 1|NULL
> 2|f
> 3|t
> 4|t
> 5|t
> 6|t
SELECT d.id, (SELECT (SELECT d.id + e.id) FROM emp e WHERE e.id = 1) FROM dept d;
> [id int4, ?column? int4]
> 1|2
> 2|3
> 3|4
-- Set operations and VALUES.
SELECT dept FROM emp UNION SELECT id FROM dept ORDER BY 1;
> [dept int4]
> 1
> 2
> 3
> 9
> NULL
SELECT 1 AS a UNION ALL SELECT 1.5 UNION ALL SELECT NULL ORDER BY a DESC LIMIT 2;
> [a numeric]
> NULL
> 1.5
SELECT dept FROM emp INTERSECT SELECT id FROM dept;
> [dept int4]
> 1
> 2
SELECT dept FROM emp INTERSECT ALL SELECT boss FROM emp;
> [dept int4]
> 1
> 1
> 2
> NULL
SELECT dept FROM emp EXCEPT SELECT id FROM dept;
> [dept int4]
> 9
> NULL
SELECT dept FROM emp EXCEPT ALL SELECT id FROM dept;
> [dept int4]
> 1
> 1
> 9
> NULL
(SELECT id FROM emp ORDER BY id DESC LIMIT 1) UNION ALL (SELECT id FROM emp ORDER BY id LIMIT 1);
> [id int4]
> 6
> 1
SELECT 1 UNION SELECT 1, 2;
> ERROR 42601
SELECT 1 UNION SELECT true;
> ERROR 42804
VALUES (2, 'b'), (1.5, NULL) ORDER BY column1;
> [column1 numeric, column2 text]
> 1.5|NULL
> 2|b
VALUES (1), (1, 2);
> ERROR 42601
-- WITH.
WITH rich AS (SELECT * FROM emp WHERE pay >= 200), n (total) AS (SELECT count(*) FROM rich) SELECT a.name, b.name, total FROM rich a JOIN rich b ON a.boss = b.id, n;
> [name varchar, name varchar, total int8]
> bob|ann|3
> cy|ann|3
WITH once AS (SELECT random() AS r) SELECT a.r = b.r FROM once a, once b;
> [?column? bool]
> t
SELECT id, (WITH mine AS (SELECT count(*) AS n FROM emp WHERE dept = d.id) SELECT (SELECT n FROM mine)) FROM dept d;
> [id int4, n int8]
> 1|3
> 2|1
> 3|0
WITH RECURSIVE chain AS (SELECT id, 0 AS depth FROM emp WHERE boss IS NULL UNION ALL SELECT e.id, depth + 1 FROM emp e JOIN chain c ON e.boss = c.id) SELECT * FROM chain;
> [id int4, depth int4]
> 1|0
> 2|1
> 3|1
> 4|2
> 5|2
> 6|2
WITH RECURSIVE ring (n) AS (SELECT 0 UNION SELECT (n + 1) % 3 FROM ring) SELECT * FROM ring;
> [n int4]
> 0
> 1
> 2
WITH RECURSIVE grows (n) AS (SELECT 1 UNION ALL SELECT n + 0.5 FROM grows) SELECT * FROM grows;
> ERROR 42804
WITH a AS (SELECT 1), a AS (SELECT 2) SELECT 3;
> ERROR 42712
-- Locks.
SELECT id FROM emp WHERE dept = 1 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED;
> [id int4]
> 1
SELECT e.id FROM emp e LEFT JOIN dept d ON d.id = e.dept WHERE e.id = 5 FOR SHARE OF e;
> [id int4]
> 5
SELECT e.id FROM emp e LEFT JOIN dept d ON d.id = e.dept FOR UPDATE;
> ERROR 0A000
SELECT count(*) FROM emp FOR UPDATE;
> ERROR 0A000

-- A condition is tested before the outputs of its subquery are computed.
WITH event (kind, v) AS (VALUES ('number', '7'), ('word', 'x'))
SELECT n FROM (SELECT kind, v::int n FROM event) z WHERE kind = 'number';
> [n int4]
> 7

-- Conditions keep values of other rows from failing.
CREATE TABLE guarded (kind text, v text);
> CREATE TABLE
INSERT INTO guarded VALUES ('number', '7'), ('word', 'x');
> INSERT 0 2
WITH w AS (SELECT v::int n, kind FROM guarded) SELECT sum(n) FILTER (WHERE kind = 'number') FROM w;
> [sum int8]
> 7
SELECT (SELECT n FROM generate_series(1, 9) n WHERE kind = 'number' AND n = v::int) FROM guarded;
> [n int4]
> 7
> NULL

-- `DISTINCT ON` sorts by all its keys.
SELECT array(SELECT DISTINCT ON (a) a FROM (VALUES (NULL::int), (2), (1), (2)) v(a));
> [array _int4]
> {1,2,NULL}
SELECT DISTINCT ON (b, a) a, b FROM (VALUES (1, 3), (1, 2), (2, 9), (2, 1)) v(a, b) ORDER BY a DESC;
> [a int4, b int4]
> 2|1
> 2|9
> 1|2
> 1|3
