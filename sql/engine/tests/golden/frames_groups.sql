CREATE TABLE sales (id int PRIMARY KEY, shop text, day date, amount int);
> CREATE TABLE
INSERT INTO sales VALUES (1, 'a', '2020-01-01', 10), (2, 'a', '2020-01-02', 20), (3, 'a', '2020-01-02', NULL), (4, 'b', '2020-01-05', 40), (5, NULL, NULL, 50);
> INSERT 0 5
SELECT id, sum(amount) OVER (w ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING), last_value(id) OVER (w ROWS BETWEEN 2 FOLLOWING AND 3 FOLLOWING) FROM sales WINDOW w AS (ORDER BY id) ORDER BY id;
> [id int4, sum int8, last_value int4]
> 1|30|4
> 2|30|5
> 3|60|5
> 4|90|NULL
> 5|90|NULL
SELECT id, count(*) OVER (ORDER BY day RANGE BETWEEN interval '1 day' PRECEDING AND CURRENT ROW), count(*) OVER (ORDER BY amount DESC RANGE BETWEEN CURRENT ROW AND 20 FOLLOWING) FROM sales ORDER BY id;
> [id int4, count int8, count int8]
> 1|1|1
> 2|3|2
> 3|3|1
> 4|1|2
> 5|1|2
SELECT id, sum(id) OVER (ORDER BY day GROUPS BETWEEN 1 PRECEDING AND CURRENT ROW EXCLUDE TIES), sum(id) OVER (ORDER BY day RANGE UNBOUNDED PRECEDING EXCLUDE GROUP) FROM sales ORDER BY id;
> [id int4, sum int8, sum int8]
> 1|1|NULL
> 2|3|1
> 3|4|1
> 4|9|6
> 5|9|10
SELECT sum(id) OVER (ROWS -1 PRECEDING) FROM sales;
> ERROR 22013
SELECT sum(id) OVER (ROWS BETWEEN CURRENT ROW AND 1 PRECEDING) FROM sales;
> ERROR 42P20
SELECT shop, day, grouping(shop, day), sum(amount) FROM sales GROUP BY ROLLUP (shop, day) ORDER BY 3, 1, 2;
> [shop text, day date, grouping int4, sum int8]
> a|2020-01-01|0|10
> a|2020-01-02|0|20
> b|2020-01-05|0|40
> NULL|NULL|0|50
> a|NULL|1|30
> b|NULL|1|40
> NULL|NULL|1|50
> NULL|NULL|3|120
SELECT shop, id % 2, count(*) FROM sales GROUP BY CUBE (shop, id % 2) HAVING count(*) > 1 ORDER BY 1, 2, 3;
> [shop text, ?column? int4, count int8]
> a|1|2
> a|NULL|3
> NULL|0|2
> NULL|1|3
> NULL|NULL|5
SELECT shop, count(*) FROM sales WHERE false GROUP BY GROUPING SETS (shop, (), ());
> [shop text, count int8]
> NULL|0
> NULL|0
SELECT grouping(id) FROM sales GROUP BY shop;
> ERROR 42803
SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY amount), percentile_disc(ARRAY[0.1, 0.9]) WITHIN GROUP (ORDER BY amount), mode() WITHIN GROUP (ORDER BY shop) FROM sales;
> [percentile_cont float8, percentile_disc _int4, mode text]
> 30|{10,50}|a
SELECT regr_count(amount, id), regr_slope(amount, id), regr_intercept(amount, id), corr(amount, id), covar_pop(amount, id) FROM sales;
> [regr_count int8, regr_slope float8, regr_intercept float8, corr float8, covar_pop float8]
> 4|10|0|1.0000000000000002|25
CREATE MATERIALIZED VIEW totals AS SELECT shop, sum(amount) FROM sales GROUP BY ROLLUP (shop) HAVING shop IS NOT NULL WITH NO DATA;
> CREATE MATERIALIZED VIEW
TABLE totals;
> ERROR 55000
REFRESH MATERIALIZED VIEW totals;
> REFRESH MATERIALIZED VIEW
UPDATE sales SET amount = 0;
> UPDATE 5
SELECT * FROM totals ORDER BY shop;
> [shop text, sum int8]
> a|30
> b|40
DELETE FROM totals;
> ERROR 42809
REFRESH MATERIALIZED VIEW CONCURRENTLY totals;
> ERROR 55000
CREATE UNIQUE INDEX ON totals (shop);
> CREATE INDEX
REFRESH MATERIALIZED VIEW CONCURRENTLY totals;
> REFRESH MATERIALIZED VIEW
SELECT * FROM totals WHERE shop = 'a';
> [shop text, sum int8]
> a|0
SELECT matviewname, hasindexes, ispopulated FROM pg_matviews;
> [matviewname name, hasindexes bool, ispopulated bool]
> totals|t|t
DROP TABLE sales;
> ERROR 2BP01
DROP VIEW totals;
> ERROR 42809
DROP MATERIALIZED VIEW totals;
> DROP MATERIALIZED VIEW
CREATE TABLE copied (extra int, LIKE sales INCLUDING ALL);
> CREATE TABLE
INSERT INTO copied (id) VALUES (1), (1);
> ERROR 23505
SELECT id INTO TEMP ids FROM sales WHERE id < 3;
> SELECT 2
SELECT * FROM ids ORDER BY id;
> [id int4]
> 1
> 2
SELECT * FROM (SELECT 1 INTO nested) s;
> ERROR 42601
REINDEX INDEX sales_pkey;
> REINDEX
REINDEX INDEX sales;
> ERROR 42809
BEGIN ISOLATION LEVEL SERIALIZABLE;
> BEGIN
COMMIT AND CHAIN;
> COMMIT
SHOW transaction_isolation;
> [transaction_isolation text]
> serializable
COMMIT;
> COMMIT
COMMIT AND CHAIN;
> ERROR 25P01
SELECT count(*) FROM sales WHERE ctid IS NULL;
> [count int8]
> 0
DELETE FROM sales WHERE ctid = ANY (ARRAY(SELECT ctid FROM sales ORDER BY id LIMIT 2));
> DELETE 2
CREATE SEQUENCE calls;
> CREATE SEQUENCE
CREATE FUNCTION numbers() RETURNS SETOF bigint LANGUAGE sql AS 'SELECT nextval(''calls'')';
> CREATE FUNCTION
SELECT n, numbers FROM (VALUES (1), (2)) v (n) LEFT JOIN numbers() ON n + numbers < 100 ORDER BY n;
> [n int4, numbers int8]
> 1|1
> 2|1
SELECT count(*) FROM pg_class WHERE oid::regclass IN ('sales', 'copied');
> [count int8]
> 2
SELECT n / 2 FROM generate_series(2, 9) n ORDER BY 1 OFFSET 1 FETCH FIRST 2 ROWS WITH TIES;
> [?column? int4]
> 1
> 2
> 2
SELECT n / 2 FROM generate_series(2, 9) n ORDER BY 1 OFFSET 1 FETCH FIRST 0 ROWS WITH TIES;
> [?column? int4]
CREATE VIEW leaders AS SELECT n / 2 AS half, count(*) FROM generate_series(2, 6) n GROUP BY 1 ORDER BY 2 DESC FETCH FIRST ROW WITH TIES;
> CREATE VIEW
SELECT * FROM leaders WHERE half > 1;
> [half int4, count int8]
> 2|2
SELECT 1 FETCH FIRST ROW WITH TIES;
> ERROR 42601
