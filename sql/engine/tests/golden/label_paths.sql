-- The extension ltree.

CREATE EXTENSION ltree;
> CREATE EXTENSION
CREATE TABLE tree (path ltree PRIMARY KEY);
> CREATE TABLE
CREATE INDEX ON tree USING gist (path);
> CREATE INDEX
INSERT INTO tree VALUES (''), ('a'), ('a.b'), ('a.b.c'), ('a_b'), ('ab.Big_Star'), ('a.c.b.d'), ('0');
> INSERT 0 8
SELECT path::text, nlevel(path), path <@ 'a.b', path @> 'a.b' FROM tree ORDER BY path;
> [path text, nlevel int4, ?column? bool, ?column? bool]
> |0|f|t
> 0|1|f|f
> a|1|f|t
> a.b|2|t|t
> a.b.c|3|t|f
> a.c.b.d|4|f|f
> a_b|1|f|f
> ab.Big_Star|2|f|f
SELECT pattern::lquery::text, string_agg(path::text, ' ' ORDER BY path) FROM tree, unnest(ARRAY['*', 'a.*', '*.b.*', '*{2}', '*{1,2}.b', 'a.*{,1}', 'a*.*{1,}', '!a.*', 'a.!b|d.*', '*.star@%', '*.bi*@', 'a.b|c{2,}.*', 'a{,}', 'a.*{0,}']) pattern WHERE path ~ pattern::lquery GROUP BY pattern;
> [pattern text, string_agg text]
> !a.*|0 a_b ab.Big_Star
> *| 0 a a.b a.b.c a.c.b.d a_b ab.Big_Star
> *.b.*|a.b a.b.c a.c.b.d
> *.bi@*|ab.Big_Star
> *.star%@|ab.Big_Star
> *{1,2}.b|a.b
> *{2}|a.b ab.Big_Star
> a*.*{1,}|a.b a.b.c a.c.b.d ab.Big_Star
> a.!b|d.*|a.c.b.d
> a.*|a a.b a.b.c a.c.b.d
> a.*{,1}|a a.b
> a.*|a a.b a.b.c a.c.b.d
> a.b|c{2,}.*|a.b.c a.c.b.d
> a{,}| a
SELECT ('a.b'::ltree || 'c.d'::ltree)::text, ('a'::ltree || 'b'::text)::text, ('b'::text || ''::ltree)::text, 'a' || 'b';
> [text text, text text, text text, ?column? text]
> a.b.c.d|a.b|b|ab
SELECT subltree('a.b.c.d', 1, 3)::text, subpath('a.b.c.d', -2)::text, subpath('a.b.c.d', 1, -1)::text, subpath('a.b.c.d', 3, 9)::text, subpath('a.b', 1, 0)::text;
> [subltree text, subpath text, subpath text, subpath text, subpath text]
> b.c|c.d|b.c|d|
SELECT subpath('a.b', 2);
> ERROR 22023
SELECT subltree('', 0, 1);
> ERROR 22023
SELECT ltree2text(text2ltree('x.y'));
> [ltree2text text]
> x.y
SELECT 'a..b'::ltree;
> ERROR 42601
SELECT 'a.'::ltree;
> ERROR 42601
SELECT 'a b'::ltree;
> ERROR 42601
SELECT repeat('a', 256)::ltree;
> ERROR 42622
SELECT ''::lquery;
> ERROR 42601
SELECT 'a.*{2,1}'::lquery;
> ERROR 42601
SELECT 'a|'::lquery;
> ERROR 42601
CREATE VIEW below AS SELECT count(*) FROM tree WHERE path <@ 'a' AND path ~ '*.b'::lquery;
> CREATE VIEW
SELECT * FROM below;
> [count int8]
> 1
