-- JSON_SET
SELECT JSON_SET(JSON '{"a": 1}', '$', JSON '{"b": 2}'), JSON_SET(JSON '{"a": 1}', '$.b', 999, '$.a', 'x')
SELECT JSON_SET(JSON '{"a": 1}', '$.b', 999, create_if_missing => false), JSON_SET(JSON '{"a": 1}', '$.a', 9, create_if_missing => false)
SELECT JSON_SET(JSON '{"a": {}}', '$.a.b.c', 1), JSON_SET(JSON 'null', '$.a[2].b', [1, NULL]), JSON_SET(JSON '{"a": 1}', '$.a.b', 2)
SELECT JSON_SET(JSON '["a", ["b", "c"]]', '$[1][4]', 'x'), JSON_SET(JSON '[1]', '$.a', 2), JSON_SET(JSON '{}', '$[0]', 2)
SELECT JSON_SET(JSON '{"a": 1}', NULL, 2, '$.b', NULL), JSON_SET(CAST(NULL AS JSON), '$.a', 1), JSON_SET(JSON '{}', '$.a', 1, create_if_missing => NULL)
SELECT JSON_SET(JSON '{}', '$."a.b"', DATE '2020-01-02', '$.0', b'x')
SELECT JSON_SET(JSON '{}', 'a', 1)
SELECT JSON_SET(JSON '{}', '$.a', 1, '$.b')
SELECT JSON_SET(JSON '[]', '$[-1]', 1)
SELECT JSON_SET(JSON '[]', '$[9000000000000000000]', 1)
-- JSON_REMOVE
SELECT JSON_REMOVE(JSON '["a", ["b", "c"], "d"]', '$[1]', '$[1]'), JSON_REMOVE(JSON '{"a": {"b": 1, "c": 2}}', '$.a.b', '$.x.y', NULL, '$[0]')
SELECT JSON_REMOVE(JSON 'null', '$.a'), JSON_REMOVE(CAST(NULL AS JSON), '$.a'), JSON_REMOVE(JSON '[1]', '$[5]')
SELECT JSON_REMOVE(JSON '{}', '$')
-- JSON_ARRAY_APPEND and JSON_ARRAY_INSERT
SELECT JSON_ARRAY_APPEND(JSON '["a"]', '$', 1, '$', [2, 3]), JSON_ARRAY_APPEND(JSON '["a"]', '$', [2, 3], append_each_element => false)
SELECT JSON_ARRAY_APPEND(JSON '{"a": null, "b": 1}', '$.a', 1, '$.b', 2, '$.c', 3), JSON_ARRAY_APPEND(JSON '[]', '$', JSON '[1]', '$', NULL)
SELECT JSON_ARRAY_APPEND(JSON 'null', '$', ARRAY<INT64>[]), JSON_ARRAY_APPEND(JSON '[]', '$', CAST(NULL AS ARRAY<INT64>))
SELECT JSON_ARRAY_INSERT(JSON '["a", ["b"], "d"]', '$[1]', 1, '$[2][0]', [2, 3]), JSON_ARRAY_INSERT(JSON '["a"]', '$[3]', 'x')
SELECT JSON_ARRAY_INSERT(JSON '{"a": null}', '$.a[2]', 1), JSON_ARRAY_INSERT(JSON '{"a": []}', '$.a', 1), JSON_ARRAY_INSERT(JSON '[1]', '$[0]', [2], insert_each_element => false)
SELECT JSON_ARRAY_INSERT(JSON '[1]', '$[3]', ARRAY<INT64>[]), JSON_ARRAY_INSERT(JSON '1', '$[0]', 2)
-- JSON_STRIP_NULLS
SELECT JSON_STRIP_NULLS(JSON '{"a": null, "b": [1, null, {"c": null}], "d": {"e": null}}'), JSON_STRIP_NULLS(JSON 'null')
SELECT JSON_STRIP_NULLS(JSON '{"a": null, "b": [1, null, {"c": null}, []], "d": {"e": null}}', include_arrays => false)
SELECT JSON_STRIP_NULLS(JSON '{"a": null, "b": [null, {"c": null}, []], "d": {"e": null}, "f": 1}', remove_empty => true), JSON_STRIP_NULLS(JSON '{"a": null}', remove_empty => true)
SELECT JSON_STRIP_NULLS(JSON '{"a": [], "b": [null, {"c": null}, []], "d": {"e": null}}', remove_empty => true, include_arrays => false)
SELECT JSON_STRIP_NULLS(JSON '{"a": null, "d": {"e": null}}', '$.d'), JSON_STRIP_NULLS(JSON '{"a": null, "d": {"e": null}}', '$.d', remove_empty => true), JSON_STRIP_NULLS(JSON '{"a": null}', NULL)
-- JSON_KEYS and JSON_CONTAINS
SELECT JSON_KEYS(JSON '{"b": {"c": 1}, "a": [{"d": 1}], "x.y": {"z z": 1}}'), JSON_KEYS(JSON '{"a": {"b": 1}}', 1), JSON_KEYS(JSON '1')
SELECT JSON_KEYS(JSON '{"a": [{"b": 1}, [{"c": 2}]]}', mode => 'lax'), JSON_KEYS(JSON '{"a": [{"b": {"e": 1}}, [{"c": 2}]]}', max_depth => 2, mode => 'lax recursive')
SELECT JSON_KEYS(JSON '{"a": 1}', 0)
SELECT JSON_CONTAINS(JSON '{"a": 1, "b": {"c": [1, 2]}}', JSON '{"b": {"c": [2]}}'), JSON_CONTAINS(JSON '{"a": [1]}', JSON '{"a": 1}'), JSON_CONTAINS(JSON '[1, 2]', JSON '1.0')
SELECT JSON_CONTAINS(JSON '[[1, 2], 3]', JSON '[[2], 3, 3]'), JSON_CONTAINS(JSON '[[1]]', JSON '[1]'), JSON_CONTAINS(JSON '[{"a": 1}]', JSON '{"a": 1}'), JSON_CONTAINS(JSON '{}', JSON '[]')
-- Conversions
SELECT INT64_ARRAY(JSON '[1, 2.0]'), BOOL_ARRAY(JSON '[true]'), STRING_ARRAY(JSON '["a"]'), FLOAT64_ARRAY(JSON '[1, 2.5]'), FLOAT32_ARRAY(JSON '[]'), FLOAT32(JSON '1.5')
SELECT INT64_ARRAY(JSON '[null]')
SELECT STRING_ARRAY(JSON '"a"')
SELECT FLOAT32(JSON '16777217', wide_number_mode => 'exact')
SELECT FLOAT32(JSON '1e100')
-- Lambdas
SELECT ARRAY_FILTER([1, 2, NULL, 3], e -> e > 1), ARRAY_FILTER([0, 2, 3], (e, i) -> e > i), ARRAY_FILTER(CAST(NULL AS ARRAY<INT64>), e -> TRUE)
SELECT ARRAY_TRANSFORM([3, 1, 2], e -> CAST(e AS STRING)), ARRAY_TRANSFORM([3, 1], (e, i) -> e + i), ARRAY_TRANSFORM(ARRAY<INT64>[], (e) -> 1.5)
SELECT ARRAY_TRANSFORM(ARRAY_FILTER(e, e -> e.a > k), s -> s.b) FROM (SELECT [STRUCT(1 AS a, 'x' AS b), (2, 'y')] AS e, 1 AS k)
SELECT ARRAY_FILTER([STRUCT(1 AS a), STRUCT(2)], e -> e.a = 2), ARRAY_TRANSFORM([1, 2], e -> ARRAY_LENGTH(ARRAY_FILTER([1, 2, 3], f -> f > e)))
SELECT ARRAY_TRANSFORM([STRUCT(1 AS k)], e -> k) FROM (SELECT 7 AS k)
SELECT ARRAY_TRANSFORM([1, 2], e -> SUM(e))
SELECT ARRAY_FILTER(ARRAY_AGG(x), e -> e > 1) FROM UNNEST([1, 2]) x
SELECT ARRAY_FILTER([1], e -> e)
-- Other functions
SELECT ADDDATE(DATE '2020-01-31', INTERVAL 1 MONTH), SUBDATE(DATE '2020-01-01', INTERVAL 1 DAY)
ALTER DATABASE googlesql SET OPTIONS (optimizer_version = 5, enable_key_visualizer = TRUE)
SHOW DDL
SELECT SAFE_TO_JSON([1, 2]), FLOAT32(JSON '16777217')
-- Keys inside the parentheses, hidden columns, and tables without a key
CREATE TABLE Pairs (A INT64 NOT NULL, B INT64, Note STRING(MAX) HIDDEN, PRIMARY KEY (A DESC))
CREATE TABLE Keyless (xmin INT64)
INSERT Keyless (xmin) VALUES (1), (1) THEN RETURN *
SELECT *, rowid > 0 FROM Keyless
-- ON CONFLICT
CREATE UNIQUE INDEX ByB ON Pairs (B)
INSERT Pairs (A, B, Note) VALUES (1, 1, 'a'), (2, 2, 'b')
INSERT Pairs (A, B) VALUES (1, 7), (3, 2), (4, 4) ON CONFLICT DO NOTHING
INSERT Pairs (A, B) VALUES (1, 10), (2, 20) ON CONFLICT (a) DO UPDATE SET B = B + excluded.B WHERE Pairs.Note = 'a'
INSERT Pairs (A, B) VALUES (9, 4) ON CONFLICT ON UNIQUE CONSTRAINT byb DO UPDATE SET Note = 'c'
INSERT Pairs (A, B) VALUES (9, 4) ON CONFLICT (Note) DO NOTHING
SELECT *, Note FROM Pairs ORDER BY A
-- A definition does not see the name of its table
CREATE TABLE Tag (Id INT64, Tag STRING(MAX), Lower STRING(MAX) AS (LOWER(Tag)) STORED, CHECK (Tag != '')) PRIMARY KEY (Id)
CREATE INDEX ByTag ON Tag (Tag)
ALTER TABLE Pairs ADD CHECK (Pairs.B > 0)
-- The source of a generated key is constant
CREATE TABLE Sharded (Id INT64, Shard INT64 AS (MOD(Id, 4)) STORED, Value INT64) PRIMARY KEY (Shard)
UPDATE Sharded SET Id = Id + 1 WHERE true
-- A new column must not change a view
CREATE VIEW Tagged SQL SECURITY DEFINER AS SELECT A, Note FROM Pairs WHERE EXISTS (SELECT 1 FROM Tag WHERE Id = B)
ALTER TABLE Tag ADD COLUMN B INT64
ALTER TABLE Tag ADD COLUMN C INT64
-- A view with the rights of its definer shows no hidden row in an error
INSERT Tag (Id, Tag) VALUES (4, 'x')
UPDATE Pairs SET Note = '5' WHERE A = 4
SELECT A FROM Tagged WHERE CAST(Note AS INT64) = 5
-- No foreign key may keep an expired row
CREATE TABLE Expiring (Id INT64, Seen TIMESTAMP) PRIMARY KEY (Id), ROW DELETION POLICY (OLDER_THAN(Seen, INTERVAL 1 DAY))
CREATE TABLE Keeping (Id INT64) PRIMARY KEY (Id), INTERLEAVE IN PARENT Expiring
-- NULL removes the range of a sequence
CREATE SEQUENCE Numbers OPTIONS (sequence_kind = 'bit_reversed_positive', skip_range_min = 1, skip_range_max = 9)
ALTER SEQUENCE Numbers SET OPTIONS (skip_range_min = NULL, skip_range_max = NULL)
SHOW DDL
-- The commit timestamp as a default, and a generated column that is not stored
CREATE TABLE Stamped (K INT64, T TIMESTAMP DEFAULT (PENDING_COMMIT_TIMESTAMP()) OPTIONS (allow_commit_timestamp = true)) PRIMARY KEY (K)
INSERT Stamped (K) VALUES (1)
SELECT K, T BETWEEN TIMESTAMP '2020-01-01' AND TIMESTAMP_ADD(CURRENT_TIMESTAMP(), INTERVAL 1 MINUTE) FROM Stamped
ALTER TABLE Stamped ADD COLUMN U TIMESTAMP DEFAULT (PENDING_COMMIT_TIMESTAMP()) OPTIONS (allow_commit_timestamp = true)
CREATE TABLE Bad (K INT64, T TIMESTAMP DEFAULT (PENDING_COMMIT_TIMESTAMP())) PRIMARY KEY (K)
CREATE TABLE Bad (K INT64, T TIMESTAMP AS (PENDING_COMMIT_TIMESTAMP()) STORED) PRIMARY KEY (K)
CREATE TABLE Bad (K INT64, G INT64 NOT NULL AS (K + 1)) PRIMARY KEY (K)
