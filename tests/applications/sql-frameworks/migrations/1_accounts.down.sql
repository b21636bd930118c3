DROP TABLE holders, accounts, owners;
DROP TYPE account_state;
