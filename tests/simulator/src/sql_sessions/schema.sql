-- The tables of all activities. A column `writer` has the number of a transaction in the journal.

-- Transfers. Each version of an account names its writer, and the writer of the version that it has replaced.
CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint, writer bigint DEFAULT 0, replaced bigint);
CREATE TABLE ledger (writer bigint, account bigint, replaced bigint, old_balance bigint, new_balance bigint);
CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO ledger VALUES (NEW.writer, NEW.id, OLD.writer, OLD.balance, NEW.balance);
    RETURN NULL;
END $$;
CREATE TRIGGER book AFTER UPDATE ON accounts FOR EACH ROW EXECUTE FUNCTION book();

-- The queue. No constraint keeps a job from being finished twice.
CREATE TABLE jobs (id bigserial PRIMARY KEY, producer bigint);
CREATE TABLE finished (writer bigint, producer bigint);

-- Foreign keys.
CREATE TABLE parents (id bigint PRIMARY KEY);
CREATE TABLE children (parent bigint REFERENCES parents);
CREATE TABLE cascading_children (parent bigint REFERENCES parents ON DELETE CASCADE);
CREATE TABLE deferred_children (parent bigint REFERENCES parents DEFERRABLE INITIALLY DEFERRED);
CREATE VIEW orphans AS
    SELECT parent FROM (TABLE children UNION ALL TABLE cascading_children UNION ALL TABLE deferred_children) c
    WHERE NOT EXISTS (SELECT FROM parents WHERE id = parent);

-- Tickets. The key includes the writer, so that no constraint keeps a number from being drawn twice.
CREATE TABLE gates (id bigint PRIMARY KEY, writer bigint, number bigint);
INSERT INTO gates VALUES (0), (2);
CREATE TABLE tickets (gate bigint, number bigint, writer bigint, PRIMARY KEY (gate, number, writer));
CREATE FUNCTION next_ticket(drawer bigint, at_gate bigint, sleep_ms bigint) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    drawn bigint := (SELECT coalesce(max(number), 0) + 1 FROM tickets WHERE gate = at_gate);
BEGIN
    IF sleep_ms > 0 THEN
        PERFORM pg_sleep(sleep_ms / 1000.0);
    END IF;
    INSERT INTO tickets VALUES (at_gate, drawn, drawer);
    RETURN drawn;
END $$;
CREATE FUNCTION draw(drawer bigint, at_gate bigint, sleep_ms bigint) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    IF at_gate = 0 THEN
        PERFORM FROM gates WHERE id = 0 FOR UPDATE;
    ELSIF at_gate = 1 THEN
        PERFORM pg_advisory_xact_lock(1);
    END IF;
    RETURN next_ticket(drawer, at_gate, sleep_ms);
END $$;
CREATE FUNCTION draw_for_update() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.number := next_ticket(NEW.writer, NEW.id, 0);
    RETURN NEW;
END $$;
CREATE TRIGGER draw BEFORE UPDATE ON gates FOR EACH ROW EXECUTE FUNCTION draw_for_update();

-- Items. Schema changes add their indexes and constraints.
CREATE TABLE items (id bigint PRIMARY KEY, code bigint, account bigint);
INSERT INTO items SELECT id, id, 0 FROM generate_series(0, 11) id;
