CREATE TABLE item (id int PRIMARY KEY, name text NOT NULL, price numeric(8,2));
> CREATE TABLE
INSERT INTO item VALUES (1, 'pen', 1.50), (2, 'ink', 7.25), (3, 'pad', NULL);
> INSERT 0 3
CREATE FUNCTION add(a int, b int DEFAULT 10) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT a + $2';
> CREATE FUNCTION
SELECT add(1, 2), add(1), add(b => 5, a => 1), add(2, b := 3), add(NULL), public.add(4, 4);
> [add int4, add int4, add int4, add int4, add int4, add int4]
> 3|11|6|5|NULL|8
SELECT add();
> ERROR 42883
SELECT add(1, 2, 3);
> ERROR 42883
SELECT add(c => 1);
> ERROR 42883
CREATE FUNCTION add(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
> ERROR 42723
CREATE OR REPLACE FUNCTION add(a int, b int DEFAULT 10) RETURNS text LANGUAGE sql AS 'SELECT ''x''';
> ERROR 42P13
CREATE OR REPLACE FUNCTION add(x int, b int DEFAULT 10) RETURNS int LANGUAGE sql AS 'SELECT 1';
> ERROR 42P13
CREATE OR REPLACE FUNCTION add(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
> ERROR 42P13
CREATE FUNCTION add(a text, b text) RETURNS text LANGUAGE sql STRICT RETURN a || b;
> CREATE FUNCTION
SELECT add('a'::text, 'b'), add('a', 'b'), add(NULL::text, 'b'), add(1::smallint, 2::smallint);
> [add text, add text, add text, add int4]
> ab|ab|NULL|3
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELECT true';
> ERROR 42P13
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELECT 1, 2';
> ERROR 42P13
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELECT id FROM nowhere';
> ERROR 42P01
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'SELEC 1';
> ERROR 42601
CREATE FUNCTION wrong() RETURNS int LANGUAGE sql AS 'DELETE FROM item';
> ERROR 42P13
CREATE FUNCTION wrong(a int, a int) RETURNS int LANGUAGE sql AS 'SELECT 1';
> ERROR 42P13
CREATE FUNCTION wrong(a int DEFAULT 1, b int) RETURNS int LANGUAGE sql AS 'SELECT 1';
> ERROR 42P13
CREATE FUNCTION wrong(a int) RETURNS anyelement LANGUAGE sql AS 'SELECT 1';
> ERROR 42P13
CREATE FUNCTION wrong(a nothing) RETURNS int LANGUAGE sql AS 'SELECT 1';
> ERROR 42704
CREATE FUNCTION cheap(top numeric) RETURNS SETOF item LANGUAGE sql STABLE AS 'SELECT * FROM item WHERE price <= top ORDER BY id';
> CREATE FUNCTION
SELECT * FROM cheap(10);
> [id int4, name text, price numeric]
> 1|pen|1.50
> 2|ink|7.25
SELECT cheap(2);
> [cheap enum]
> (1,pen,1.50)
SELECT (cheap(10)).name;
> [name text]
> ink
> pen
SELECT c.name, c.n FROM cheap(10) WITH ORDINALITY AS c(id, name, price, n);
> [name text, n int8]
> ink|2
> pen|1
SELECT i.id, c.id FROM item i LEFT JOIN LATERAL cheap(i.price) c ON true ORDER BY 1, 2;
> [id int4, id int4]
> 1|1
> 2|1
> 2|2
> 3|NULL
CREATE FUNCTION totals(OUT count bigint, OUT sum numeric) LANGUAGE sql AS 'SELECT count(*), sum(price) FROM item';
> CREATE FUNCTION
SELECT * FROM totals();
> [count int8, sum numeric]
> 3|8.75
SELECT totals(), (totals()).sum;
> [totals record, sum numeric]
> (3,8.75)|8.75
CREATE FUNCTION names(prefix text) RETURNS TABLE (id int, upper text) LANGUAGE sql AS $$ SELECT id, upper(name) FROM item WHERE name LIKE prefix || '%' ORDER BY 1 $$;
> CREATE FUNCTION
SELECT * FROM names('p');
> [id int4, upper text]
> 1|PEN
> 3|PAD
SELECT count(*) FROM names('x');
> [count int8]
> 0
CREATE FUNCTION first_item(k int) RETURNS item LANGUAGE sql AS 'SELECT * FROM item WHERE id >= k ORDER BY id';
> CREATE FUNCTION
SELECT first_item(2), first_item(9) IS NULL, (first_item(1)).price;
> [first_item enum, ?column? bool, price numeric]
> (2,ink,7.25)|t|1.50
SELECT * FROM first_item(9);
> [id int4, name text, price numeric]
> NULL|NULL|NULL
CREATE FUNCTION label(i item) RETURNS text LANGUAGE sql AS $$ SELECT i.name || ':' || coalesce(i.price::text, '?') $$;
> CREATE FUNCTION
SELECT label(item), label(item.*) FROM item ORDER BY id;
> [label text, label text]
> pen:1.50|pen:1.50
> ink:7.25|ink:7.25
> pad:?|pad:?
CREATE FUNCTION pair() RETURNS record LANGUAGE sql AS $$ SELECT 1, 'a'::text $$;
> CREATE FUNCTION
SELECT * FROM pair() AS p(n int, t text);
> [n int4, t text]
> 1|a
SELECT * FROM pair();
> ERROR 42601
SELECT pair();
> [pair record]
> (1,a)
CREATE FUNCTION total(VARIADIC v int[]) RETURNS bigint LANGUAGE sql AS 'SELECT sum(x) FROM unnest(v) x';
> CREATE FUNCTION
SELECT total(1), total(1, 2, 3), total(VARIADIC ARRAY[4, 5]);
> [total int8, total int8, total int8]
> 1|6|9
CREATE FUNCTION twice(x anyelement) RETURNS anyarray LANGUAGE sql AS 'SELECT ARRAY[x, x]';
> CREATE FUNCTION
SELECT twice(1), twice('a'::text), twice(date '2020-01-02');
> [twice _int4, twice _text, twice _date]
> {1,1}|{a,a}|{2020-01-02,2020-01-02}
CREATE FUNCTION numbers(n int) RETURNS SETOF int LANGUAGE sql AS 'SELECT generate_series(1, n)';
> CREATE FUNCTION
SELECT id, numbers(id) FROM item ORDER BY 1, 2;
> [id int4, numbers int4]
> 1|1
> 2|1
> 2|2
> 3|1
> 3|2
> 3|3
SELECT numbers FROM numbers(2);
> [numbers int4]
> 1
> 2
CREATE FUNCTION factorial_of(n int) RETURNS numeric LANGUAGE sql AS 'SELECT CASE WHEN n <= 1 THEN 1 ELSE n * factorial_of(n - 1) END';
> CREATE FUNCTION
SELECT factorial_of(6);
> [factorial_of numeric]
> 720
CREATE FUNCTION endless(n int) RETURNS int LANGUAGE sql AS 'SELECT endless(n + 1)';
> CREATE FUNCTION
SELECT endless(1);
> ERROR 54001
CREATE FUNCTION add_item(n text) RETURNS int LANGUAGE sql AS $$ INSERT INTO item SELECT max(id) + 1, n FROM item RETURNING id $$;
> CREATE FUNCTION
SELECT add_item(name || '2') FROM item ORDER BY id;
> [add_item int4]
> 4
> 5
> 6
SELECT id, name FROM item ORDER BY id;
> [id int4, name text]
> 1|pen
> 2|ink
> 3|pad
> 4|pen2
> 5|ink2
> 6|pad2
CREATE FUNCTION count_stable() RETURNS bigint LANGUAGE sql STABLE AS 'SELECT count(*) FROM item';
> CREATE FUNCTION
CREATE FUNCTION count_volatile() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM item';
> CREATE FUNCTION
SELECT add_item('x'), count_stable(), count_volatile(), (SELECT count(*) FROM item i WHERE i.id >= o.id) FROM item o WHERE id <= 2 ORDER BY id;
> [add_item int4, count_stable int8, count_volatile int8, count int8]
> 7|6|7|6
> 8|6|8|5
CREATE FUNCTION raise_prices() RETURNS void LANGUAGE sql AS 'UPDATE item SET price = price + 1; DELETE FROM item WHERE id > 3';
> CREATE FUNCTION
SELECT id, price, raise_prices() FROM item WHERE id IN (1, 2, 7) ORDER BY id;
> [id int4, price numeric, raise_prices void]
> 1|1.50|NULL
> 2|7.25|NULL
> 7|NULL|NULL
SELECT * FROM item ORDER BY id;
> [id int4, name text, price numeric]
> 1|pen|4.50
> 2|ink|10.25
> 3|pad|NULL
UPDATE item SET name = name || coalesce(raise_prices()::text, '') WHERE id = 1;
> ERROR 27000
CREATE FUNCTION sneaky() RETURNS void LANGUAGE sql STABLE AS 'DELETE FROM item';
> CREATE FUNCTION
SELECT sneaky();
> ERROR 0A000
BEGIN READ ONLY;
> BEGIN
SELECT raise_prices();
> ERROR 25006
ROLLBACK;
> ROLLBACK
CREATE TABLE uses (a int DEFAULT add(1), b int GENERATED ALWAYS AS (add(a, 1)) STORED, CHECK (add(a) < 100));
> CREATE TABLE
CREATE INDEX ON uses (add(a));
> CREATE INDEX
CREATE INDEX ON uses ((count_stable() + a));
> ERROR 42P17
CREATE VIEW sums AS SELECT add(a, b) AS s FROM uses;
> CREATE VIEW
INSERT INTO uses DEFAULT VALUES;
> INSERT 0 1
INSERT INTO uses VALUES (95);
> ERROR 23514
SELECT * FROM sums;
> [s int4]
> 23
SELECT a FROM uses WHERE add(a) = 21;
> [a int4]
> 11
ALTER FUNCTION add(int, int) RENAME TO plus;
> ALTER FUNCTION
SELECT * FROM sums;
> [s int4]
> 23
SELECT pg_get_viewdef('sums'), pg_get_indexdef('uses_add_idx'::regclass);
> [pg_get_viewdef text, pg_get_indexdef text]
>  SELECT plus(uses.a, uses.b) AS s\n   FROM uses;|CREATE INDEX uses_add_idx ON public.uses USING btree (plus(a))
DROP FUNCTION plus;
> ERROR 2BP01
DROP FUNCTION plus(int, int) CASCADE;
> DROP FUNCTION
SELECT * FROM uses;
> [a int4]
> 11
DROP FUNCTION plus;
> ERROR 42883
DROP FUNCTION IF EXISTS plus(int), nothing;
> DROP FUNCTION
DROP PROCEDURE total;
> ERROR 42883
DROP TABLE item;
> ERROR 2BP01
CREATE SCHEMA other;
> CREATE SCHEMA
CREATE FUNCTION other.lookup() RETURNS text LANGUAGE sql SET search_path = other, public AS $$ SELECT current_setting('search_path') $$;
> CREATE FUNCTION
SELECT other.lookup(), current_setting('search_path');
> [lookup text, current_setting text]
> other, public|"$user", public
SELECT lookup();
> ERROR 42883
ALTER FUNCTION other.lookup() RESET ALL;
> ALTER FUNCTION
ALTER FUNCTION other.lookup SET SCHEMA public;
> ALTER FUNCTION
SELECT lookup();
> [lookup text]
> "$user", public
CREATE FUNCTION lower(int) RETURNS text LANGUAGE sql AS $$ SELECT 'mine' $$;
> CREATE FUNCTION
SELECT lower(1), lower('A');
> [lower text, lower text]
> mine|a
CREATE PROCEDURE restock(k int, INOUT total numeric) LANGUAGE sql AS 'UPDATE item SET price = 5 WHERE id = k; SELECT sum(price) FROM item';
> CREATE PROCEDURE
CALL restock(3, NULL);
> [total numeric]
> 19.75
SELECT restock(3, NULL);
> ERROR 42809
CALL total(1);
> ERROR 42809
CALL nothing();
> ERROR 42883
WITH moved AS (DELETE FROM item WHERE id = 3 RETURNING *) INSERT INTO item SELECT id + 10, name, price FROM moved RETURNING id;
> [id int4]
> 13
WITH changed AS (UPDATE item SET price = 0 RETURNING id) SELECT sum(price), (SELECT count(*) FROM changed) FROM item;
> [sum numeric, count int8]
> 19.75|3
WITH a AS (INSERT INTO item VALUES (20, 'new') RETURNING id), b AS (INSERT INTO item SELECT id + 1, 'newer' FROM a) SELECT count(*) FROM item;
> [count int8]
> 3
WITH gone AS (DELETE FROM item WHERE id >= 20) SELECT 1 LIMIT 0;
> [?column? int4]
SELECT * FROM item ORDER BY id;
> [id int4, name text, price numeric]
> 1|pen|0.00
> 2|ink|0.00
> 13|pad|0.00
SELECT * FROM (WITH gone AS (DELETE FROM item RETURNING id) SELECT * FROM gone) s;
> ERROR 0A000
INSERT INTO item VALUES (30, 'a'), (31, 'b') RETURNING id, (SELECT count(*) FROM item);
> [id int4, count int8]
> 30|3
> 31|3
UPDATE item SET price = 1 WHERE id >= 30 RETURNING id, (SELECT sum(price) FROM item i WHERE i.id <= item.id);
> [id int4, sum numeric]
> 30|0.00
> 31|0.00
DROP TABLE item CASCADE;
> DROP TABLE
SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY 1;
> [proname name]
> add
> add_item
> count_stable
> count_volatile
> endless
> factorial_of
> lookup
> lower
> names
> numbers
> pair
> raise_prices
> restock
> sneaky
> total
> totals
> twice
