SELECT '[1,5]'::int4range, '(1,2)'::int8range, numrange(1.5, NULL, '(]'), '[2020-01-01,2020-01-31]'::daterange, '["2020-01-01 10:00",)'::tsrange;
> [int4range int4range, int8range int8range, numrange numrange, daterange daterange, tsrange tsrange]
> [1,6)|empty|(1.5,)|[2020-01-01,2020-02-01)|["2020-01-01 10:00:00",)
SELECT int4range(5, 1);
> ERROR 22000
SELECT '[1,5'::int4range;
> ERROR 22P02
SELECT lower(r), upper(r), lower_inc(r), upper_inf(r), isempty(r) FROM (VALUES (numrange(1, 2)), ('empty'), ('(,)')) v (r) ORDER BY r;
> [lower numeric, upper numeric, lower_inc bool, upper_inf bool, isempty bool]
> NULL|NULL|f|f|t
> NULL|NULL|f|t|f
> 1|2|t|f|f
SELECT r @> 3, r @> '[2,4)'::int4range, r && '[5,9)', r -|- '[5,9)', r << '[7,9)', r &< '[1,3)', r + '[4,8)', r * '[4,8)', r - '[4,8)' FROM (VALUES (int4range(1, 5))) v (r);
> [?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? int4range, ?column? int4range, ?column? int4range]
> t|t|f|t|t|f|[1,8)|[4,5)|[1,4)
SELECT int4range(1, 2) + int4range(5, 6);
> ERROR 22000
SELECT range_merge(int4range(1, 2), int4range(5, 6)), ARRAY[int4range(1, 2)];
> [range_merge int4range, array _int4range]
> [1,6)|{"[1,2)"}
CREATE EXTENSION btree_gist;
> CREATE EXTENSION
CREATE TABLE stays (id serial PRIMARY KEY, days int4range, room int, is_cancelled bool DEFAULT false, EXCLUDE USING gist (days WITH &&, room WITH =) WHERE (NOT is_cancelled));
> CREATE TABLE
INSERT INTO stays (days, room) VALUES ('[1,5)', 1), ('[5,9)', 1), ('[1,9)', 2), (NULL, 1), ('empty', 1), ('empty', 1), ('[20,30)', 1);
> INSERT 0 7
INSERT INTO stays (days, room) VALUES ('[4,6)', 1);
> ERROR 23P01
INSERT INTO stays (days, room) VALUES ('[0,100)', 1);
> ERROR 23P01
INSERT INTO stays (days, room) VALUES ('[21,22)', 1);
> ERROR 23P01
INSERT INTO stays (days, room) VALUES ('[5,9)', 1);
> ERROR 23P01
INSERT INTO stays (days, room) VALUES ('[10,19)', 1), ('[11,12)', 1), ('[14,16)', 1);
> ERROR 23P01
INSERT INTO stays (days, room, is_cancelled) VALUES ('[4,6)', 1, true);
> INSERT 0 1
UPDATE stays SET is_cancelled = false;
> ERROR 23P01
UPDATE stays SET days = '[1,4)' WHERE id = 1;
> UPDATE 1
UPDATE stays SET room = 1 WHERE room = 2;
> ERROR 23P01
INSERT INTO stays (days, room) VALUES ('[2,3)', 1), ('[40,50)', 1), ('[45,46)', 1) ON CONFLICT DO NOTHING RETURNING days;
> [days int4range]
> [40,50)
INSERT INTO stays (days, room) VALUES ('[2,3)', 1) ON CONFLICT ON CONSTRAINT stays_days_room_excl DO UPDATE SET room = 3;
> ERROR 42809
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'x';
> [conname name, pg_get_constraintdef text]
> stays_days_room_excl|EXCLUDE USING gist (days WITH &&, room WITH =) WHERE ((NOT is_cancelled))
SELECT days FROM stays WHERE room = 1 AND days > '[5,9)' AND NOT is_cancelled ORDER BY 1;
> [days int4range]
> [20,30)
> [40,50)
ALTER TABLE stays ADD EXCLUDE USING gist (days WITH &&);
> ERROR 23P01
CREATE TABLE spans (first int, last int, EXCLUDE USING gist (int4range(first, last) WITH &&) DEFERRABLE INITIALLY DEFERRED);
> CREATE TABLE
BEGIN;
> BEGIN
INSERT INTO spans VALUES (1, 5), (2, 6);
> INSERT 0 2
DELETE FROM spans WHERE first = 1;
> DELETE 1
COMMIT;
> COMMIT
BEGIN;
> BEGIN
INSERT INTO spans VALUES (1, 5);
> INSERT 0 1
COMMIT;
> ERROR 23P01
INSERT INTO spans VALUES (6, 9);
> INSERT 0 1
ALTER TABLE spans ALTER last TYPE int USING last + 1;
> ERROR 23P01
CREATE TABLE cages (cage int, animal text, EXCLUDE USING gist (cage WITH =, animal WITH <>));
> CREATE TABLE
INSERT INTO cages VALUES (1, 'lion'), (1, 'lion'), (2, 'zebra');
> INSERT 0 3
INSERT INTO cages VALUES (1, 'zebra');
> ERROR 23P01
