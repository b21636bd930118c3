-- A `char(n)` keeps its trailing spaces where it meets other lengths. Only its output and patterns see them.
CREATE TABLE codes (id int, short char(3), long char(6), free bpchar);
> CREATE TABLE
INSERT INTO codes VALUES (1, 'a', 'a', 'a '), (2, NULL, 'b', 'b   '), (3, NULL, NULL, NULL);
> INSERT 0 3
SELECT id, concat(coalesce(short, long, 'x '), '.') FROM codes;
> [id int4, concat text]
> 1|a  .
> 2|b     .
> 3|x .
SELECT coalesce(short, long, 'x'), id FROM codes;
> [coalesce bpchar, id int4]
> a  |1
> b     |2
> x|3
SELECT CASE WHEN id = 1 THEN short ELSE long END, greatest(short, 'B'), short::bpchar, free, id FROM codes;
> [long bpchar, greatest bpchar, short bpchar, free bpchar, id int4]
> NULL|B|NULL|NULL|3
> a  |a  |a  |a |1
> b     |B|NULL|b   |2
SELECT coalesce(short, 'x') || '.', length(coalesce(short, 'x')), octet_length(coalesce(short, 'x')), free::text, free::varchar, id FROM codes;
> [?column? text, length int4, octet_length int4, free text, free varchar, id int4]
> a.|1|3|a|a|1
> x.|1|1|NULL|NULL|3
> x.|1|1|b|b|2
SELECT coalesce(long, 'x'), count(*) FROM codes GROUP BY 1;
> [coalesce bpchar, count int8]
> a     |1
> b     |1
> x|1
SELECT *, 0 FROM (SELECT short FROM codes UNION ALL SELECT long FROM codes) q;
> [short bpchar, ?column? int4]
> NULL|0
> NULL|0
> NULL|0
> a     |0
> a  |0
> b     |0
SELECT count(*) FROM (SELECT short FROM codes UNION SELECT long FROM codes UNION SELECT free FROM codes) q;
> [count int8]
> 3
SELECT id FROM codes WHERE coalesce(short, long) = free AND free = 'b' AND free::text = 'b';
> [id int4]
> 2
SELECT id, coalesce(short, 'x') LIKE 'a', coalesce(short, 'x') LIKE 'a__', free ~ ' $' FROM codes;
> [id int4, ?column? bool, ?column? bool, ?column? bool]
> 1|f|t|t
> 2|f|f|t
> 3|f|f|NULL
SELECT ARRAY[short, long, free], ARRAY[short, long]::text[], ROW(free), to_json(free), jsonb_build_array(free, coalesce(short, 'x')) FROM codes;
> [array _bpchar, array _text, row record, to_json json, jsonb_build_array jsonb]
> {"a  ","a     ","a "}|{a,a}|("a ")|"a "|["a ", "a  "]
> {NULL,"b     ","b   "}|{NULL,b}|("b   ")|"b   "|["b   ", "x"]
> {NULL,NULL,NULL}|{NULL,NULL}|()|NULL|[null, "x"]
SELECT lag(short, 1, 'x') OVER (ORDER BY id), array_append(ARRAY[long], short), id FROM codes ORDER BY id;
> [lag bpchar, array_append _bpchar, id int4]
> x|{"a     ","a  "}|1
> a  |{"b     ",NULL}|2
> NULL|{NULL,NULL}|3
SELECT max(free), min(coalesce(short, long)), 0 FROM codes;
> [max bpchar, min bpchar, ?column? int4]
> b   |a  |0
SELECT a.id, b.id FROM codes a JOIN codes b ON a.free = b.long;
> [id int4, id int4]
> 1|1
> 2|2
SELECT *, 0 FROM (SELECT short AS code FROM codes) a FULL JOIN (SELECT long AS code FROM codes) b USING (code);
> [code bpchar, ?column? int4]
> NULL|0
> NULL|0
> NULL|0
> a  |0
> b     |0

-- An index has no trailing spaces, but its table does.
CREATE UNIQUE INDEX ON codes (free);
> CREATE INDEX
INSERT INTO codes (free) VALUES ('a');
> ERROR 23505
SET enable_seqscan = off;
> SET
SELECT free, 0 FROM codes WHERE free = 'b';
> [free bpchar, ?column? int4]
> b   |0
RESET enable_seqscan;
> RESET
UPDATE codes SET free = long, short = free;
> UPDATE 3
SELECT free, short, id FROM codes;
> [free bpchar, short bpchar, id int4]
> NULL|NULL|3
> a     |a  |1
> b     |b  |2
CREATE FUNCTION same(char) RETURNS char LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';
> CREATE FUNCTION
CREATE FUNCTION as_text(char) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';
> CREATE FUNCTION
SELECT same(long), as_text(long), id FROM codes;
> [same bpchar, as_text text, id int4]
> NULL|NULL|3
> a     |a|1
> b     |b|2
ALTER TABLE codes ALTER free TYPE text;
> ALTER TABLE
SELECT free, id FROM codes;
> [free text, id int4]
> NULL|3
> a|1
> b|2

CREATE TABLE shorts (code char(3));
> CREATE TABLE
CREATE TABLE longs (code char(6));
> CREATE TABLE
INSERT INTO shorts VALUES ('a');
> INSERT 0 1
INSERT INTO longs VALUES ('a'), ('b');
> INSERT 0 2
CREATE VIEW both_codes AS SELECT code, 0 AS n FROM shorts FULL JOIN longs USING (code) WHERE code <> 'c ';
> CREATE VIEW
SELECT * FROM both_codes;
> [code bpchar, n int4]
> a  |0
> b     |0
SELECT code, 0 FROM shorts JOIN longs USING (code) WHERE code = 'a';
> [code bpchar, ?column? int4]
> a  |0
CREATE DOMAIN three AS char(3);
> CREATE DOMAIN
CREATE FUNCTION text_of(three) RETURNS text LANGUAGE sql AS 'SELECT $1::text';
> CREATE FUNCTION
SELECT concat(text_of('a'::three), '.'), ('{a,b}'::char(10)::bpchar[])[1];
> [concat text, bpchar bpchar]
> a.|a
