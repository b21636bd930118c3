-- A dump that PostgreSQL 15 has made of a database with all kinds of objects. Its comments were removed.

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

CREATE SCHEMA sales;

ALTER SCHEMA sales OWNER TO dump_owner;

COMMENT ON SCHEMA sales IS 'What was sold';

CREATE EXTENSION IF NOT EXISTS "uuid-ossp" WITH SCHEMA public;

COMMENT ON EXTENSION "uuid-ossp" IS 'generate universally unique identifiers (UUIDs)';

CREATE DOMAIN sales.percent AS numeric(5,2) NOT NULL DEFAULT 0
	CONSTRAINT in_range CHECK (((VALUE >= 0.0) AND (VALUE <= 100.0)));

ALTER DOMAIN sales.percent OWNER TO postgres;

COMMENT ON DOMAIN sales.percent IS 'Of a hundred';

CREATE TYPE sales.address AS (
	street text COLLATE pg_catalog."C",
	zip character varying(8),
	share sales.percent
);

ALTER TYPE sales.address OWNER TO postgres;

COMMENT ON TYPE sales.address IS 'Where it goes';

CREATE TYPE sales.state AS ENUM (
    'open',
    'paid',
    'it''s gone'
);

ALTER TYPE sales.state OWNER TO dump_owner;

COMMENT ON TYPE sales.state IS 'Where an order is';

CREATE PROCEDURE sales.close(INOUT n bigint)
    LANGUAGE plpgsql
    AS $$BEGIN COMMIT; END$$;

ALTER PROCEDURE sales.close(INOUT n bigint) OWNER TO dump_owner;

CREATE FUNCTION sales.gross(net numeric, tax sales.percent DEFAULT 19) RETURNS numeric
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    AS $$SELECT net * (1 + tax / 100)$$;

ALTER FUNCTION sales.gross(net numeric, tax sales.percent) OWNER TO postgres;

COMMENT ON FUNCTION sales.gross(net numeric, tax sales.percent) IS 'With tax';

SET default_tablespace = '';

SET default_table_access_method = heap;

CREATE TABLE sales.deliveries (
    id integer NOT NULL,
    address sales.address,
    rebate sales.percent,
    price numeric,
    changed timestamp with time zone,
    CONSTRAINT deliveries_price_check CHECK ((sales.gross(price) < 1000.0))
);

ALTER TABLE sales.deliveries OWNER TO postgres;

CREATE FUNCTION sales.heavy(VARIADIC ids integer[]) RETURNS SETOF sales.deliveries
    LANGUAGE sql STABLE ROWS 5
    AS $$SELECT * FROM sales.deliveries WHERE id = ANY (ids)$$;

ALTER FUNCTION sales.heavy(VARIADIC ids integer[]) OWNER TO postgres;

CREATE FUNCTION sales.touch() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'sales', 'pg_temp'
    AS $$
BEGIN
    NEW.changed := '2020-01-01 00:00+00';
    RETURN NEW;
END $$;

ALTER FUNCTION sales.touch() OWNER TO postgres;

CREATE TABLE public.customers (
    id integer NOT NULL,
    "Full name" character varying(40) NOT NULL COLLATE pg_catalog."C",
    key uuid DEFAULT public.uuid_generate_v4(),
    born date,
    tags text[] DEFAULT '{}'::text[],
    extra jsonb,
    photo bytea,
    code character(3),
    CONSTRAINT customers_born_check CHECK ((born > '1900-01-01'::date))
);

ALTER TABLE public.customers OWNER TO dump_owner;

COMMENT ON TABLE public.customers IS 'Who buys';

COMMENT ON COLUMN public.customers.born IS 'A date';

CREATE TABLE sales.orders (
    id bigint NOT NULL,
    customer integer,
    state sales.state DEFAULT 'open'::sales.state NOT NULL,
    net numeric(10,2),
    gross numeric GENERATED ALWAYS AS ((net * 1.2)) STORED,
    at timestamp(3) with time zone DEFAULT now(),
    wait interval,
    weight double precision,
    parent bigint
);

ALTER TABLE sales.orders OWNER TO dump_owner;

CREATE VIEW sales.totals WITH (security_barrier='true') AS
 SELECT c.id,
    c."Full name" AS name,
    sum(o.net) AS total
   FROM (public.customers c
     LEFT JOIN sales.orders o ON ((o.customer = c.id)))
  WHERE (o.state <> 'open'::sales.state)
  GROUP BY c.id, c."Full name";

ALTER TABLE sales.totals OWNER TO dump_owner;

CREATE VIEW public.best WITH (security_invoker='true') AS
 SELECT totals.name
   FROM sales.totals
  ORDER BY totals.total DESC
 LIMIT 3;

ALTER TABLE public.best OWNER TO dump_owner;

COMMENT ON VIEW public.best IS 'A view';

CREATE SEQUENCE public.customers_id_seq
    AS integer
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;

ALTER TABLE public.customers_id_seq OWNER TO dump_owner;

ALTER SEQUENCE public.customers_id_seq OWNED BY public.customers.id;

CREATE SEQUENCE public.unused
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;

ALTER TABLE public.unused OWNER TO dump_owner;

CREATE TABLE sales.nothing (
);

ALTER TABLE sales.nothing OWNER TO dump_owner;

ALTER TABLE sales.orders ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME sales.orders_id_seq
    START WITH 10
    INCREMENT BY 5
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);

