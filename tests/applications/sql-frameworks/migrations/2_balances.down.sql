DROP VIEW wealth;
ALTER TABLE accounts DROP CONSTRAINT is_covered, ALTER balance TYPE int USING balance * 100;
ALTER TABLE accounts RENAME balance TO cents;
