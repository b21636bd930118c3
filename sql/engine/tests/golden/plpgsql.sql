CREATE TABLE account (id int PRIMARY KEY, owner text, balance numeric(10,2) NOT NULL CHECK (balance >= 0));
> CREATE TABLE
CREATE TABLE log (n serial, note text);
> CREATE TABLE
INSERT INTO account VALUES (1, 'ann', 100), (2, 'bob', 50), (3, NULL, 0);
> INSERT 0 3
CREATE FUNCTION loops(n int) RETURNS text LANGUAGE plpgsql AS $$ DECLARE s text := ''; i int := 0; x int; BEGIN FOR k IN 1..n LOOP CONTINUE WHEN k = 2; s := s || k; END LOOP; FOR k IN REVERSE 9..1 BY 4 LOOP s := s || '-' || k; END LOOP; WHILE i < 2 LOOP i := i + 1; s = s || 'w'; END LOOP; <<outer>> LOOP LOOP EXIT outer; END LOOP; s := 'never'; END LOOP; FOREACH x IN ARRAY ARRAY[7, NULL, 8] LOOP s := s || coalesce(x, 0); END LOOP; RETURN s; END $$;
> CREATE FUNCTION
SELECT loops(3), loops(0);
> [loops text, loops text]
> 13-9-5-1ww708|-9-5-1ww708
SELECT loops(NULL);
> ERROR 22004
CREATE FUNCTION grade(n int) RETURNS text LANGUAGE plpgsql AS $$ BEGIN IF n < 0 THEN RETURN 'negative'; ELSIF n = 0 THEN RETURN 'zero'; END IF; CASE n WHEN 1, 2 THEN RETURN 'few'; WHEN 3 THEN NULL; END CASE; END $$;
> CREATE FUNCTION
SELECT grade(-1), grade(0), grade(2);
> [grade text, grade text, grade text]
> negative|zero|few
SELECT grade(3);
> ERROR 2F005
SELECT grade(4);
> ERROR 20000
CREATE FUNCTION variables() RETURNS text LANGUAGE plpgsql AS $$ <<top>> DECLARE a account%ROWTYPE; b account.balance%TYPE := 1.005; r record; c CONSTANT int NOT NULL := 4; t varchar(3); l int[]; BEGIN SELECT * INTO a FROM account WHERE id = 2; a.owner := upper(a.owner); SELECT id, owner AS name INTO r FROM account ORDER BY id; r.name := 'x'; l[2] := 5; l[4] := '6'; t := 12; DECLARE c int := 9; BEGIN RETURN concat_ws('|', a, b, r, c, top.c, t, l, FOUND); END; END $$;
> CREATE FUNCTION
SELECT variables();
> [variables text]
> (2,BOB,50.00)|1.01|(1,x)|9|4|12|[2:4]={5,NULL,6}|t
DO $$ DECLARE t varchar(2); BEGIN t := 'abc'; END $$;
> ERROR 22001
DO $$ DECLARE n int NOT NULL := 1; BEGIN n := NULL; END $$;
> ERROR 22004
DO $$ DECLARE n CONSTANT int := 1; BEGIN n := 2; END $$;
> ERROR 22005
DO $$ DECLARE r record; BEGIN PERFORM r.x; END $$;
> ERROR 55000
DO $$ DECLARE id int; BEGIN SELECT id INTO id FROM account; END $$;
> ERROR 42702
DO $$ BEGIN SELECT 1; END $$;
> ERROR 42601
DO $$ BEGIN nothing := 1; END $$;
> ERROR 42601
DO $$ BEGIN IF true THEN END $$;
> ERROR 42601
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM account; END $$;
> ERROR P0003
DO $$ DECLARE n int; BEGIN SELECT id INTO STRICT n FROM account WHERE false; END $$;
> ERROR P0002
DO $$ DECLARE n int; BEGIN UPDATE account SET owner = owner RETURNING id INTO n; END $$;
> ERROR P0003
DO $$ BEGIN ASSERT 1 = 2, 'no'; EXCEPTION WHEN OTHERS THEN NULL; END $$;
> ERROR P0004
DO $$ BEGIN RAISE EXCEPTION 'x' USING ERRCODE = 'AB123'; END $$;
> ERROR AB123
DO $$ BEGIN RAISE unique_violation; END $$;
> ERROR 23505
DO $$ BEGIN RAISE 'plain %', 1; END $$;
> ERROR P0001
CREATE FUNCTION transfer(source int, target int, amount numeric) RETURNS text LANGUAGE plpgsql AS $$ DECLARE changed int; detail text; name text; BEGIN UPDATE account SET balance = balance + amount WHERE id = target; GET DIAGNOSTICS changed = ROW_COUNT; IF NOT FOUND THEN RAISE EXCEPTION 'no account % (100%%)', target USING DETAIL = 'rows: ' || changed; END IF; UPDATE account SET balance = balance - amount WHERE id = source; RETURN 'done'; EXCEPTION WHEN check_violation THEN GET STACKED DIAGNOSTICS name = CONSTRAINT_NAME; RETURN SQLSTATE || ' ' || name; WHEN raise_exception THEN GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL; RETURN SQLERRM || ', ' || detail; END $$;
> CREATE FUNCTION
SELECT transfer(1, 2, 30), transfer(3, 2, 1), transfer(1, 9, 1);
> [transfer text, transfer text, transfer text]
> done|23514 account_balance_check|no account 9 (100%), rows: 0
SELECT * FROM account ORDER BY id;
> [id int4, owner text, balance numeric]
> 1|ann|70.00
> 2|bob|80.00
> 3|NULL|0.00
DO $$ BEGIN INSERT INTO log (note) VALUES ('kept'); BEGIN INSERT INTO log (note) VALUES ('undone'); BEGIN PERFORM 1 / 0; EXCEPTION WHEN unique_violation THEN NULL; WHEN data_exception THEN INSERT INTO log (note) VALUES ('inner'); RAISE; END; EXCEPTION WHEN OTHERS THEN INSERT INTO log (note) VALUES (SQLERRM); END; END $$;
> DO
SELECT * FROM log ORDER BY n;
> [n int4, note text]
> 1|kept
> 4|division by zero
CREATE FUNCTION rich(least_balance numeric) RETURNS SETOF account LANGUAGE plpgsql AS $$ DECLARE a account; BEGIN FOR a IN SELECT * FROM account WHERE balance >= least_balance ORDER BY id LOOP a.balance := a.balance * 2; RETURN NEXT a; END LOOP; IF NOT FOUND THEN RETURN; END IF; RETURN QUERY SELECT * FROM account WHERE id = 3; RETURN QUERY EXECUTE 'SELECT * FROM account WHERE id = $1' USING 1; END $$;
> CREATE FUNCTION
SELECT * FROM rich(75);
> [id int4, owner text, balance numeric]
> 1|ann|70.00
> 2|bob|160.00
> 3|NULL|0.00
SELECT * FROM rich(1000);
> [id int4, owner text, balance numeric]
CREATE FUNCTION squares(n int) RETURNS TABLE (k int, square bigint) LANGUAGE plpgsql AS $$ BEGIN FOR i IN 1..n LOOP k := i; square := i * i; RETURN NEXT; END LOOP; END $$;
> CREATE FUNCTION
SELECT * FROM squares(3);
> [k int4, square int8]
> 1|1
> 2|4
> 3|9
SELECT count(*), sum(square) FROM squares(5000);
> [count int8, sum numeric]
> 5000|41679167500
CREATE FUNCTION misfit() RETURNS TABLE (a int, b int) LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY SELECT 1; END $$;
> CREATE FUNCTION
SELECT * FROM misfit();
> ERROR 42804
CREATE FUNCTION divide(a int, b int, OUT quotient int, OUT rest int) LANGUAGE plpgsql AS $$ BEGIN quotient := a / b; rest := a % b; END $$;
> CREATE FUNCTION
SELECT * FROM divide(7, 2);
> [quotient int4, rest int4]
> 3|1
CREATE FUNCTION cursors() RETURNS text LANGUAGE plpgsql AS $$ DECLARE c CURSOR (top int) FOR SELECT id, owner FROM account WHERE id <= top ORDER BY id; d refcursor; k int; o text; s text := ''; BEGIN OPEN c(2); LOOP FETCH c INTO k, o; EXIT WHEN NOT FOUND; s := s || k || o; END LOOP; CLOSE c; FOR r IN c(1) LOOP s := s || r.owner; END LOOP; OPEN d FOR EXECUTE 'SELECT 42'; FETCH d INTO k; RETURN s || k; END $$;
> CREATE FUNCTION
SELECT cursors();
> [cursors text]
> 1ann2bobann42
CREATE FUNCTION count_of(name regclass) RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE n bigint; BEGIN EXECUTE format('SELECT count(*) FROM %s', name) INTO n; RETURN n; END $$;
> CREATE FUNCTION
SELECT count_of('account'), count_of('log');
> [count_of int8, count_of int8]
> 3|2
CREATE FUNCTION fib(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN CASE WHEN n < 2 THEN n ELSE fib(n - 1) + fib(n - 2) END; END $$;
> CREATE FUNCTION
SELECT fib(12);
> [fib int4]
> 144
CREATE FUNCTION first_of(list anyarray) RETURNS anyelement LANGUAGE plpgsql AS $$ BEGIN RETURN list[1]; END $$;
> CREATE FUNCTION
SELECT first_of(ARRAY[1, 2]), first_of(ARRAY['a']);
> [first_of int4, first_of text]
> 1|a
DO $$ BEGIN CREATE TYPE mood AS ENUM ('ok'); EXCEPTION WHEN duplicate_object THEN NULL; END $$;
> DO
DO $$ BEGIN CREATE TYPE mood AS ENUM ('other'); EXCEPTION WHEN duplicate_object THEN NULL; END $$;
> DO
SELECT 'ok'::mood;
> [mood enum]
> ok
DO $$ BEGIN IF NOT EXISTS (SELECT FROM information_schema.columns WHERE table_name = 'account' AND column_name = 'code') THEN ALTER TABLE account ADD COLUMN code text; UPDATE account SET code = 'c' || id; ALTER TABLE account ALTER code SET NOT NULL; END IF; END $$;
> DO
SELECT id, code FROM account ORDER BY id;
> [id int4, code text]
> 1|c1
> 2|c2
> 3|c3
DO $$ BEGIN FOR i IN 1..2 LOOP EXECUTE format('CREATE TABLE part_%s (id serial PRIMARY KEY, v int)', i); EXECUTE format('INSERT INTO part_%s (v) SELECT generate_series(1, $1)', i) USING i; END LOOP; BEGIN CREATE TABLE lost (a int); RAISE 'undo'; EXCEPTION WHEN OTHERS THEN NULL; END; END $$;
> DO
SELECT *, to_regclass('lost') FROM part_2 ORDER BY id;
> [id int4, v int4, to_regclass regclass]
> 1|1|NULL
> 2|2|NULL
DO $$ DECLARE name text; BEGIN FOR name IN SELECT tablename FROM pg_tables WHERE tablename LIKE 'part\_%' LOOP EXECUTE 'DROP TABLE ' || quote_ident(name); END LOOP; END $$;
> DO
SELECT to_regclass('part_1');
> [to_regclass regclass]
> NULL
CREATE FUNCTION scratch(top int) RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN CREATE TEMP TABLE picked ON COMMIT DROP AS SELECT id FROM account WHERE id <= top; RETURN (SELECT count(*) FROM picked); END $$;
> CREATE FUNCTION
SELECT scratch(2);
> [scratch int8]
> 2
SELECT scratch(1);
> [scratch int8]
> 1
CREATE FUNCTION drop_log() RETURNS int LANGUAGE plpgsql AS $$ BEGIN DROP TABLE log; RETURN 1; END $$;
> CREATE FUNCTION
SELECT drop_log() FROM log;
> ERROR 55006
DO $$ BEGIN CREATE DATABASE inner_one; END $$;
> ERROR 25001
CREATE FUNCTION zoned() RETURNS text LANGUAGE plpgsql AS $$ BEGIN SET LOCAL TIME ZONE 'Asia/Tokyo'; BEGIN PERFORM set_config('app.x', 'lost', true); RAISE 'undo'; EXCEPTION WHEN OTHERS THEN NULL; END; RETURN timestamptz '2020-01-01 00:00+00' || coalesce(current_setting('app.x', true), ''); END $$;
> CREATE FUNCTION
SELECT zoned();
> [zoned text]
> 2020-01-01 09:00:00+09
CREATE PROCEDURE batches(n int, INOUT done int DEFAULT 0) LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN FOR r IN SELECT generate_series(1, n) AS i LOOP INSERT INTO log (note) VALUES ('batch ' || r.i); IF r.i = 2 THEN ROLLBACK; ELSE COMMIT; done := done + 1; END IF; IF r.i = 4 THEN INSERT INTO log (note) VALUES ('batch lost'); RAISE 'stop'; END IF; END LOOP; END $$;
> CREATE PROCEDURE
CALL batches(3);
> [done int4]
> 2
CALL batches(5);
> ERROR P0001
SELECT note FROM log WHERE note LIKE 'batch%' ORDER BY n;
> [note text]
> batch 1
> batch 3
> batch 1
> batch 3
> batch 4
BEGIN;
> BEGIN
CALL batches(1);
> ERROR 2D000
ROLLBACK;
> ROLLBACK
DO $$ BEGIN BEGIN COMMIT; EXCEPTION WHEN division_by_zero THEN NULL; END; END $$;
> ERROR 2D000
CREATE FUNCTION commits() RETURNS void LANGUAGE plpgsql AS $$ BEGIN COMMIT; END $$;
> CREATE FUNCTION
SELECT commits();
> ERROR 2D000
CREATE PROCEDURE doubled(INOUT n int, OUT note text) LANGUAGE plpgsql AS $$ BEGIN n := 2 * n; note := 'ok'; END $$;
> CREATE PROCEDURE
CALL doubled(2, NULL);
> [n int4, note text]
> 4|ok
DO $$ DECLARE k int := 4; t text; BEGIN CALL doubled(k, t); ASSERT k = 8 AND t = 'ok'; LOCK TABLE log IN EXCLUSIVE MODE; ANALYZE log; END $$;
> DO
CREATE FUNCTION upsert(k int) RETURNS text LANGUAGE plpgsql AS $$ #variable_conflict use_column
BEGIN INSERT INTO account VALUES (k, 'new', 1, 'c'); RETURN 'inserted'; EXCEPTION WHEN unique_violation THEN UPDATE account SET balance = balance + 1 WHERE id = k; RETURN 'updated'; END $$;
> CREATE FUNCTION
SELECT upsert(1), upsert(7), upsert(7);
> [upsert text, upsert text, upsert text]
> updated|inserted|updated
SELECT id, balance FROM account ORDER BY id;
> [id int4, balance numeric]
> 1|71.00
> 2|80.00
> 3|0.00
> 7|2.00
CREATE FUNCTION next_id() RETURNS int LANGUAGE sql AS 'SELECT max(id) + 1 FROM account';
> CREATE FUNCTION
INSERT INTO account VALUES (next_id(), 'a', 1, 'c'), (next_id(), 'b', 1, 'c') RETURNING id, next_id();
> [id int4, next_id int4]
> 8|9
> 9|10
INSERT INTO account SELECT next_id(), owner, 0, code FROM account WHERE id > 7 RETURNING id;
> [id int4]
> 10
> 11
UPDATE account SET id = next_id() WHERE id > 9 RETURNING id;
> [id int4]
> 12
> 13
DO $$ DECLARE k int; BEGIN PERFORM setval('log_n_seq', 100); INSERT INTO log (note) VALUES ('x'), ('y'); CREATE TABLE copied AS SELECT * FROM log WHERE n > 100; GET DIAGNOSTICS k = ROW_COUNT; ASSERT k = 2; END $$;
> DO
SELECT *, nextval('log_n_seq') FROM copied ORDER BY n;
> [n int4, note text, nextval int8]
> 101|x|103
> 102|y|104
