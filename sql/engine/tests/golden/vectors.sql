-- The extension vector. Recording this script needs pgvector.

SELECT '[1]'::vector;
> ERROR 42704
CREATE EXTENSION vector;
> CREATE EXTENSION
CREATE TABLE items (id int PRIMARY KEY, v vector(3), free vector);
> CREATE TABLE
INSERT INTO items VALUES (1, '[1,2,3]', ' [ 1.5e3 , -0.25 ] '), (2, '[-1,0,0.1]', '[7]'), (3, ARRAY[4,5,6], NULL), (4, NULL, '{1}'::real[]);
> INSERT 0 4
INSERT INTO items VALUES (5, '[1,2]');
> ERROR 22000
SELECT id, v::text, free::text, v::real[], vector_dims(free), vector_norm(v) FROM items;
> [id int4, v text, free text, v _float4, vector_dims int4, vector_norm float8]
> 1|[1,2,3]|[1500,-0.25]|{1,2,3}|2|3.7416573867739413
> 2|[-1,0,0.1]|[7]|{-1,0,0.1}|1|1.004987562260361
> 3|[4,5,6]|NULL|{4,5,6}|NULL|8.774964387392123
> 4|NULL|[1]|NULL|1|NULL
SELECT id FROM items ORDER BY v;
> [id int4]
> 2
> 1
> 3
> 4
SELECT id, v <-> '[3,1,2]', v <#> '[3,1,2]', round((v <=> '[3,1,2]')::numeric, 6), v <+> '[3,1,2]' FROM items ORDER BY v <-> '[3,1,2]' LIMIT 2;
> [id int4, ?column? float8, ?column? float8, round numeric, ?column? float8]
> 1|2.449489742783178|-11|0.214286|4
> 2|4.539823852348411|2.799999952316284|1.744618|6.900000095367432
SELECT l2_distance('[0,0]'::vector, '[3,4]'), inner_product('[1,2]'::vector, '[3,4]'), cosine_distance('[0,0]'::vector, '[1,1]'), l1_distance('[0,0]'::vector, '[3,4]');
> [l2_distance float8, inner_product float8, cosine_distance float8, l1_distance float8]
> 5|11|NaN|7
SELECT '[1,2,3,4,5,6,7,8,9,10]'::vector <#> '[1,1,1,1,1,1,1,1,1,1]';
> [?column? float8]
> -55
SELECT (v + v)::text, (v - '[1,1,1]')::text, (v * v)::text, l2_normalize(v)::text FROM items WHERE id = 1;
> [text text, text text, text text, l2_normalize text]
> [2,4,6]|[0,1,2]|[1,4,9]|[0.26726124,0.5345225,0.80178374]
SELECT avg(v)::text, sum(v)::text, count(DISTINCT v) FROM items WHERE id <> 2;
> [avg text, sum text, count int8]
> [2.5,3.5,4.5]|[5,7,9]|2
SELECT avg(free) FROM items;
> ERROR 22000
SELECT v <-> free FROM items;
> ERROR 22000
SELECT '[3e38]'::vector + '[3e38]';
> ERROR 22003
SELECT '[]'::vector;
> ERROR 22000
SELECT '[1,]'::vector;
> ERROR 22P02
SELECT '1,2'::vector;
> ERROR 22P02
SELECT '[NaN]'::vector;
> ERROR 22000
SELECT '[1e39]'::vector;
> ERROR 22003
SELECT ARRAY[1,NULL]::vector;
> ERROR 22004
SELECT ARRAY[[1],[2]]::vector;
> ERROR 22000
SELECT array_fill(1, ARRAY[16001])::vector;
> ERROR 54000
SELECT '[1]'::vector(0);
> ERROR 22023
CREATE INDEX near ON items USING hnsw (v vector_cosine_ops) WITH (m = 16, ef_construction = 64);
> CREATE INDEX
CREATE INDEX lists ON items USING ivfflat (v) WITH (lists = 1);
> CREATE INDEX
CREATE INDEX ON items USING hnsw (v);
> ERROR 42704
SET hnsw.ef_search = 100;
> SET
SELECT id FROM items WHERE v IS NOT NULL ORDER BY v <=> '[1,1,1]' LIMIT 2;
> [id int4]
> 3
> 1
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'items'::regclass AND attnum > 1;
> [format_type text]
> vector
> vector(3)
DROP EXTENSION vector;
> ERROR 2BP01
