CREATE TABLE t (id int PRIMARY KEY, g text, v int, n numeric);
> CREATE TABLE
INSERT INTO t VALUES (1, 'a', 10, 1.5), (2, 'a', 20, 2), (3, 'a', 20, NULL), (4, 'b', 5, 4), (5, 'b', NULL, 1), (6, NULL, 7, 0), (7, 'a', 30, 3);
> INSERT 0 7
-- Ranks.
SELECT id, row_number() OVER (ORDER BY id DESC), rank() OVER (ORDER BY v), dense_rank() OVER (ORDER BY v DESC NULLS LAST) FROM t ORDER BY id;
> [id int4, row_number int8, rank int8, dense_rank int8]
> 1|7|3|3
> 2|6|4|2
> 3|5|4|2
> 4|4|1|5
> 5|3|7|6
> 6|2|2|4
> 7|1|6|1
SELECT id, percent_rank() OVER (PARTITION BY g ORDER BY v), cume_dist() OVER (PARTITION BY g ORDER BY v), rank() OVER () FROM t ORDER BY id;
> [id int4, percent_rank float8, cume_dist float8, rank int8]
> 1|0|0.25|1
> 2|0.3333333333333333|0.75|1
> 3|0.3333333333333333|0.75|1
> 4|0|0.5|1
> 5|1|1|1
> 6|0|1|1
> 7|1|1|1
SELECT id, ntile(3) OVER (ORDER BY id), ntile(10) OVER (ORDER BY id), ntile(1) OVER (ORDER BY id), ntile(NULL) OVER () FROM t ORDER BY id;
> [id int4, ntile int4, ntile int4, ntile int4, ntile int4]
> 1|1|1|1|NULL
> 2|1|2|1|NULL
> 3|1|3|1|NULL
> 4|2|4|1|NULL
> 5|2|5|1|NULL
> 6|3|6|1|NULL
> 7|3|7|1|NULL
SELECT ntile(0) OVER () FROM t;
> ERROR 22014
SELECT row_number() OVER (), count(*) OVER ();
> [row_number int8, count int8]
> 1|1
SELECT row_number() OVER () FROM t WHERE false;
> [row_number int8]
-- Values of other rows.
SELECT id, lag(v) OVER (ORDER BY id), lead(g, 2) OVER (ORDER BY id), lag(v, -1, 0.5) OVER (PARTITION BY g ORDER BY id), lead(v, NULL, 1) OVER (), lag(id, id - 1) OVER (ORDER BY id) FROM t ORDER BY id;
> [id int4, lag int4, lead text, lag numeric, lead int4, lag int4]
> 1|NULL|a|20|NULL|1
> 2|10|b|20|NULL|1
> 3|20|b|30|NULL|1
> 4|20|NULL|NULL|NULL|1
> 5|5|a|0.5|NULL|1
> 6|NULL|NULL|0.5|NULL|1
> 7|7|NULL|0.5|NULL|1
SELECT id, lag(v, 2147483647, -id) OVER (), lead(g, 1, 'end') OVER (ORDER BY id) FROM t ORDER BY id;
> [id int4, lag int4, lead text]
> 1|-1|a
> 2|-2|a
> 3|-3|b
> 4|-4|b
> 5|-5|NULL
> 6|-6|a
> 7|-7|end
SELECT id, first_value(v) OVER (PARTITION BY g ORDER BY v), last_value(v) OVER (PARTITION BY g ORDER BY v), nth_value(v, 3) OVER (PARTITION BY g ORDER BY v) FROM t ORDER BY id;
> [id int4, first_value int4, last_value int4, nth_value int4]
> 1|10|10|NULL
> 2|10|20|20
> 3|10|20|20
> 4|5|5|NULL
> 5|5|NULL|NULL
> 6|7|7|NULL
> 7|10|30|20
SELECT nth_value(v, 0) OVER () FROM t;
> ERROR 22016
-- Aggregates.
SELECT id, sum(v) OVER (ORDER BY v), count(v) OVER (PARTITION BY g), avg(n) OVER (ORDER BY id), min(v) OVER (ORDER BY id), max(g) OVER () FROM t ORDER BY id;
> [id int4, sum int8, count int8, avg numeric, min int4, max text]
> 1|22|4|1.50000000000000000000|10|b
> 2|62|4|1.7500000000000000|10|b
> 3|62|4|1.7500000000000000|10|b
> 4|5|1|2.5000000000000000|5|b
> 5|92|1|2.1250000000000000|5|b
> 6|12|1|1.7000000000000000|5|b
> 7|92|4|1.9166666666666667|5|b
SELECT id, array_agg(v) OVER (ORDER BY id), string_agg(g, ',') OVER (ORDER BY id), jsonb_agg(n) OVER (ORDER BY id), var_pop(v) OVER (ORDER BY id) FROM t ORDER BY id;
> [id int4, array_agg _int4, string_agg text, jsonb_agg jsonb, var_pop numeric]
> 1|{10}|a|[1.5]|0
> 2|{10,20}|a,a|[1.5, 2]|25.0000000000000000
> 3|{10,20,20}|a,a,a|[1.5, 2, null]|22.2222222222222222
> 4|{10,20,20,5}|a,a,a,b|[1.5, 2, null, 4]|42.1875000000000000
> 5|{10,20,20,5,NULL}|a,a,a,b,b|[1.5, 2, null, 4, 1]|42.1875000000000000
> 6|{10,20,20,5,NULL,7}|a,a,a,b,b|[1.5, 2, null, 4, 1, 0]|41.0400000000000000
> 7|{10,20,20,5,NULL,7,30}|a,a,a,b,b,a|[1.5, 2, null, 4, 1, 0, 3]|77.2222222222222222
SELECT id, count(*) FILTER (WHERE v > 7) OVER (ORDER BY id) FROM t ORDER BY id;
> [id int4, count int8]
> 1|1
> 2|2
> 3|3
> 4|3
> 5|3
> 6|3
> 7|4
SELECT max(s) FROM (SELECT sum(i) OVER (ORDER BY i) s FROM generate_series(1, 5000) i) q;
> [max int8]
> 12502500
-- With other clauses.
SELECT g, sum(v), rank() OVER (ORDER BY sum(v) DESC), sum(sum(v)) OVER (), lag(g) OVER (ORDER BY g) FROM t GROUP BY g HAVING count(*) > 1 ORDER BY g;
> [g text, sum int8, rank int8, sum numeric, lag text]
> a|80|1|85|NULL
> b|5|2|85|a
SELECT sum(count(*)) OVER () FROM t;
> [sum numeric]
> 7
SELECT DISTINCT g, count(*) OVER (PARTITION BY g) FROM t ORDER BY count(*) OVER (PARTITION BY g);
> [g text, count int8]
> NULL|1
> b|2
> a|4
SELECT id, count(*) OVER () FROM t ORDER BY id LIMIT 2;
> [id int4, count int8]
> 1|7
> 2|7
SELECT id FROM t ORDER BY row_number() OVER (ORDER BY v DESC, id);
> [id int4]
> 5
> 7
> 2
> 3
> 1
> 6
> 4
SELECT * FROM (SELECT id, g, row_number() OVER (PARTITION BY g ORDER BY id DESC) r FROM t) q WHERE r = 1 AND id > 5 ORDER BY id;
> [id int4, g text, r int8]
> 6|NULL|1
> 7|a|1
SELECT id, (SELECT sum(u.v + t.id) OVER () FROM t u WHERE u.g = t.g LIMIT 1), sum((SELECT t.id)) OVER (ORDER BY id) FROM t ORDER BY id;
> [id int4, sum int8, sum int8]
> 1|84|1
> 2|88|3
> 3|92|6
> 4|9|10
> 5|10|15
> 6|NULL|21
> 7|108|28
SELECT id, generate_series(1, row_number() OVER (ORDER BY id)), count(*) OVER () FROM t WHERE id < 3 ORDER BY 1, 2;
> [id int4, generate_series int8, count int8]
> 1|1|2
> 2|1|2
> 2|2|2
SELECT a.id, b.id, rank() OVER (PARTITION BY a.id ORDER BY b.id) FROM t a LEFT JOIN t b ON b.v = a.v ORDER BY 1, 2;
> [id int4, id int4, rank int8]
> 1|1|1
> 2|2|1
> 2|3|2
> 3|2|1
> 3|3|2
> 4|4|1
> 5|NULL|1
> 6|6|1
> 7|7|1
-- Errors.
SELECT row_number() FROM t;
> ERROR 42809
SELECT lower(g) OVER () FROM t;
> ERROR 42809
SELECT nothing() OVER ();
> ERROR 42883
SELECT row_number(1) OVER ();
> ERROR 42883
SELECT lag(v, 1, g) OVER () FROM t;
> ERROR 42883
SELECT lag('a') OVER ();
> ERROR 42804
SELECT id FROM t WHERE rank() OVER () = 1;
> ERROR 42P20
SELECT 1 FROM t GROUP BY rank() OVER ();
> ERROR 42P20
SELECT 1 FROM t HAVING rank() OVER () = 1;
> ERROR 42P20
SELECT sum(rank() OVER ()) OVER () FROM t;
> ERROR 42P20
SELECT sum(rank() OVER ()) FROM t;
> ERROR 42803
SELECT rank() OVER (ORDER BY v) FROM t GROUP BY g;
> ERROR 42803
SELECT sum(v) OVER () FROM t GROUP BY g;
> ERROR 42803
SELECT count(DISTINCT v) OVER () FROM t;
> ERROR 0A000
SELECT rank() FILTER (WHERE true) OVER () FROM t;
> ERROR 0A000
SELECT rank() OVER (ORDER BY '1'::json) FROM t;
> ERROR 42883
SELECT rank() OVER () FROM t FOR UPDATE;
> ERROR 0A000
UPDATE t SET v = rank() OVER ();
> ERROR 42P20
DELETE FROM t RETURNING rank() OVER ();
> ERROR 42P20
CREATE TABLE u (a int DEFAULT rank() OVER ());
> ERROR 42P20
