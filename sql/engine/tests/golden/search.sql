SELECT to_tsvector('english', 'The quick foxes jumped over ann@example.com and well-known dogs, 3.5 times');
> [to_tsvector tsvector]
> '3.5':12 'ann@example.com':6 'dog':11 'fox':3 'jump':4 'known':10 'quick':2 'time':13 'well':9 'well-known':8
SELECT to_tsquery('english', 'jumping & !(cats | the) & qui:*'), plainto_tsquery('english', 'the fat rats'), phraseto_tsquery('english', 'cats ate the rats'), websearch_to_tsquery('english', '"fat rat" or cat -dog');
> [to_tsquery tsquery, plainto_tsquery tsquery, phraseto_tsquery tsquery, websearch_to_tsquery tsquery]
> 'jump' & !'cat' & 'qui':*|'fat' & 'rat'|'cat' <-> 'ate' <2> 'rat'|'fat' <-> 'rat' | 'cat' & !'dog'
SELECT to_tsquery('english', 'a b');
> ERROR 42601
SELECT 'b:2A a:1,3'::tsvector || 'c:1', setweight('a:1', 'B'), strip('a:1'), length('a b'::tsvector), numnode('a & b'), tsvector_to_array('b a');
> [?column? tsvector, setweight tsvector, strip tsvector, length int4, numnode int4, tsvector_to_array _text]
> 'a':1,3 'b':2A 'c':4|'a':1B|'a'|2|3|{a,b}
CREATE TABLE articles (id int PRIMARY KEY, title text, body text, words tsvector GENERATED ALWAYS AS (setweight(to_tsvector('english', title), 'A') || to_tsvector('english', body)) STORED);
> CREATE TABLE
CREATE INDEX ON articles USING gin (words);
> CREATE INDEX
INSERT INTO articles VALUES (1, 'Running', 'Dogs run in parks every day'), (2, 'Parks', 'A park has trees, and people are running there'), (3, 'Cats', 'They sleep');
> INSERT 0 3
SELECT id, round(ts_rank(words, q)::numeric, 4), round(ts_rank_cd(words, q)::numeric, 4), ts_headline('english', body, q) FROM articles, to_tsquery('english', 'run & park') q WHERE words @@ q ORDER BY id;
> [id int4, round numeric, round numeric, ts_headline text]
> 1|0.3700|0.0500|Dogs <b>run</b> in <b>parks</b> every day
> 2|0.2718|0.0167|A <b>park</b> has trees, and people are <b>running</b> there
SELECT id FROM articles WHERE words @@ 'dog <-> run' OR words @@ 'cat:A' ORDER BY id;
> [id int4]
> 1
> 3
CREATE EXTENSION pg_trgm;
> CREATE EXTENSION
CREATE INDEX ON articles USING gin (title gin_trgm_ops);
> CREATE INDEX
SELECT show_trgm('Cat'), similarity('word', 'two words'), word_similarity('word', 'two words');
> [show_trgm _text, similarity float4, word_similarity float4]
> {"  c"," ca","at ",cat}|0.36363637|0.8
SELECT title FROM articles WHERE title % 'runing' ORDER BY title <-> 'runing';
> [title text]
> Running
CREATE INDEX ON articles USING gin (id);
> ERROR 42704
CREATE UNIQUE INDEX ON articles USING hash (id);
> ERROR 0A000
CREATE INDEX ON articles USING hash (id);
> CREATE INDEX
SELECT indexdef FROM pg_indexes WHERE tablename = 'articles' ORDER BY indexname;
> [indexdef text]
> CREATE INDEX articles_id_idx ON public.articles USING hash (id)
> CREATE UNIQUE INDEX articles_pkey ON public.articles USING btree (id)
> CREATE INDEX articles_title_idx ON public.articles USING gin (title gin_trgm_ops)
> CREATE INDEX articles_words_idx ON public.articles USING gin (words)
CREATE EXTENSION citext;
> CREATE EXTENSION
CREATE TABLE people (email citext PRIMARY KEY);
> CREATE TABLE
INSERT INTO people VALUES ('Ann@Example.com'), ('bob@example.com');
> INSERT 0 2
INSERT INTO people VALUES ('ANN@example.com');
> ERROR 23505
SELECT email::text, email LIKE 'ann%', email::text = 'ann@example.com' FROM people WHERE email IN ('ann@EXAMPLE.com', 'BOB@example.com') ORDER BY email;
> [email text, ?column? bool, ?column? bool]
> Ann@Example.com|t|f
> bob@example.com|f|f
SELECT count(DISTINCT word::citext) FROM unnest('{a,A,b}'::text[]) word;
> [count int8]
> 2
CREATE EXTENSION pgcrypto;
> CREATE EXTENSION
SELECT encode(digest('a', 'sha1'), 'hex'), encode(hmac('a', 'key', 'sha256'), 'hex'), length(gen_random_bytes(5));
> [encode text, encode text, length int4]
> 86f7e437faa5a7fce15d1ddcb9eaeaea377667b8|780c3db4ce3de5b9e55816fba98f590631d96c075271b26976238d5f4444219b|5
SELECT crypt('secret', '$2a$04$abcdefghijklmnopqrstuu'), crypt('secret', '$1$salt'), crypt('x', hash) = hash FROM crypt('x', gen_salt('bf', 4)) hash;
> [crypt text, crypt text, ?column? bool]
> $2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW|$1$salt$ez2vlPGdaLYkJam5pWs/Y1|t
SELECT encrypt('text', 'key', 'aes'), decrypt(encrypt('text', 'key', 'aes'), 'key', 'aes'), pgp_sym_decrypt(dearmor(armor(pgp_sym_encrypt('text', 'key'))), 'key');
> [encrypt bytea, decrypt bytea, pgp_sym_decrypt text]
> \x15e36637363712fc2e699b9c95b75393|\x74657874|text
SELECT pgp_sym_decrypt(pgp_sym_encrypt('text', 'key'), 'wrong');
> ERROR 39000
