CREATE TABLE log (n serial, note text);
> CREATE TABLE
CREATE TABLE doc (id int PRIMARY KEY, gone int, title text NOT NULL, version int DEFAULT 1, size int GENERATED ALWAYS AS (length(title)) STORED);
> CREATE TABLE
ALTER TABLE doc DROP COLUMN gone;
> ALTER TABLE
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log (note) VALUES (concat_ws(' ', TG_NAME, TG_WHEN, TG_LEVEL, TG_OP, TG_TABLE_SCHEMA, TG_TABLE_NAME, TG_NARGS, TG_ARGV[0], OLD.id, NEW.id)); RETURN coalesce(NEW, OLD); END $$;
> CREATE FUNCTION
CREATE FUNCTION take() RETURNS SETOF text LANGUAGE sql AS 'WITH gone AS (DELETE FROM log RETURNING *) SELECT note FROM gone ORDER BY n';
> CREATE FUNCTION
CREATE TRIGGER b_row BEFORE INSERT OR UPDATE OR DELETE ON doc FOR EACH ROW EXECUTE FUNCTION note('x', 2);
> CREATE TRIGGER
CREATE TRIGGER a_row AFTER INSERT OR UPDATE OR DELETE ON doc FOR EACH ROW EXECUTE PROCEDURE note();
> CREATE TRIGGER
CREATE TRIGGER b_all BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON doc EXECUTE FUNCTION note();
> CREATE TRIGGER
CREATE TRIGGER a_all AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON doc FOR EACH STATEMENT EXECUTE FUNCTION note();
> CREATE TRIGGER
CREATE TRIGGER a_all AFTER INSERT ON doc EXECUTE FUNCTION note();
> ERROR 42710
CREATE TRIGGER wrong AFTER INSERT ON doc EXECUTE FUNCTION take();
> ERROR 42P17
CREATE TRIGGER wrong AFTER INSERT ON doc EXECUTE FUNCTION nothing();
> ERROR 42883
CREATE TRIGGER wrong INSTEAD OF INSERT ON doc FOR EACH ROW EXECUTE FUNCTION note();
> ERROR 42809
CREATE TRIGGER wrong AFTER INSERT ON doc FOR EACH ROW WHEN (OLD.id > 0) EXECUTE FUNCTION note();
> ERROR 42P17
CREATE TRIGGER wrong AFTER UPDATE OF nothing ON doc EXECUTE FUNCTION note();
> ERROR 42703
SELECT note();
> ERROR 0A000
INSERT INTO doc (id, title) VALUES (1, 'a'), (2, 'bb');
> INSERT 0 2
SELECT take();
> [take text]
> a_all AFTER STATEMENT INSERT public doc 0
> a_row AFTER ROW INSERT public doc 0 1
> a_row AFTER ROW INSERT public doc 0 2
> b_all BEFORE STATEMENT INSERT public doc 0
> b_row BEFORE ROW INSERT public doc 2 x 1
> b_row BEFORE ROW INSERT public doc 2 x 2
UPDATE doc SET title = 'x' WHERE false;
> UPDATE 0
INSERT INTO doc (id, title) VALUES (2, 'c'), (3, 'd') ON CONFLICT (id) DO UPDATE SET title = excluded.title;
> INSERT 0 2
DELETE FROM doc WHERE id = 3;
> DELETE 1
SELECT take();
> [take text]
> a_all AFTER STATEMENT DELETE public doc 0
> a_all AFTER STATEMENT INSERT public doc 0
> a_all AFTER STATEMENT UPDATE public doc 0
> a_all AFTER STATEMENT UPDATE public doc 0
> a_row AFTER ROW DELETE public doc 0 3
> a_row AFTER ROW INSERT public doc 0 3
> a_row AFTER ROW UPDATE public doc 0 2 2
> b_all BEFORE STATEMENT DELETE public doc 0
> b_all BEFORE STATEMENT INSERT public doc 0
> b_all BEFORE STATEMENT UPDATE public doc 0
> b_all BEFORE STATEMENT UPDATE public doc 0
> b_row BEFORE ROW DELETE public doc 2 x 3
> b_row BEFORE ROW INSERT public doc 2 x 2
> b_row BEFORE ROW INSERT public doc 2 x 3
> b_row BEFORE ROW UPDATE public doc 2 x 2 2
TRUNCATE doc;
> TRUNCATE TABLE
SELECT take();
> [take text]
> a_all AFTER STATEMENT TRUNCATE public doc 0
> b_all BEFORE STATEMENT TRUNCATE public doc 0
ALTER TABLE doc DISABLE TRIGGER USER;
> ALTER TABLE
ALTER TABLE doc ENABLE REPLICA TRIGGER a_row;
> ALTER TABLE
INSERT INTO doc (id, title) VALUES (1, 'a');
> INSERT 0 1
SET session_replication_role = replica;
> SET
INSERT INTO doc (id, title) VALUES (2, 'b');
> INSERT 0 1
RESET session_replication_role;
> RESET
SELECT take();
> [take text]
> a_row AFTER ROW INSERT public doc 0 2
DROP FUNCTION note();
> ERROR 2BP01
DROP TRIGGER b_row ON doc;
> DROP TRIGGER
DROP TRIGGER b_row ON doc;
> ERROR 42704
DROP TRIGGER IF EXISTS b_row ON nowhere;
> DROP TRIGGER
CREATE FUNCTION edit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF NEW.title = 'skip' THEN RETURN NULL; END IF; NEW.title := coalesce(upper(NEW.title), 'NONE'); IF TG_OP = 'UPDATE' THEN NEW.version = OLD.version + 1; END IF; RETURN NEW; END $$;
> CREATE FUNCTION
CREATE TRIGGER edit BEFORE INSERT OR UPDATE OF title ON doc FOR EACH ROW EXECUTE FUNCTION edit();
> CREATE TRIGGER
CREATE TRIGGER changed AFTER UPDATE ON doc FOR EACH ROW WHEN (OLD.* IS DISTINCT FROM NEW.*) EXECUTE FUNCTION note();
> CREATE TRIGGER
INSERT INTO doc (id, title) VALUES (3, 'skip'), (4, NULL), (5, 'five') RETURNING *;
> [id int4, title text, version int4, size int4]
> 4|NONE|1|4
> 5|FIVE|1|4
UPDATE doc SET title = CASE id WHEN 1 THEN 'skip' ELSE title || '!' END WHERE id < 5 RETURNING *;
> [id int4, title text, version int4, size int4]
> 2|B!|2|2
> 4|NONE!|2|5
UPDATE doc SET version = version WHERE id = 5;
> UPDATE 1
UPDATE doc d SET version = s.v FROM (VALUES (5, 7, 'other')) s(id, v, t) WHERE s.id = d.id RETURNING d.version, s.t;
> [version int4, t text]
> 7|other
SELECT take();
> [take text]
> changed AFTER ROW UPDATE public doc 0 2 2
> changed AFTER ROW UPDATE public doc 0 4 4
> changed AFTER ROW UPDATE public doc 0 5 5
ALTER TABLE doc ALTER title TYPE varchar(9);
> ERROR 0A000
ALTER TABLE doc ADD COLUMN later text DEFAULT 'l';
> ALTER TABLE
INSERT INTO doc (id, title) VALUES (6, 'six') RETURNING *;
> [id int4, title text, version int4, size int4, later text]
> 6|SIX|1|3|l
SELECT tgname, tgtype, tgenabled, tgattr, tgnargs, pg_get_triggerdef(oid) FROM pg_trigger WHERE tgrelid = 'doc'::regclass ORDER BY 1;
> [tgname name, tgtype int2, tgenabled char, tgattr int2vector, tgnargs int2, pg_get_triggerdef text]
> a_all|60|D||0|CREATE TRIGGER a_all AFTER INSERT OR DELETE OR UPDATE OR TRUNCATE ON public.doc FOR EACH STATEMENT EXECUTE FUNCTION note()
> a_row|29|R||0|CREATE TRIGGER a_row AFTER INSERT OR DELETE OR UPDATE ON public.doc FOR EACH ROW EXECUTE FUNCTION note()
> b_all|62|D||0|CREATE TRIGGER b_all BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON public.doc FOR EACH STATEMENT EXECUTE FUNCTION note()
> changed|17|O||0|CREATE TRIGGER changed AFTER UPDATE ON public.doc FOR EACH ROW WHEN ((old.* IS DISTINCT FROM new.*)) EXECUTE FUNCTION note()
> edit|23|O|3|0|CREATE TRIGGER edit BEFORE INSERT OR UPDATE OF title ON public.doc FOR EACH ROW EXECUTE FUNCTION edit()
SELECT trigger_name, event_manipulation, action_order, action_timing, action_orientation, action_statement FROM information_schema.triggers ORDER BY 1, 2;
> [trigger_name name, event_manipulation varchar, action_order int4, action_timing varchar, action_orientation varchar, action_statement varchar]
> a_all|DELETE|1|AFTER|STATEMENT|EXECUTE FUNCTION note()
> a_all|INSERT|1|AFTER|STATEMENT|EXECUTE FUNCTION note()
> a_all|UPDATE|1|AFTER|STATEMENT|EXECUTE FUNCTION note()
> a_row|DELETE|1|AFTER|ROW|EXECUTE FUNCTION note()
> a_row|INSERT|1|AFTER|ROW|EXECUTE FUNCTION note()
> a_row|UPDATE|1|AFTER|ROW|EXECUTE FUNCTION note()
> b_all|DELETE|1|BEFORE|STATEMENT|EXECUTE FUNCTION note()
> b_all|INSERT|1|BEFORE|STATEMENT|EXECUTE FUNCTION note()
> b_all|UPDATE|1|BEFORE|STATEMENT|EXECUTE FUNCTION note()
> changed|UPDATE|2|AFTER|ROW|EXECUTE FUNCTION note()
> edit|INSERT|1|BEFORE|ROW|EXECUTE FUNCTION edit()
> edit|UPDATE|1|BEFORE|ROW|EXECUTE FUNCTION edit()
CREATE TABLE audit (operation text, data jsonb);
> CREATE TABLE
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO audit VALUES (TG_OP, to_jsonb(CASE WHEN TG_OP = 'DELETE' THEN OLD ELSE NEW END)); RETURN NULL; END $$;
> CREATE FUNCTION
CREATE TABLE line (id int PRIMARY KEY, doc int REFERENCES doc ON DELETE CASCADE ON UPDATE CASCADE, amount int);
> CREATE TABLE
CREATE TRIGGER audit AFTER INSERT OR UPDATE OR DELETE ON line FOR EACH ROW EXECUTE FUNCTION audit();
> CREATE TRIGGER
INSERT INTO line VALUES (1, 1, 10), (2, 2, 20);
> INSERT 0 2
UPDATE doc SET id = 11 WHERE id = 1;
> UPDATE 1
DELETE FROM doc WHERE id = 2;
> DELETE 1
SELECT * FROM audit ORDER BY operation, data ->> 'id';
> [operation text, data jsonb]
> DELETE|{"id": 2, "doc": 2, "amount": 20}
> INSERT|{"id": 1, "doc": 1, "amount": 10}
> INSERT|{"id": 2, "doc": 2, "amount": 20}
> UPDATE|{"id": 1, "doc": 11, "amount": 10}
CREATE FUNCTION sums() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log (note) SELECT (SELECT count(*) || ' from ' || coalesce(sum(amount), 0) FROM before) || ' to ' || coalesce(sum(a.amount), 0) FROM after a; RETURN NULL; END $$;
> CREATE FUNCTION
CREATE TRIGGER sums AFTER UPDATE ON line REFERENCING OLD TABLE AS before NEW TABLE AS after FOR EACH STATEMENT EXECUTE FUNCTION sums();
> CREATE TRIGGER
INSERT INTO line VALUES (3, 5, 5);
> INSERT 0 1
UPDATE line SET amount = amount * 2;
> UPDATE 2
UPDATE line SET amount = 0 WHERE false;
> UPDATE 0
SELECT take();
> [take text]
> 0 from 0 to 0
> 2 from 15 to 30
> changed AFTER ROW UPDATE public doc 0 1 11
CREATE FUNCTION balanced() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log (note) VALUES ('checked ' || NEW.id); IF (SELECT sum(amount) FROM line) <> 30 THEN RAISE check_violation; END IF; RETURN NULL; END $$;
> CREATE FUNCTION
CREATE CONSTRAINT TRIGGER balanced AFTER INSERT ON line DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION balanced();
> CREATE TRIGGER
BEGIN;
> BEGIN
INSERT INTO line VALUES (4, 5, 1);
> INSERT 0 1
INSERT INTO line VALUES (5, 5, -1);
> INSERT 0 1
SELECT count(*) FROM log;
> [count int8]
> 0
COMMIT;
> COMMIT
INSERT INTO line VALUES (6, 5, 1);
> ERROR 23514
BEGIN;
> BEGIN
INSERT INTO line VALUES (7, 5, 0);
> INSERT 0 1
SET CONSTRAINTS balanced IMMEDIATE;
> SET CONSTRAINTS
SELECT take();
> [take text]
> checked 4
> checked 5
> checked 7
COMMIT;
> COMMIT
SELECT take();
> [take text]
CREATE VIEW titled AS SELECT l.id, d.title, l.amount FROM line l JOIN doc d ON d.id = l.doc;
> CREATE VIEW
CREATE FUNCTION titled() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF TG_OP = 'INSERT' THEN INSERT INTO line SELECT NEW.id, id, 0 FROM doc WHERE title = NEW.title; NEW.amount := 0; ELSIF TG_OP = 'UPDATE' THEN UPDATE line SET amount = NEW.amount WHERE id = OLD.id; ELSE DELETE FROM line WHERE id = OLD.id; RETURN OLD; END IF; RETURN CASE WHEN FOUND THEN NEW END; END $$;
> CREATE FUNCTION
CREATE TRIGGER titled INSTEAD OF INSERT OR UPDATE OR DELETE ON titled FOR EACH ROW EXECUTE FUNCTION titled();
> CREATE TRIGGER
INSERT INTO titled (id, title) VALUES (8, 'SIX'), (9, 'nothing') RETURNING *;
> [id int4, title text, amount int4]
> 8|SIX|0
UPDATE titled SET amount = amount + 1 WHERE title = 'SIX' RETURNING *;
> [id int4, title text, amount int4]
> 8|SIX|1
DELETE FROM titled WHERE id IN (4, 5);
> DELETE 2
SELECT * FROM titled ORDER BY id;
> [id int4, title text, amount int4]
> 1|a|20
> 3|FIVE|10
> 7|FIVE|0
> 8|SIX|1
CREATE TABLE tree (id int PRIMARY KEY, depth int);
> CREATE TABLE
CREATE FUNCTION grow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO tree VALUES (NEW.id + 1, pg_trigger_depth()); RETURN NULL; END $$;
> CREATE FUNCTION
CREATE TRIGGER grow AFTER INSERT ON tree FOR EACH ROW WHEN (pg_trigger_depth() < 3) EXECUTE FUNCTION grow();
> CREATE TRIGGER
INSERT INTO tree VALUES (1, 0);
> INSERT 0 1
SELECT * FROM tree ORDER BY id;
> [id int4, depth int4]
> 1|0
> 2|1
> 3|2
> 4|3
CREATE OR REPLACE TRIGGER grow AFTER INSERT ON tree FOR EACH ROW EXECUTE FUNCTION grow();
> CREATE TRIGGER
INSERT INTO tree VALUES (10, 0);
> ERROR 54001
CREATE FUNCTION prune() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN DELETE FROM tree WHERE id = OLD.id + 1; RETURN OLD; END $$;
> CREATE FUNCTION
CREATE TRIGGER prune BEFORE DELETE ON tree FOR EACH ROW EXECUTE FUNCTION prune();
> CREATE TRIGGER
DELETE FROM tree;
> ERROR 27000
DELETE FROM tree WHERE id = 2;
> DELETE 1
SELECT id FROM tree;
> [id int4]
> 1
ALTER TRIGGER prune ON tree RENAME TO cut;
> ALTER TRIGGER
COMMENT ON TRIGGER cut ON tree IS 'removes the next row';
> COMMENT
SELECT obj_description(oid, 'pg_trigger') FROM pg_trigger WHERE tgname = 'cut';
> [obj_description text]
> removes the next row
DROP FUNCTION prune CASCADE;
> DROP FUNCTION
SELECT tgname FROM pg_trigger WHERE tgrelid = 'tree'::regclass;
> [tgname name]
> grow
CREATE TABLE history (kind int, id int, depth int);
> CREATE TABLE
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO history SELECT 1, OLD.*; EXECUTE 'INSERT INTO history VALUES (2, ($1).id, $1.depth)' USING NEW; INSERT INTO history VALUES (3, NEW.*); RETURN NEW; END $$;
> CREATE FUNCTION
CREATE TRIGGER keep BEFORE UPDATE ON tree FOR EACH ROW EXECUTE FUNCTION keep();
> CREATE TRIGGER
UPDATE tree SET depth = 5;
> UPDATE 1
SELECT * FROM history ORDER BY 1;
> [kind int4, id int4, depth int4]
> 1|1|0
> 2|1|5
> 3|1|5
