ALTER TABLE accounts RENAME cents TO balance;
ALTER TABLE accounts ALTER balance TYPE numeric(12, 2) USING balance / 100.0, ADD CONSTRAINT is_covered CHECK (balance >= 0);
CREATE VIEW wealth AS
    SELECT name, sum(balance) AS total FROM owners o JOIN holders ON owner = o.id JOIN accounts a ON a.id = account GROUP BY name;
