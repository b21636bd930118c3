CREATE INDEX CONCURRENTLY holders_of_account ON holders (account);
