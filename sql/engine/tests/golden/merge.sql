CREATE TABLE stock (id int PRIMARY KEY, amount int NOT NULL DEFAULT 0 CHECK (amount >= 0), note text DEFAULT 'new');
> CREATE TABLE
CREATE TABLE moves (id int, delta int);
> CREATE TABLE
INSERT INTO stock VALUES (1, 10, 'a'), (2, 5, 'b'), (3, 1, 'c');
> INSERT 0 3
INSERT INTO moves VALUES (1, 3), (2, -5), (4, 7), (5, -1), (NULL, 0);
> INSERT 0 5
MERGE INTO stock s USING moves m ON s.id = m.id WHEN MATCHED AND s.amount + delta = 0 THEN DELETE WHEN MATCHED THEN UPDATE SET amount = amount + delta, note = DEFAULT WHEN NOT MATCHED AND delta > 0 THEN INSERT (id, amount) VALUES (id, delta) WHEN NOT MATCHED THEN DO NOTHING;
> MERGE 3
SELECT * FROM stock ORDER BY id;
> [id int4, amount int4, note text]
> 1|13|new
> 3|1|c
> 4|7|new
MERGE INTO stock USING (VALUES (1), (1)) v(id) ON stock.id = v.id WHEN MATCHED THEN UPDATE SET amount = 0;
> ERROR 21000
MERGE INTO stock USING (VALUES (1), (1)) v(id) ON stock.id = v.id WHEN MATCHED THEN DO NOTHING;
> MERGE 0
MERGE INTO stock USING (VALUES (9), (9)) v(id) ON stock.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (v.id);
> ERROR 23505
MERGE INTO stock USING moves ON stock.id = moves.id WHEN MATCHED THEN UPDATE SET amount = -1;
> ERROR 23514
MERGE INTO stock USING moves ON stock.id = moves.id WHEN NOT MATCHED THEN INSERT VALUES (stock.id);
> ERROR 42P01
MERGE INTO stock USING moves ON stock.id = moves.id WHEN MATCHED THEN DELETE WHEN MATCHED AND true THEN DO NOTHING;
> ERROR 42601
MERGE INTO stock USING moves ON stock.id = moves.id WHEN NOT MATCHED THEN INSERT (id, amount) VALUES (1);
> ERROR 42601
MERGE INTO stock USING moves ON false WHEN NOT MATCHED THEN INSERT DEFAULT VALUES;
> ERROR 23502
WITH wanted AS (SELECT generate_series(3, 6) AS id) MERGE INTO stock AS s USING wanted w LEFT JOIN moves m USING (id) ON s.id = w.id AND s.note <> 'x' WHEN NOT MATCHED THEN INSERT VALUES (w.id, (SELECT count(*) FROM stock), m.delta::text) WHEN MATCHED AND m.id IS NULL THEN UPDATE SET id = s.id + 10;
> MERGE 3
SELECT * FROM stock ORDER BY id;
> [id int4, amount int4, note text]
> 1|13|new
> 4|7|new
> 5|3|-1
> 6|3|NULL
> 13|1|c
CREATE TABLE log (n serial, note text);
> CREATE TABLE
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log (note) VALUES (concat_ws(' ', TG_WHEN, TG_LEVEL, TG_OP, OLD.id, NEW.id)); RETURN coalesce(NEW, OLD); END $$;
> CREATE FUNCTION
CREATE TRIGGER each_row AFTER INSERT OR UPDATE OR DELETE ON stock FOR EACH ROW EXECUTE FUNCTION note();
> CREATE TRIGGER
CREATE TRIGGER before_all BEFORE INSERT OR UPDATE OR DELETE ON stock EXECUTE FUNCTION note();
> CREATE TRIGGER
CREATE TRIGGER after_all AFTER INSERT OR UPDATE OR DELETE ON stock EXECUTE FUNCTION note();
> CREATE TRIGGER
DO $$ DECLARE k int := 20; BEGIN MERGE INTO stock USING (SELECT k AS id) s ON stock.id = s.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT (id) VALUES (k); ASSERT FOUND; END $$;
> DO
SELECT note FROM log ORDER BY n;
> [note text]
> BEFORE STATEMENT INSERT
> BEFORE STATEMENT DELETE
> AFTER ROW INSERT 20
> AFTER STATEMENT DELETE
> AFTER STATEMENT INSERT
PREPARE upsert(int, int) AS MERGE INTO stock USING (SELECT $1 AS id) s ON stock.id = s.id WHEN MATCHED THEN UPDATE SET amount = $2 WHEN NOT MATCHED THEN INSERT VALUES ($1, $2);
> PREPARE
EXECUTE upsert(20, 4);
> MERGE 1
SELECT amount FROM stock WHERE id = 20;
> [amount int4]
> 4
BEGIN READ ONLY;
> BEGIN
MERGE INTO stock USING moves ON false WHEN MATCHED THEN DELETE;
> ERROR 25006
ROLLBACK;
> ROLLBACK
LISTEN jobs;
> LISTEN
UNLISTEN jobs;
> UNLISTEN
NOTIFY jobs, 'nobody listens';
> NOTIFY
SELECT pg_notify('', 'x');
> ERROR 22023
SELECT pg_notify('jobs', repeat('x', 8000));
> ERROR 22023
SELECT pg_notify('jobs', NULL);
> [pg_notify void]
>
