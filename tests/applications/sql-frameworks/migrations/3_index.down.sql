DROP INDEX CONCURRENTLY holders_of_account;