CREATE SEQUENCE sales.tickets
    AS smallint
    START WITH 50
    INCREMENT BY -2
    MINVALUE -100
    MAXVALUE 50
    CACHE 3
    CYCLE;

ALTER TABLE sales.tickets OWNER TO dump_owner;

ALTER TABLE ONLY public.customers ALTER COLUMN id SET DEFAULT nextval('public.customers_id_seq'::regclass);

COPY public.customers (id, "Full name", key, born, tags, extra, photo, code) FROM stdin;
1	Ann\t\\ \n é	00000000-0000-0000-0000-000000000001	1980-02-03	{a,"b c",NULL}	{"a": [1, 2.50]}	\\x00ff	a  
2	Bob	\N	\N	\N	\N	\N	\N
\.

COPY sales.deliveries (id, address, rebate, price, changed) FROM stdin;
1	("Main St, 1",,5.00)	2.50	10	2020-01-01 00:00:00+00
2	\N	0.00	0.5	\N
\.

COPY sales.nothing  FROM stdin;
\.

COPY sales.orders (id, customer, state, net, at, wait, weight, parent) FROM stdin;
10	1	paid	9.99	2024-01-02 01:04:05.678+00	1 mon -2 days +03:00:00	0.1	99
15	2	open	-1.00	infinity	\N	NaN	\N
\.

SELECT pg_catalog.setval('public.customers_id_seq', 2, true);

SELECT pg_catalog.setval('public.unused', 1, false);

SELECT pg_catalog.setval('sales.orders_id_seq', 15, true);

SELECT pg_catalog.setval('sales.tickets', 20, false);

ALTER TABLE ONLY public.customers
    ADD CONSTRAINT customers_code_born_key UNIQUE NULLS NOT DISTINCT (code, born) DEFERRABLE;

ALTER TABLE ONLY public.customers
    ADD CONSTRAINT customers_pkey PRIMARY KEY (id);

COMMENT ON CONSTRAINT customers_pkey ON public.customers IS 'The key';

ALTER TABLE ONLY sales.deliveries
    ADD CONSTRAINT deliveries_pkey PRIMARY KEY (id);

ALTER TABLE ONLY sales.orders
    ADD CONSTRAINT orders_pkey PRIMARY KEY (id);

ALTER TABLE sales.orders
    ADD CONSTRAINT positive CHECK ((net > (0)::numeric)) NOT VALID;

COMMENT ON CONSTRAINT positive ON sales.orders IS 'Later rows';

CREATE UNIQUE INDEX by_name ON public.customers USING btree (lower(("Full name")::text) text_pattern_ops, born DESC NULLS LAST) INCLUDE (code) WHERE (born IS NOT NULL);

COMMENT ON INDEX public.by_name IS 'An index';

CREATE INDEX orders_state_customer_idx ON sales.orders USING btree (state, customer);

CREATE CONSTRAINT TRIGGER later AFTER DELETE ON sales.deliveries DEFERRABLE INITIALLY IMMEDIATE FOR EACH ROW EXECUTE FUNCTION sales.touch();

ALTER TABLE sales.deliveries DISABLE TRIGGER later;

CREATE TRIGGER touch BEFORE INSERT OR UPDATE OF price ON sales.deliveries FOR EACH ROW WHEN ((new.price > 1.0)) EXECUTE FUNCTION sales.touch('it''s', '2');

COMMENT ON TRIGGER touch ON sales.deliveries IS 'Sets the time';

ALTER TABLE ONLY sales.orders
    ADD CONSTRAINT orders_customer_fkey FOREIGN KEY (customer) REFERENCES public.customers(id) ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED;

ALTER TABLE ONLY sales.orders
    ADD CONSTRAINT orders_parent_fkey FOREIGN KEY (parent) REFERENCES sales.orders(id) NOT VALID;

GRANT CREATE ON SCHEMA public TO dump_owner;

GRANT USAGE ON SCHEMA sales TO dump_reader;

REVOKE ALL ON TYPE sales.state FROM PUBLIC;

REVOKE ALL ON FUNCTION sales.gross(net numeric, tax sales.percent) FROM PUBLIC;
GRANT ALL ON FUNCTION sales.gross(net numeric, tax sales.percent) TO dump_reader;

GRANT INSERT,TRUNCATE ON TABLE public.customers TO dump_reader;

REVOKE ALL ON TABLE sales.orders FROM dump_owner;
GRANT SELECT,INSERT,REFERENCES,TRIGGER,TRUNCATE,UPDATE ON TABLE sales.orders TO dump_owner;
GRANT SELECT ON TABLE sales.orders TO dump_reader;

GRANT SELECT ON TABLE sales.totals TO dump_reader;

GRANT SELECT ON TABLE public.best TO PUBLIC;

GRANT USAGE ON SEQUENCE public.customers_id_seq TO dump_reader;

GRANT USAGE ON SEQUENCE public.unused TO dump_reader;

GRANT SELECT ON TABLE sales.nothing TO dump_reader;

GRANT USAGE ON SEQUENCE sales.orders_id_seq TO dump_reader;

GRANT USAGE ON SEQUENCE sales.tickets TO dump_reader;

ALTER DEFAULT PRIVILEGES FOR ROLE dump_owner IN SCHEMA sales GRANT SELECT ON TABLES  TO dump_reader;

ALTER DEFAULT PRIVILEGES FOR ROLE dump_owner GRANT USAGE ON SEQUENCES  TO dump_reader;

ALTER DEFAULT PRIVILEGES FOR ROLE dump_owner REVOKE ALL ON FUNCTIONS  FROM PUBLIC;

