CREATE TYPE account_state AS ENUM ('open', 'closed');
CREATE TABLE owners (id serial PRIMARY KEY, name varchar(20) NOT NULL UNIQUE);
CREATE TABLE accounts (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, cents int NOT NULL, state account_state DEFAULT 'open');
CREATE TABLE holders (owner int REFERENCES owners, account bigint REFERENCES accounts ON DELETE CASCADE, PRIMARY KEY (owner, account));
INSERT INTO owners (name) VALUES ('ann'), ('bob');
INSERT INTO accounts (cents) VALUES (1050), (200);
INSERT INTO holders VALUES (1, 1), (1, 2), (2, 2);
