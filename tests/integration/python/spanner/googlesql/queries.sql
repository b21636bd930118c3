-- Tables
CREATE TABLE Singers (Id INT64 NOT NULL, Name STRING(20), Score FLOAT64, Active BOOL, Born DATE, Tags ARRAY<STRING(MAX)>, Info JSON) PRIMARY KEY (Id)
CREATE TABLE Albums (Id INT64 NOT NULL, AlbumId INT64 NOT NULL, Title STRING(MAX), Price NUMERIC, Sold INT64) PRIMARY KEY (Id, AlbumId)
CREATE TABLE `Order` (`Select` INT64, value STRING(MAX), user BYTES(MAX)) PRIMARY KEY (`Select`)
CREATE INDEX ByName ON Singers (Name)
INSERT INTO Singers (Id, Name, Score, Active, Born, Tags, Info) VALUES (1, 'Ann', 1.5, TRUE, '1990-01-02', ['a', 'b'], JSON '{"a": {"b": [1, 2]}, "C": "x"}'), (2, 'bob', CAST('nan' AS FLOAT64), FALSE, NULL, [], JSON 'null'), (3, NULL, NULL, NULL, '0001-01-01', NULL, NULL), (4, 'Émil', CAST('-inf' AS FLOAT64), TRUE, '9999-12-31', ['b', NULL], JSON '[1, "2"]')
INSERT INTO Albums (Id, AlbumId, Title, Price, Sold) VALUES (1, 1, 'One', 9.99, 10), (1, 2, 'Two', 20, 10), (2, 1, 'One', NULL, 5), (9, 1, NULL, 0.000000001, NULL)
INSERT INTO `Order` (`Select`, value, user) VALUES (1, 'v', b'u')
-- Literals
SELECT 1, -1, 0x1F, 007, 9223372036854775807, -9223372036854775808, 1.5, .5, 1., 1e3, 1.5E-3, TRUE, false, NULL
SELECT 9223372036854775808
SELECT 1e400
SELECT 'a', "b", 'a"b', "a'b", '''a'b''', """a"b""", '', """a⏎b"""
SELECT 'a\'b', "\"", '\\', '\a\b\f\n\r\t\v\?\`', '\x41\101\u00e9\U0001F600'
SELECT r'a\nb', R"\d", r'''\'''', r'\\'
SELECT b'abc', B"\x00\xff", b'''a''', rb'\x00', br"\n", b'é', b'\377'
SELECT 'a''b'
SELECT 'a' "b"
SELECT '\q'
SELECT '\ud800'
SELECT b'\u0041'
SELECT 'a⏎b'
SELECT DATE '2020-1-2', TIMESTAMP '2020-01-02 03:04:05.123456789+01', TIMESTAMP '2020-01-02T03:04:05Z', TIMESTAMP '2020-07-01 00:00:00 Europe/Berlin'
SELECT TIMESTAMP '2020-01-02', TIMESTAMP '2020-07-02 03:04:05.120'
SELECT DATE '2020-02-30'
SELECT NUMERIC '1.50', NUMERIC '-1e3', NUMERIC '0.000000001', NUMERIC '99999999999999999999999999999.999999999'
SELECT NUMERIC '1e29'
SELECT NUMERIC '0.0000000005'
SELECT JSON '{"b": 1, "a": [1.0, null, "x"], "b": 2}'
SELECT JSON '{'
SELECT [1, 2], [1, 2.5], [NULL], [], ARRAY[TRUE], ARRAY<STRING>[], ARRAY<FLOAT64>[1, NULL], ARRAY<DATE>['2020-01-01']
SELECT [1, 'a']
SELECT [[1]]
-- Comments and punctuation
SELECT 1 -- one⏎, 2 # two⏎, /* three /* */ 3, '--#/*'
SELECT 1--1
SELECT 1, 2,
SELECT Id, FROM Singers WHERE Id = 1;
SELECT 1; SELECT 2
SELECT 1 /* open
-- Names
select ID, name, SINGERS.score, `bOrN` from singers where id = 1
SELECT * FROM SINGERS
SELECT Id AS Big, Id small, Id + 1, (Id), -Id, CAST(Id AS INT64), Id AS `a b`, Id AS Big FROM Singers WHERE Id = 1
SELECT `select`, o.Select, value, user FROM `order` O
SELECT x.ID, X.* FROM (SELECT 1 AS Id, 2 AS oTher, 3) x
SELECT "Name" FROM Singers WHERE Id = 1
SELECT 1 AS offset, 2 AS date, 3 AS key, 4 AS table, 5 AS count, 6 AS _a1
SELECT 1 AS hash
SELECT * FROM Order
SELECT Singers.Id FROM Singers s
SELECT a FROM (SELECT 1 a, 2 A)
SELECT Id FROM Singers, Albums
SELECT 1 FROM Singers a, Albums A
SELECT Id AS x FROM Singers WHERE x = 1
SELECT Missing FROM Singers
SELECT * FROM Missing
SELECT missing(1)
-- Coercion
SELECT 7 / 2, 4 / 2, 1 + 1.5, 1 + NUMERIC '1.5', 1.5 + NUMERIC '1', NUMERIC '1' / 3, CAST(NULL AS INT64) + 1
SELECT NULL + 1
SELECT Price * 1.5, Price * Sold, Price * Score, Sold * 1.5 FROM Albums JOIN Singers USING (Id) WHERE Id = 1 AND AlbumId = 1
SELECT CAST(0.1 AS FLOAT32), CAST(1 AS FLOAT32) + CAST(1 AS FLOAT32), CAST(1 AS FLOAT32) + 1, -CAST(1 AS FLOAT32)
SELECT Id FROM Singers WHERE Born > '1980-01-01' AND Id < 1.5
SELECT Id FROM Singers WHERE Born = Name
SELECT Id FROM Singers WHERE Id = '1'
SELECT Id FROM Singers WHERE Id
SELECT 'a' = b'a'
SELECT 'a' || 1
SELECT TRUE + 1
SELECT DATE '2020-01-01' < TIMESTAMP '2020-01-01'
SELECT CASE WHEN TRUE THEN 1 ELSE 2.5 END, CASE 1 WHEN 1.0 THEN 'a' END, CASE WHEN FALSE THEN NULL END, CASE NULL WHEN NULL THEN 1 ELSE 2 END
SELECT CASE WHEN TRUE THEN 1 ELSE 'a' END
SELECT 9223372036854775807 + Id FROM Singers
SELECT 1 / 0
SELECT 1e308 * 10
SELECT Id, CASE WHEN Id = 1 THEN 0 ELSE 6 / (Id - 1) END FROM Singers
-- Precedence
SELECT 1 + 2 * 3, 1 - 2 - 3, 8 / 2 / 2, - -1, 1 << 2 + 1, 1 | 2 & 4, 1 | 3 ^ 1, 6 ^ 3 & 1, ~1 + 1, -1 >> 1, 1 << 64, 3 & 1 = 1
SELECT NOT 1 = 2, TRUE OR FALSE AND FALSE, NOT NULL IS NULL, 2 BETWEEN 1 AND 3 AND FALSE, 'a' || 'b' LIKE 'ab', 1 != 2, 1 <> 1, [1] || [2]
SELECT 1 < 2 = TRUE
SELECT 5 % 2
SELECT 1::STRING
-- NULL and NaN
SELECT n = n, n AND FALSE, n OR TRUE, NOT n, 1 BETWEEN CAST(n AS INT64) AND 0 FROM (SELECT CAST(NULL AS BOOL) n)
SELECT 1 IN (2, NULL), 1 NOT IN (2, NULL), 1 IN (1, NULL)
SELECT Id FROM Singers WHERE Name = NULL
SELECT NULL AND FALSE
SELECT Id, Active IS TRUE, Active IS NOT FALSE, Active IS NULL, Active IS UNKNOWN FROM Singers
SELECT Id, Score = Score, Score != Score, Score < 2, Score >= 2, Score IN (Score), Score BETWEEN 0 AND 2, Score NOT BETWEEN 0 AND 2 FROM Singers
SELECT Id, Score IS DISTINCT FROM Score, Score IS NOT DISTINCT FROM NULL FROM Singers
SELECT Score FROM Singers ORDER BY Score
SELECT Score FROM Singers ORDER BY Score DESC
SELECT Name FROM Singers ORDER BY Name
SELECT Name FROM Singers ORDER BY Name NULLS LAST
SELECT Id FROM Singers ORDER BY Active DESC, Born ASC
SELECT a.Id, b.Id FROM Singers a JOIN Singers b ON a.Score = b.Score
SELECT a.Score, COUNT(*) FROM Singers a, Singers b GROUP BY a.Score
SELECT MIN(Score), MAX(Score), SUM(Score), AVG(Score), COUNT(DISTINCT Score) FROM Singers
SELECT 'abc' LIKE 'a_c', 'abc' LIKE 'A%', 'a%' LIKE r'a\%', 'é' LIKE '_', b'ab' NOT LIKE b'a%'
-- Joins
SELECT s.Id, Title FROM Singers s INNER JOIN Albums a ON s.Id = a.Id
SELECT s.Id, Title FROM Singers AS s LEFT OUTER JOIN Albums a ON s.Id = a.Id AND Sold > 5
SELECT s.Id, a.Id FROM Singers s RIGHT JOIN Albums a ON s.Id = a.Id
SELECT ID, s.Id, a.Id FROM Singers s FULL JOIN Albums a USING (id)
SELECT * FROM (SELECT 1 a, 2 Kk) JOIN (SELECT 3 b, 2 kK) USING (KK)
SELECT COUNT(*) FROM Singers CROSS JOIN Albums, `Order`
SELECT s.Id, Title FROM Singers s LEFT JOIN (Albums a JOIN `Order` o ON a.AlbumId = o.`Select`) ON s.Id = a.Id
SELECT 1 FROM Singers JOIN Albums
SELECT 1 FROM Singers NATURAL JOIN Albums
SELECT 1 FROM Singers JOIN Albums USING (Name)
SELECT 1 FROM Singers s, (SELECT s.Id)
-- Arrays
SELECT * FROM UNNEST([3, NULL, 1])
SELECT * FROM UNNEST(['a', 'b']) AS x WITH OFFSET ORDER BY offset DESC
SELECT Id, t, n FROM Singers, UNNEST(Tags) t WITH OFFSET AS n
SELECT Id, t FROM Singers s, s.Tags t
SELECT Id, t, n FROM Singers s LEFT JOIN UNNEST(s.Tags) t WITH OFFSET n ON t = 'b'
SELECT Id, t FROM Singers LEFT JOIN UNNEST(Tags) t
SELECT Id, 'a' IN UNNEST(Tags), 'a' NOT IN UNNEST(Tags), NULL IN UNNEST(Tags) FROM Singers
SELECT Tags[OFFSET(0)], Tags[ORDINAL(2)], Tags[SAFE_OFFSET(2)], Tags[SAFE_ORDINAL(0)], Tags[OFFSET(NULL)] FROM Singers WHERE Id = 1
SELECT [1, 2][1]
SELECT [1][OFFSET(1)]
SELECT [1] = [1]
SELECT Id FROM Singers ORDER BY Tags
SELECT DISTINCT Tags FROM Singers
SELECT * FROM UNNEST(1)
-- Subqueries
SELECT Id, (SELECT MAX(Title) FROM Albums a WHERE a.Id = s.Id), EXISTS (SELECT * FROM Albums WHERE Id = s.Id) FROM Singers s
SELECT Id, Id IN (SELECT Id FROM Albums), Id NOT IN (SELECT Sold FROM Albums), (SELECT COUNT(*) FROM UNNEST(Tags)) FROM Singers
SELECT Id, ARRAY(SELECT Title FROM Albums a WHERE a.Id = s.Id ORDER BY AlbumId DESC) AS Titles FROM Singers s
SELECT (SELECT Id FROM Singers)
SELECT (SELECT 1, 2)
SELECT ARRAY(SELECT [1])
SELECT 1 = ANY (SELECT 1)
-- Structs
SELECT Id, ARRAY(SELECT AS STRUCT albumid, Title AS t, 1 FROM Albums a WHERE a.Id = s.Id ORDER BY AlbumId) FROM Singers s
SELECT [STRUCT(1 AS a, 'x' AS B), (2, 'y'), NULL], ARRAY<STRUCT<a FLOAT64, b ARRAY<INT64>>>[(1, [2])], [STRUCT()]
SELECT STRUCT(1 AS a).A, STRUCT<x DATE>('2020-01-01').x, STRUCT(STRUCT(2 AS c) AS b).b.c, (SELECT AS STRUCT 1 p, 2 q).q
SELECT s.*, s.a FROM (SELECT STRUCT(1 AS a, 'x' AS b) AS s)
SELECT * FROM UNNEST([STRUCT(1 AS a, 'x' AS b), (2, 'y')]) WITH OFFSET
SELECT a, r.b, r IS NULL FROM UNNEST([STRUCT(1 AS a, 'x' AS b), NULL]) r
SELECT (1, 'a') = (1, 'a'), (1, NULL) = (1, 2), (1, NULL) = (2, 2), (1, 2) != (1, 3), (1, 2) IN ((1, 2), (3, 4))
SELECT Title FROM Albums WHERE (Id, AlbumId) IN (SELECT AS STRUCT 1, 2) OR (Id, AlbumId) IN UNNEST([(2, 1)])
SELECT ARRAY(SELECT a FROM Albums a WHERE Id = 2), ARRAY(SELECT AS VALUE 1)
SELECT STRUCT(1 AS a)
SELECT AS STRUCT 1 a, 2 b
SELECT (1, 2) < (1, 3)
SELECT STRUCT(1 AS a).b
-- Stars
SELECT * EXCEPT (price, Sold) FROM Albums
SELECT a.* EXCEPT (Price) REPLACE (Sold / 2 AS sold, 'x' AS Title), 1 FROM Albums a
SELECT * EXCEPT (Missing) FROM Albums
SELECT * EXCEPT (a) FROM (SELECT 1 a)
SELECT *
SELECT 1 WHERE TRUE
-- Groups
SELECT Id AS k, SUM(Sold) AS total FROM Albums GROUP BY k HAVING total > 5 ORDER BY total + 1
SELECT Title, COUNT(*), COUNT(Price) FROM Albums GROUP BY 1 ORDER BY 2 DESC, 1
SELECT Id + 1 FROM Albums GROUP BY Id + 1 HAVING MAX(Sold) > 1 ORDER BY SUM(Sold)
SELECT -Id AS Id FROM Singers ORDER BY Id
SELECT SUM(Sold), AVG(Sold), SUM(Price), AVG(Price), MIN(Title), COUNTIF(Sold > 5), LOGICAL_AND(Sold > 5), LOGICAL_OR(Sold > 5), BIT_XOR(Sold) FROM Albums
SELECT COUNT(*), SUM(Sold), ARRAY_AGG(Sold), STRING_AGG(Title), ANY_VALUE(Title), COUNTIF(TRUE) FROM Albums WHERE FALSE
SELECT COUNT(DISTINCT Sold), SUM(DISTINCT Sold), AVG(DISTINCT Sold) FROM Albums
SELECT ARRAY_AGG(Sold ORDER BY Id DESC, AlbumId) FROM Albums
SELECT STRING_AGG(Title, '|' LIMIT 1) FROM Albums WHERE AlbumId = 1
SELECT ARRAY_AGG(Sold), STRING_AGG(Title, '|') FROM Albums WHERE Title = 'One' AND Sold = 10
SELECT ARRAY_AGG(DISTINCT Sold IGNORE NULLS), STRING_AGG(DISTINCT Title) FROM Albums WHERE Id > 1
SELECT ARRAY_AGG(Sold RESPECT NULLS) FROM Albums WHERE Id = 9
SELECT ANY_VALUE(Title HAVING MAX Price), SUM(Sold HAVING MIN Id) FROM Albums
SELECT ARRAY_CONCAT_AGG(Tags) FROM Singers WHERE Id < 4
SELECT SUM(x) FROM UNNEST([9223372036854775807, 1]) x
SELECT Title, COUNT(*) FROM Albums
SELECT Id FROM Albums GROUP BY 2
SELECT Id FROM Albums WHERE COUNT(*) > 1
SELECT SUM(COUNT(*)) FROM Albums
SELECT Id FROM Albums HAVING Id > 1
SELECT DISTINCT Title FROM Albums ORDER BY Sold
SELECT Id FROM Albums GROUP BY ROLLUP (Id)
SELECT ROW_NUMBER() OVER (ORDER BY Id) FROM Singers
-- Set operations
SELECT Id AS a FROM Singers UNION DISTINCT SELECT Id AS b FROM Albums ORDER BY a DESC LIMIT 3
SELECT 1, NULL, '2020-01-01' UNION ALL SELECT 2.5, 'a', DATE '2021-01-01'
SELECT Id FROM Albums INTERSECT ALL SELECT 1 FROM Singers
SELECT Score FROM Singers INTERSECT DISTINCT SELECT Score FROM Singers
SELECT Id FROM Albums EXCEPT ALL SELECT Id FROM Singers
(SELECT Id FROM Albums EXCEPT DISTINCT SELECT 1) UNION ALL (SELECT Id FROM Singers ORDER BY Id LIMIT 1)
SELECT 1 UNION SELECT 2
SELECT 1 UNION ALL SELECT 2 UNION DISTINCT SELECT 3
SELECT 1 UNION ALL SELECT 'a'
SELECT 1 UNION ALL SELECT 1, 2
-- WITH, LIMIT and hints
WITH a AS (SELECT Id FROM Singers), B AS (SELECT id + 1 AS n FROM A) SELECT * FROM a JOIN b ON Id = n
WITH Singers AS (SELECT MAX(Id) m FROM Singers) SELECT * FROM Singers
SELECT * FROM (WITH a AS (SELECT 1 x) SELECT * FROM a)
WITH a AS (SELECT 1), A AS (SELECT 2) SELECT 1
WITH RECURSIVE a AS (SELECT 1 n UNION ALL SELECT n + 1 FROM a WHERE n < 3) SELECT * FROM a
SELECT Id FROM Singers ORDER BY Id LIMIT 2 OFFSET 1
SELECT Id FROM Singers LIMIT 0
SELECT Id FROM Singers LIMIT -1
SELECT Id FROM Singers LIMIT 1 + 1
SELECT Id FROM Singers ORDER BY Id OFFSET 1
SELECT Id FROM Singers@{FORCE_INDEX=ByName} WHERE Name = 'Ann'
@{USE_ADDITIONAL_PARALLELISM=TRUE} SELECT s.Id FROM Singers @{force_index=_BASE_TABLE} AS s JOIN@{JOIN_METHOD=HASH_JOIN} Albums USING (Id)
SELECT COUNT(*) FROM Singers s HASH JOIN Albums a ON s.Id = a.Id
SELECT Id FROM Singers@{FORCE_INDEX=Missing}
SELECT Id FROM Singers@{MISSING=1}
-- JSON
SELECT Id, Info.a.b, Info.C, Info.c, Info['a']['b'][1], s.Info[0], Info IS NULL FROM Singers s
SELECT Id FROM Singers WHERE Info = JSON 'null'
SELECT Info FROM Singers GROUP BY Info
-- Parameters
SELECT @i, @f, @s, @b, @y, @n -- with {"i INT64": "1", "f FLOAT64": "NaN", "s STRING": "é", "b BOOL": true, "y BYTES": "AP8=", "n NUMERIC": "1.50"}
SELECT @d, @t, @j, @f, @a, @z -- with {"d DATE": "2020-01-02", "t TIMESTAMP": "2020-01-02T03:04:05.000000001Z", "j JSON": "{\"b\": 1, \"a\": 2}", "f FLOAT32": 0.5, "a ARRAY<INT64>": ["1", null], "z STRING": null}
SELECT Id FROM Singers WHERE Id IN UNNEST(@Ids) AND Id != @limit ORDER BY Id LIMIT @LIMIT OFFSET @o -- with {"ids ARRAY<INT64>": ["1", "2", "3", "4"], "limit INT64": "2", "o INT64": "1", "unused BOOL": true}
SELECT @s.a, @s.* -- with {"s STRUCT<a INT64, b STRING>": ["1", "x"]}
SELECT * FROM UNNEST(@rows) -- with {"rows ARRAY<STRUCT<a INT64, b STRING>>": [["1", "x"], ["2", null]]}
SELECT Id FROM Singers WHERE Born = @d -- with {"d STRING": "1990-01-02"}
SELECT Id FROM Singers WHERE Id = @i AND Name = @s AND Born = @d AND Score = @f AND Active = @b -- with {"i": "1", "s": "Ann", "d": "1990-01-02", "f": 1.5, "b": true}
SELECT Id FROM Singers WHERE Id IN UNNEST(@a) ORDER BY Id LIMIT @n -- with {"a": ["1", "2"], "n": "1"}
SELECT @p -- with {"p": "1"}
SELECT @p -- with {"p": "x"}
SELECT @p -- with {"p": null}
SELECT @p -- with {"p INT64": "x"}
SELECT Id FROM Singers WHERE Id = @p -- with {"p STRING": "1"}
SELECT Id FROM Singers LIMIT @n -- with {"n INT64": "-1"}
SELECT @p
SELECT ?
