-- Tables
CREATE TABLE Items (Id INT64 NOT NULL, Name STRING(5) NOT NULL DEFAULT ('none'), Amount INT64 DEFAULT (1 + 1), Twice INT64 AS (Amount * 2) STORED, Note STRING(MAX), CONSTRAINT Small CHECK (Amount < 100)) PRIMARY KEY (Id)
CREATE TABLE Parts (Id INT64 NOT NULL, Part INT64 NOT NULL) PRIMARY KEY (Id, Part), INTERLEAVE IN PARENT Items ON DELETE CASCADE
CREATE TABLE Holds (Id INT64 NOT NULL, Hold INT64 NOT NULL) PRIMARY KEY (Id, Hold), INTERLEAVE IN PARENT Items
CREATE TABLE Refers (Id INT64, Item INT64, Other INT64, FOREIGN KEY (Item) REFERENCES Items (Id), FOREIGN KEY (Other) REFERENCES Items (Id) ON DELETE CASCADE) PRIMARY KEY (Id)
CREATE TABLE Kinds (Id INT64, B BOOL, F FLOAT64, G FLOAT32, N NUMERIC, Y BYTES(2), D DATE, T TIMESTAMP, J JSON, A ARRAY<STRING(2)>) PRIMARY KEY (Id)
CREATE TABLE Keys (A STRING(MAX), B FLOAT64, U INT64, V INT64) PRIMARY KEY (A, B DESC)
CREATE UNIQUE INDEX ByU ON Keys (U)
CREATE UNIQUE NULL_FILTERED INDEX ByV ON Keys (V DESC)
CREATE TABLE Stamps (Id INT64, Changed TIMESTAMP OPTIONS (allow_commit_timestamp = true), Plain TIMESTAMP) PRIMARY KEY (Id)
CREATE TABLE Single (V INT64) PRIMARY KEY ()
-- INSERT
INSERT INTO Items (Id) VALUES (1)
insert items (ID, name, amount) values (2, 'ééééé', NULL), (3, DEFAULT, DEFAULT)
INSERT Items (Id, Amount) SELECT Id + 10, Id FROM Items
INSERT Items (Id, Amount) VALUES (4, (SELECT COUNT(*) FROM Items)) THEN RETURN *
INSERT Items (Id, Note) VALUES (5, 'n') THEN RETURN id, Twice + 1 AS Next, Items.Note, 1
INSERT Items (Id, Name) VALUES (@id, @name) THEN RETURN * EXCEPT (Note) -- with {"id": "6", "name": "six"}
INSERT Items (Id) SELECT 1 FROM Items WHERE FALSE THEN RETURN Id
INSERT Items (Id) VALUES (1)
INSERT Items (Id) VALUES (20), (20)
INSERT Items (Id) VALUES (NULL)
INSERT Items (Name) VALUES ('a')
INSERT Items (Id, Name) VALUES (20, NULL)
INSERT Items (Id, Name) VALUES (20, 'longer')
INSERT Items (Id, Amount) VALUES (20, 1), (21, 100)
INSERT Items (Id, Twice) VALUES (20, 1)
INSERT Items (Id, id) VALUES (20, 20)
INSERT Items (Id, Missing) VALUES (20, 1)
INSERT Items (Id) VALUES (20, 1)
INSERT Items (Id) VALUES ('20')
INSERT Items (Id) VALUES (20.0)
INSERT Items VALUES (20, 'a', 1, DEFAULT, 'b')
SELECT * FROM Items
-- INSERT OR IGNORE and INSERT OR UPDATE
INSERT OR IGNORE INTO Items (Id, Name) VALUES (1, 'new'), (7, 'new')
INSERT OR UPDATE INTO Items (Id, Note) VALUES (3, 'up'), (8, 'up')
INSERT OR UPDATE Items (Id, Amount) SELECT 5, 50
INSERT OR IGNORE Items (Id, Note) VALUES (9, 'same'), (9, 'same')
INSERT OR UPDATE Items (Id, Note) VALUES (9, 'a'), (9, 'b')
INSERT OR UPDATE Items (Id, Amount) VALUES (1, 100)
INSERT OR UPDATE Items (Id) VALUES (1) THEN RETURN Id
INSERT Items (Id, Name, Amount, Note) VALUES (30, 'old', 30, 'old')
INSERT OR UPDATE Items (Id, Note) VALUES (30, 'new')
DELETE Items WHERE Id = 30 THEN RETURN *
SELECT * FROM Items WHERE Id < 10
-- UPDATE and DELETE
UPDATE Items SET Amount = Amount + 1, Note = CAST(Amount AS STRING) WHERE Id < 3 THEN RETURN *
UPDATE Items SET Name = DEFAULT WHERE Id = 6 THEN RETURN Name
UPDATE Items i SET i.Note = 'i', Amount = i.Id WHERE i.Id IN (6, 7) THEN RETURN i.*
UPDATE Items SET Note = NULL WHERE TRUE
UPDATE Items SET Note = @note WHERE Id = @id -- with {"note STRING": "x", "id INT64": "77"}
UPDATE Items SET Note = 'x'
UPDATE Items SET Id = 30 WHERE Id = 1
UPDATE Items SET Twice = 1 WHERE Id = 1
UPDATE Items SET Note = 'a', note = 'b' WHERE Id = 1
UPDATE Items SET Name = NULL WHERE Id = 1
UPDATE Items SET Name = Name || 'xx' WHERE Id = 1
UPDATE Items SET Amount = Amount * 2 WHERE TRUE
UPDATE Items SET Amount = DIV(1, Id - 3) WHERE TRUE
UPDATE Items SET Amount = 1 FROM Parts WHERE TRUE
DELETE Items WHERE Id = 13 THEN RETURN Id, Twice
DELETE FROM Items AS i WHERE EXISTS (SELECT 1 FROM Items WHERE Id = i.Id - 10)
DELETE FROM Items
SELECT * FROM Items
-- Interleaving and foreign keys
INSERT Parts (Id, Part) VALUES (1, 1), (1, 2), (2, 1)
INSERT Parts (Id, Part) VALUES (77, 1)
INSERT Holds (Id, Hold) VALUES (2, 1)
INSERT Refers (Id, Item, Other) VALUES (1, 3, NULL), (2, NULL, 4)
INSERT Refers (Id, Item) VALUES (3, 77)
UPDATE Refers SET Item = 77 WHERE Id = 1
DELETE Items WHERE Id = 2
DELETE Items WHERE Id = 3
DELETE Items WHERE Id IN (1, 4)
SELECT * FROM Parts
SELECT * FROM Refers
-- Types and lengths
INSERT Kinds (Id, B, F, G, N, Y, D, T, J, A) VALUES (1, TRUE, 1, 0.1, 1.25, b'ab', '2020-01-02', '2020-01-02 03:04:05.123456789Z', JSON '{"b": 1, "a": 2}', ['éé', NULL]) THEN RETURN *
INSERT Kinds (Id, F, N, D, T, J, A) VALUES (2, @f, @n, @d, @t, @j, @a) THEN RETURN * -- with {"f": "-Infinity", "n": "1.5", "d": "2020-01-02", "t": "2020-01-02T03:04:05Z", "j": "[1]", "a": ["x"]}
UPDATE Kinds SET F = N, N = Id, A = [] WHERE Id = 1 THEN RETURN F, N, A
UPDATE Kinds SET N = F WHERE Id = 1
INSERT Kinds (Id, Y) VALUES (3, b'abc')
INSERT Kinds (Id, A) VALUES (3, ['abc'])
INSERT Kinds (Id, J) VALUES (3, '{}')
INSERT Kinds (Id, D) VALUES (3, 'x')
-- Keys and unique indexes
INSERT Keys (A, B, U, V) VALUES (NULL, NULL, NULL, NULL), (NULL, 1, 1, NULL), ('', CAST('nan' AS FLOAT64), 2, 2), ('', 2, 3, 3), ('', NULL, 4, NULL), ('', -1, 5, NULL)
INSERT Keys (U) VALUES (6)
INSERT Keys (A, B, U) VALUES ('', CAST('nan' AS FLOAT64), 6)
INSERT Keys (A, B) VALUES ('a', 1)
INSERT Keys (A, B, U, V) VALUES ('a', 1, 6, 2)
UPDATE Keys SET U = U + 1 WHERE TRUE
INSERT OR UPDATE Keys (A, B, U) VALUES (NULL, NULL, 9)
SELECT * FROM Keys ORDER BY A, B DESC
SELECT MIN(B), MAX(B) FROM Keys WHERE A = ''
SELECT B FROM Keys WHERE A = '' AND B > -1
SELECT B FROM Keys WHERE A = '' AND B <= 2 ORDER BY B
SELECT U FROM Keys@{FORCE_INDEX=ByU} WHERE U < 4 ORDER BY U
DELETE Keys WHERE A IS NULL AND B IS NULL THEN RETURN U
INSERT Single (V) VALUES (1)
INSERT Single (V) VALUES (2)
UPDATE Single SET V = V + 1 WHERE TRUE THEN RETURN V
UPDATE Single s SET V = (SELECT MAX(U) FROM Keys WHERE V = s.V) WHERE TRUE THEN RETURN V
-- Commit timestamps
INSERT Stamps (Id, Changed) VALUES (1, PENDING_COMMIT_TIMESTAMP())
INSERT Stamps (Id, Changed) VALUES (2, '2020-01-01T00:00:00Z')
UPDATE Stamps SET Changed = PENDING_COMMIT_TIMESTAMP() WHERE Id = 2
SELECT Id, Changed > '2021-01-01', Changed >= (SELECT MAX(Changed) FROM Stamps) FROM Stamps
INSERT Stamps (Id, Plain) VALUES (3, PENDING_COMMIT_TIMESTAMP())
INSERT Stamps (Id, Changed) VALUES (4, '2999-01-01T00:00:00Z')
SELECT PENDING_COMMIT_TIMESTAMP()
SELECT Id FROM Stamps
INSERT Stamps (Id, Changed) VALUES (5, PENDING_COMMIT_TIMESTAMP()), (6, '2020-01-01T00:00:00Z')
