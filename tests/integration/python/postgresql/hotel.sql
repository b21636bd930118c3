-- A database with extensions, partitions, policies and other objects, which postgresql/dump.py moves from PostgreSQL to Holdfast and back.

CREATE EXTENSION btree_gist;
CREATE EXTENSION citext;
CREATE EXTENSION pg_trgm;
CREATE EXTENSION pgcrypto;
CREATE SCHEMA hotel;
CREATE TABLE hotel.guests (
    email citext PRIMARY KEY CHECK (email <> 'nobody' AND email LIKE '%@%'),
    name text,
    token bytea DEFAULT gen_random_bytes(4),
    address inet, network cidr, flags bit(4) DEFAULT B'0101', wakes timetz, tags text[], details jsonb,
    words tsvector GENERATED ALWAYS AS (to_tsvector('english', name)) STORED
);
CREATE INDEX ON hotel.guests USING gin (details jsonb_path_ops);
CREATE INDEX ON hotel.guests USING gin (tags, words);
CREATE INDEX ON hotel.guests USING gin (name gin_trgm_ops);
CREATE INDEX ON hotel.guests USING hash (name);
CREATE TABLE hotel.former_guests (LIKE hotel.guests INCLUDING ALL);
CREATE TABLE hotel.stays (
    guest citext REFERENCES hotel.guests, room int, nights daterange, meals int4multirange,
    EXCLUDE USING gist (room WITH =, nights WITH &&) WHERE (room > 0),
    EXCLUDE (guest WITH =)
);
ALTER TABLE hotel.stays ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON hotel.stays USING (guest = current_user::citext) WITH CHECK (room < 100);
CREATE POLICY known ON hotel.stays AS RESTRICTIVE FOR DELETE USING (EXISTS (SELECT FROM hotel.guests WHERE email = guest));
CREATE TABLE hotel.bills (id int, day date, amount numeric CHECK (amount > 0), PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
CREATE TABLE hotel.old_bills PARTITION OF hotel.bills FOR VALUES FROM (MINVALUE) TO ('2020-01-01');
CREATE TABLE hotel.new_bills PARTITION OF hotel.bills DEFAULT PARTITION BY HASH (id);
CREATE TABLE hotel.bills_0 PARTITION OF hotel.new_bills FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE hotel.bills_1 PARTITION OF hotel.new_bills FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE INDEX ON hotel.bills (amount);
CREATE TABLE hotel.payments (bill int, day date, FOREIGN KEY (bill, day) REFERENCES hotel.bills ON DELETE CASCADE);
CREATE FUNCTION hotel.announce() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NOTIFY bills; RETURN NULL; END';
CREATE TRIGGER announce AFTER INSERT ON hotel.bills FOR EACH ROW EXECUTE FUNCTION hotel.announce();
CREATE AGGREGATE hotel.collect(int) (SFUNC = array_append, STYPE = int[], INITCOND = '{}');
INSERT INTO hotel.guests VALUES ('Ann@example.com', 'Ann runs', '\x01', '10.0.0.1/8', '10.1/16', B'1100', '07:00+02', '{a,"b c"}', '{"a": [1]}');
INSERT INTO hotel.stays VALUES ('ann@example.com', 7, '[2020-01-01,2020-01-03]', '{[1,3),[5,)}');
INSERT INTO hotel.bills SELECT n, date '2019-12-29' + n, n * 1.5 FROM generate_series(1, 9) n;
INSERT INTO hotel.payments VALUES (4, '2020-01-02');
CREATE MATERIALIZED VIEW hotel.income AS SELECT day, sum(amount), hotel.collect(id ORDER BY id) FROM hotel.bills GROUP BY ROLLUP (day);
CREATE UNIQUE INDEX ON hotel.income (day);
CREATE VIEW hotel.trend AS SELECT avg(amount) OVER (ORDER BY day RANGE BETWEEN '2 days' PRECEDING AND CURRENT ROW EXCLUDE TIES) FROM hotel.bills;
CREATE VIEW hotel.found AS SELECT email, similarity(name, 'an') FROM hotel.guests
    WHERE name % 'Ann' OR words @@ to_tsquery('english', 'run') OR details @? '$.a[*] ? (@ > 0)' OR email IN ('A@b', 'C@d');
CREATE VIEW hotel.last AS SELECT max(email), min(strpos(email, 'A')), bool_or((email = 'a') = (name = 'a')) FROM hotel.guests
    WHERE email NOT IN ('x', 'y') AND email BETWEEN 'a' AND 'b' AND email NOT LIKE 'z' AND email > ALL (SELECT guest FROM hotel.stays);
