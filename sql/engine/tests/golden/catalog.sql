-- The system relations, and the functions that read the catalog.
CREATE SCHEMA shop;
> CREATE SCHEMA
CREATE TABLE parent (id serial PRIMARY KEY, code varchar(10) NOT NULL DEFAULT 'x', gone int, price numeric(5,
  2), "Order" int CHECK ("Order" > 0), UNIQUE (code, price));
> CREATE TABLE
ALTER TABLE parent DROP COLUMN gone;
> ALTER TABLE
CREATE TABLE shop.child (id bigint GENERATED ALWAYS AS IDENTITY (START WITH 5), parent int REFERENCES parent
  ON DELETE CASCADE, price numeric, code text, at timestamptz(3) DEFAULT now(), tags text[], letter char(2),
  ratio real, FOREIGN KEY (price, code) REFERENCES parent (price, code) ON UPDATE SET NULL);
> CREATE TABLE
CREATE INDEX child_order ON shop.child (parent DESC, code NULLS FIRST, tags DESC NULLS LAST);
> CREATE INDEX
CREATE SEQUENCE tickets AS smallint INCREMENT 2 MAXVALUE 99 CYCLE;
> CREATE SEQUENCE
COMMENT ON TABLE parent IS 'the parent';
> COMMENT
COMMENT ON COLUMN parent.price IS 'in euros';
> COMMENT
COMMENT ON INDEX shop.child_order IS 'an index';
> COMMENT
COMMENT ON CONSTRAINT child_parent_fkey ON shop.child IS 'a key';
> COMMENT

-- Names and OIDs.
SELECT 'parent'::regclass, 'SHOP . "child"'::regclass, 'pg_class'::regclass::oid,
  'information_schema.tables'::regclass;
> [regclass regclass, regclass regclass, oid oid, regclass regclass]
> parent|shop.child|1259|information_schema.tables
SELECT 'child'::regclass;
> ERROR 42P01
SELECT 'nowhere.child'::regclass;
> ERROR 3F000
SELECT 'a b'::regclass;
> ERROR 42602
SELECT to_regclass('child'), to_regclass('nowhere.child'), to_regclass('shop.child_order'),
  to_regnamespace('shop');
> [to_regclass regclass, to_regclass regclass, to_regclass regclass, to_regnamespace regnamespace]
> NULL|NULL|shop.child_order|shop
SELECT to_regtype('int'), to_regtype('varchar(3)[]'), to_regtype('hstore'), 'timestamptz'::regtype::oid;
> [to_regtype regtype, to_regtype regtype, to_regtype regtype, oid oid]
> integer|character varying[]|NULL|1184
SELECT format_type(1042, -1), format_type(1042, NULL), format_type(1043, 14), format_type(0, 0),
  format_type(9, 0), format_type(NULL, 1);
> [format_type text, format_type text, format_type text, format_type text, format_type text, format_type text]
> bpchar|character|character varying(10)|-|???|NULL
SELECT pg_table_is_visible('parent'::regclass), pg_table_is_visible('shop.child'::regclass),
  pg_table_is_visible(1), pg_type_is_visible(23);
> [pg_table_is_visible bool, pg_table_is_visible bool, pg_table_is_visible bool, pg_type_is_visible bool]
> t|f|NULL|t
SELECT pg_get_serial_sequence('parent', 'id'), pg_get_serial_sequence('shop.child', 'id'),
  pg_get_serial_sequence('parent', 'code');
> [pg_get_serial_sequence text, pg_get_serial_sequence text, pg_get_serial_sequence text]
> public.parent_id_seq|shop.child_id_seq|NULL
SELECT pg_get_serial_sequence('parent', 'gone');
> ERROR 42703
BEGIN;
> BEGIN
CREATE TABLE shop.parent (a int);
> CREATE TABLE
SET LOCAL search_path = shop, public;
> SET
SELECT 'public.parent'::regclass::text, 'shop.parent'::regclass::text, 'public.tickets'::regclass::text;
> [text text, text text, text text]
> public.parent|parent|tickets
ROLLBACK;
> ROLLBACK
SELECT to_regclass('shop.parent');
> [to_regclass regclass]
> NULL

-- pg_catalog.
SELECT nspname, relname, relkind, relhasindex, relchecks, relhastriggers, relreplident, amname
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN pg_am a ON a.oid = relam WHERE nspname
  IN ('public', 'shop') ORDER BY 1, 2;
> [nspname name, relname name, relkind char, relhasindex bool, relchecks int2, relhastriggers bool, relreplident char, amname name]
> public|parent|r|t|1|t|d|heap
> public|parent_code_price_key|i|f|0|f|n|btree
> public|parent_id_seq|S|f|0|f|n|NULL
> public|parent_pkey|i|f|0|f|n|btree
> public|tickets|S|f|0|f|n|NULL
> shop|child|r|t|0|t|d|heap
> shop|child_id_seq|S|f|0|f|n|NULL
> shop|child_order|i|f|0|f|n|btree
SELECT attnum, attname, format_type(atttypid, atttypmod), attlen, attndims, attnotnull, atthasdef,
  attidentity, attisdropped, attcollation, attstorage, col_description(attrelid, attnum)
  FROM pg_attribute WHERE attrelid IN ('parent'::regclass, 'shop.child'::regclass) AND attnum > 0
  ORDER BY attrelid, attnum;
> [attnum int2, attname name, format_type text, attlen int2, attndims int4, attnotnull bool, atthasdef bool, attidentity char, attisdropped bool, attcollation oid, attstorage char, col_description text]
> 1|id|integer|4|0|t|t||f|0|p|NULL
> 2|code|character varying(10)|-1|0|t|t||f|100|x|NULL
> 3|........pg.dropped.3........|-|4|0|f|f||t|0|p|NULL
> 4|price|numeric(5,2)|-1|0|f|f||f|0|m|in euros
> 5|Order|integer|4|0|f|f||f|0|p|NULL
> 1|id|bigint|8|0|t|f|a|f|0|p|NULL
> 2|parent|integer|4|0|f|f||f|0|p|NULL
> 3|price|numeric|-1|0|f|f||f|0|m|NULL
> 4|code|text|-1|0|f|f||f|100|x|NULL
> 5|at|timestamp(3) with time zone|8|0|f|t||f|0|p|NULL
> 6|tags|text[]|-1|1|f|f||f|100|x|NULL
> 7|letter|character(2)|-1|0|f|f||f|100|x|NULL
> 8|ratio|real|4|0|f|f||f|0|p|NULL
SELECT adrelid::regclass, adnum, pg_get_expr(adbin, adrelid) FROM pg_attrdef ORDER BY adrelid, adnum;
> [adrelid regclass, adnum int2, pg_get_expr text]
> parent|1|nextval('parent_id_seq'::regclass)
> parent|2|'x'::character varying
> shop.child|5|now()
SELECT indexrelid::regclass, indisunique, indisprimary, indkey, indoption, indclass, indcollation,
  pg_get_indexdef(indexrelid), pg_get_indexdef(indexrelid, 0, true), pg_get_indexdef(indexrelid, 2, true)
  FROM pg_index WHERE indrelid >= 16384 AND indrelid::regclass::text !~ '^pg_' ORDER BY
  indexrelid::regclass::text;
> [indexrelid regclass, indisunique bool, indisprimary bool, indkey int2vector, indoption int2vector, indclass oidvector, indcollation oidvector, pg_get_indexdef text, pg_get_indexdef text, pg_get_indexdef text]
> parent_code_price_key|t|f|2 4|0 0|3126 3125|100 0|CREATE UNIQUE INDEX parent_code_price_key ON public.parent USING btree (code, price)|CREATE UNIQUE INDEX parent_code_price_key ON parent USING btree (code, price)|price
> parent_pkey|t|t|1|0|1978|0|CREATE UNIQUE INDEX parent_pkey ON public.parent USING btree (id)|CREATE UNIQUE INDEX parent_pkey ON parent USING btree (id)|
> shop.child_order|f|f|2 4 6|3 2 1|1978 3126 10000|0 100 100|CREATE INDEX child_order ON shop.child USING btree (parent DESC, code NULLS FIRST, tags DESC NULLS LAST)|CREATE INDEX child_order ON shop.child USING btree (parent DESC, code NULLS FIRST, tags DESC NULLS LAST)|code
SELECT conname, contype, conindid::regclass, confrelid::regclass, confupdtype, confdeltype, conkey, confkey,
  pg_get_constraintdef(oid), pg_get_constraintdef(oid, true), obj_description(oid, 'pg_constraint')
  FROM pg_constraint WHERE conrelid >= 16384 ORDER BY 1;
> [conname name, contype char, conindid regclass, confrelid regclass, confupdtype char, confdeltype char, conkey _int2, confkey _int2, pg_get_constraintdef text, pg_get_constraintdef text, obj_description text]
> child_parent_fkey|f|parent_pkey|parent|a|c|{2}|{1}|FOREIGN KEY (parent) REFERENCES parent(id) ON DELETE CASCADE|FOREIGN KEY (parent) REFERENCES parent(id) ON DELETE CASCADE|a key
> child_price_code_fkey|f|parent_code_price_key|parent|n|a|{3,4}|{4,2}|FOREIGN KEY (price, code) REFERENCES parent(price, code) ON UPDATE SET NULL|FOREIGN KEY (price, code) REFERENCES parent(price, code) ON UPDATE SET NULL|NULL
> parent_Order_check|c|-|-| | |{5}|NULL|CHECK (("Order" > 0))|CHECK ("Order" > 0)|NULL
> parent_code_price_key|u|parent_code_price_key|-| | |{2,4}|NULL|UNIQUE (code, price)|UNIQUE (code, price)|NULL
> parent_pkey|p|parent_pkey|-| | |{1}|NULL|PRIMARY KEY (id)|PRIMARY KEY (id)|NULL
SELECT seqrelid::regclass, seqtypid::regtype, seqstart, seqincrement, seqmin, seqmax, seqcycle
  FROM pg_sequence ORDER BY seqrelid;
> [seqrelid regclass, seqtypid regtype, seqstart int8, seqincrement int8, seqmin int8, seqmax int8, seqcycle bool]
> parent_id_seq|integer|1|1|1|2147483647|f
> shop.child_id_seq|bigint|5|1|1|9223372036854775807|f
> tickets|smallint|1|2|1|99|t
SELECT objid::regclass, refobjid::regclass, refobjsubid, deptype
  FROM pg_depend JOIN pg_sequence ON seqrelid = objid WHERE refclassid = 'pg_class'::regclass
  ORDER BY objid;
> [objid regclass, refobjid regclass, refobjsubid int4, deptype char]
> parent_id_seq|parent|1|a
> shop.child_id_seq|shop.child|1|i
SELECT classoid::regclass, objsubid, description FROM pg_description WHERE objoid >= 16384 ORDER BY 3;
> [classoid regclass, objsubid int4, description text]
> pg_constraint|0|a key
> pg_class|0|an index
> pg_class|4|in euros
> pg_class|0|the parent
SELECT obj_description('parent'::regclass, 'pg_class'), obj_description('parent'::regclass, 'pg_type'),
  obj_description(2200, 'pg_namespace');
> [obj_description text, obj_description text, obj_description text]
> the parent|NULL|standard public schema
SELECT schemaname, tablename, hasindexes, hastriggers
  FROM pg_tables WHERE schemaname IN ('public', 'shop') ORDER BY 1;
> [schemaname name, tablename name, hasindexes bool, hastriggers bool]
> public|parent|t|t
> shop|child|t|t
SELECT * FROM pg_indexes WHERE schemaname = 'shop';
> [schemaname name, tablename name, indexname name, tablespace name, indexdef text]
> shop|child|child_order|NULL|CREATE INDEX child_order ON shop.child USING btree (parent DESC, code NULLS FIRST, tags DESC NULLS LAST)
SELECT schemaname, sequencename, data_type, start_value, increment_by, cycle FROM pg_sequences ORDER BY 2;
> [schemaname name, sequencename name, data_type regtype, start_value int8, increment_by int8, cycle bool]
> shop|child_id_seq|bigint|5|1|f
> public|parent_id_seq|integer|1|1|f
> public|tickets|smallint|1|2|t
SELECT oid, typname, typlen, typbyval, typtype, typcategory, typelem, typarray, typinput, typsend, typalign,
  typstorage, typcollation
  FROM pg_type WHERE oid IN (16, 19, 21, 22, 25, 701, 1003, 1016, 1186, 1700, 2278, 2950, 3802)
  ORDER BY 1;
> [oid oid, typname name, typlen int2, typbyval bool, typtype char, typcategory char, typelem oid, typarray oid, typinput regproc, typsend regproc, typalign char, typstorage char, typcollation oid]
> 16|bool|1|t|b|B|0|1000|boolin|boolsend|c|p|0
> 19|name|64|f|b|S|18|1003|namein|namesend|c|p|950
> 21|int2|2|t|b|N|0|1005|int2in|int2send|s|p|0
> 22|int2vector|-1|f|b|A|21|1006|int2vectorin|int2vectorsend|i|p|0
> 25|text|-1|f|b|S|0|1009|textin|textsend|i|x|100
> 701|float8|8|t|b|N|0|1022|float8in|float8send|d|p|0
> 1003|_name|-1|f|b|A|19|0|array_in|array_send|i|x|950
> 1016|_int8|-1|f|b|A|20|0|array_in|array_send|d|x|0
> 1186|interval|16|f|b|T|0|1187|interval_in|interval_send|d|p|0
> 1700|numeric|-1|f|b|N|0|1231|numeric_in|numeric_send|i|m|0
> 2278|void|4|t|p|P|0|0|void_in|void_send|i|p|0
> 2950|uuid|16|f|b|U|0|2951|uuid_in|uuid_send|c|p|0
> 3802|jsonb|-1|f|b|U|0|3807|jsonb_in|jsonb_send|i|x|0
SELECT count(*) FROM pg_type WHERE typinput = 'pg_catalog.array_in'::regproc AND typelem = 23;
> [count int8]
> 1
SELECT pg_encoding_to_char(encoding), pg_get_userbyid(datdba) = current_user
  FROM pg_database WHERE datname = current_database();
> [pg_encoding_to_char name, ?column? bool]
> UTF8|t
SELECT count(*) FROM pg_inherits, pg_enum;
> [count int8]
> 0

-- information_schema.
SELECT table_schema, table_name, table_type, is_insertable_into
  FROM information_schema.tables WHERE table_schema IN ('public', 'shop') ORDER BY 1;
> [table_schema name, table_name name, table_type varchar, is_insertable_into varchar]
> public|parent|BASE TABLE|YES
> shop|child|BASE TABLE|YES
SELECT column_name, ordinal_position, column_default, is_nullable, data_type, udt_name,
  character_maximum_length, character_octet_length, numeric_precision, numeric_precision_radix, numeric_scale,
  datetime_precision, is_identity, identity_generation, identity_start
  FROM information_schema.columns WHERE table_schema IN ('public', 'shop') ORDER BY table_name, 2;
> [column_name name, ordinal_position int4, column_default varchar, is_nullable varchar, data_type varchar, udt_name name, character_maximum_length int4, character_octet_length int4, numeric_precision int4, numeric_precision_radix int4, numeric_scale int4, datetime_precision int4, is_identity varchar, identity_generation varchar, identity_start varchar]
> id|1|NULL|NO|bigint|int8|NULL|NULL|64|2|0|NULL|YES|ALWAYS|5
> parent|2|NULL|YES|integer|int4|NULL|NULL|32|2|0|NULL|NO|NULL|NULL
> price|3|NULL|YES|numeric|numeric|NULL|NULL|NULL|10|NULL|NULL|NO|NULL|NULL
> code|4|NULL|YES|text|text|NULL|1073741824|NULL|NULL|NULL|NULL|NO|NULL|NULL
> at|5|now()|YES|timestamp with time zone|timestamptz|NULL|NULL|NULL|NULL|NULL|3|NO|NULL|NULL
> tags|6|NULL|YES|ARRAY|_text|NULL|NULL|NULL|NULL|NULL|NULL|NO|NULL|NULL
> letter|7|NULL|YES|character|bpchar|2|8|NULL|NULL|NULL|NULL|NO|NULL|NULL
> ratio|8|NULL|YES|real|float4|NULL|NULL|24|2|NULL|NULL|NO|NULL|NULL
> id|1|nextval('parent_id_seq'::regclass)|NO|integer|int4|NULL|NULL|32|2|0|NULL|NO|NULL|NULL
> code|2|'x'::character varying|NO|character varying|varchar|10|40|NULL|NULL|NULL|NULL|NO|NULL|NULL
> price|4|NULL|YES|numeric|numeric|NULL|NULL|5|10|2|NULL|NO|NULL|NULL
> Order|5|NULL|YES|integer|int4|NULL|NULL|32|2|0|NULL|NO|NULL|NULL
SELECT constraint_schema, constraint_name, table_name, constraint_type, nulls_distinct
  FROM information_schema.table_constraints WHERE table_schema IN ('public', 'shop') AND constraint_name !~
  'not_null' ORDER BY 2;
> [constraint_schema name, constraint_name name, table_name name, constraint_type varchar, nulls_distinct varchar]
> shop|child_parent_fkey|child|FOREIGN KEY|NULL
> shop|child_price_code_fkey|child|FOREIGN KEY|NULL
> public|parent_Order_check|parent|CHECK|NULL
> public|parent_code_price_key|parent|UNIQUE|YES
> public|parent_pkey|parent|PRIMARY KEY|NULL
SELECT check_clause FROM information_schema.check_constraints WHERE constraint_schema = 'public' ORDER BY 1;
> [check_clause varchar]
> (("Order" > 0))
> code IS NOT NULL
> id IS NOT NULL
SELECT constraint_name, column_name, ordinal_position, position_in_unique_constraint
  FROM information_schema.key_column_usage WHERE table_schema IN ('public', 'shop') ORDER BY 1, 3;
> [constraint_name name, column_name name, ordinal_position int4, position_in_unique_constraint int4]
> child_parent_fkey|parent|1|1
> child_price_code_fkey|price|1|2
> child_price_code_fkey|code|2|1
> parent_code_price_key|code|1|NULL
> parent_code_price_key|price|2|NULL
> parent_pkey|id|1|NULL
SELECT constraint_name, table_name, column_name
  FROM information_schema.constraint_column_usage WHERE table_schema IN ('public', 'shop')
  ORDER BY 1, 3;
> [constraint_name name, table_name name, column_name name]
> child_parent_fkey|parent|id
> child_price_code_fkey|parent|code
> child_price_code_fkey|parent|price
> parent_Order_check|parent|Order
> parent_code_price_key|parent|code
> parent_code_price_key|parent|price
> parent_pkey|parent|id
SELECT constraint_name, unique_constraint_schema, unique_constraint_name, match_option, update_rule,
  delete_rule
  FROM information_schema.referential_constraints ORDER BY 1;
> [constraint_name name, unique_constraint_schema name, unique_constraint_name name, match_option varchar, update_rule varchar, delete_rule varchar]
> child_parent_fkey|public|parent_pkey|NONE|NO ACTION|CASCADE
> child_price_code_fkey|public|parent_code_price_key|NONE|SET NULL|NO ACTION
SELECT sequence_name, data_type, numeric_precision, maximum_value, increment, cycle_option
  FROM information_schema.sequences ORDER BY 1;
> [sequence_name name, data_type varchar, numeric_precision int4, maximum_value varchar, increment varchar, cycle_option varchar]
> parent_id_seq|integer|32|2147483647|1|NO
> tickets|smallint|16|99|2|YES
SELECT schema_name FROM information_schema.schemata WHERE schema_name !~ '^pg_t' ORDER BY 1;
> [schema_name name]
> information_schema
> pg_catalog
> public
> shop

-- The query by which psql finds the tables that refer to a table.
SELECT conname, conrelid::pg_catalog.regclass
  FROM pg_catalog.pg_constraint WHERE confrelid IN (SELECT pg_catalog.pg_partition_ancestors('parent') UNION
  ALL VALUES ('parent'::pg_catalog.regclass)) AND contype = 'f' ORDER BY 1;
> [conname name, conrelid regclass]
> child_parent_fkey|shop.child
> child_price_code_fkey|shop.child

-- The server and the session.
SELECT rolcanlogin, rolconnlimit, usename = session_user
  FROM pg_roles r JOIN pg_user ON usesysid = r.oid WHERE rolname = current_user;
> [rolcanlogin bool, rolconnlimit int4, ?column? bool]
> t|-1|t
SELECT proname FROM pg_proc p JOIN pg_type t ON p.oid = typreceive WHERE t.oid IN (23, 1007);
> [proname name]
> array_recv
> int4recv
SELECT oid, opcname, opcfamily, opcintype FROM pg_opclass WHERE oid IN (1978, 3126, 10000);
> [oid oid, opcname name, opcfamily oid, opcintype oid]
> 10000|array_ops|397|2277
> 1978|int4_ops|1976|23
> 3126|text_ops|1994|25
SELECT oid, collname, collprovider, collcollate, pg_collation_is_visible(oid)
  FROM pg_collation WHERE oid < 951;
> [oid oid, collname name, collprovider char, collcollate text, pg_collation_is_visible bool]
> 100|default|d|NULL|t
> 950|C|c|C|t
SELECT spcname FROM pg_tablespace t JOIN pg_database ON dattablespace = t.oid WHERE datname = 'postgres';
> [spcname name]
> pg_default
SELECT version() LIKE 'PostgreSQL 15.%', pg_is_in_recovery(), pg_backend_pid() > 0, pg_client_encoding();
> [?column? bool, pg_is_in_recovery bool, ?column? bool, pg_client_encoding name]
> t|f|t|UTF8

-- Django reads the columns of an index in this way.
SELECT k.* FROM pg_index i, unnest(i.indkey, i.indoption) WITH ORDINALITY k(key, option, place)
  WHERE indexrelid = 'shop.child_order'::regclass ORDER BY 3;
> [key int2, option int2, place int8]
> 2|3|1
> 4|2|2
> 6|1|3
SELECT * FROM unnest(ARRAY[1, 2], ARRAY['a'], NULL::int[]) u;
> [unnest int4, unnest text, unnest int4]
> 1|a|NULL
> 2|NULL|NULL

-- Keywords, lists of types, and privileges on schemas.
SELECT * FROM pg_get_keywords() WHERE word IN ('abort', 'bigint', 'left', 'order');
> [word text, catcode char, barelabel bool, catdesc text, baredesc text]
> abort|U|t|unreserved|can be bare label
> bigint|C|t|unreserved (cannot be function or type name)|can be bare label
> left|T|t|reserved (can be function or type name)|can be bare label
> order|R|f|reserved|requires AS
SELECT count(*), md5(string_agg(k::text, ' ' ORDER BY word COLLATE "C")) FROM pg_get_keywords() k;
> [count int8, md5 text]
> 460|74e077187f80c23413b8de7cf858f0d4
SELECT oidvectortypes('23 1043 1042 1009 1'), oidvectortypes('');
> [oidvectortypes text, oidvectortypes text]
> integer, character varying, character, text[], ???|
SELECT has_schema_privilege('pg_catalog', 'usage'), has_schema_privilege(current_user, 'information_schema', 'CREATE, USAGE');
> [has_schema_privilege bool, has_schema_privilege bool]
> t|t
SELECT has_schema_privilege(11::oid, 'usage'), has_schema_privilege(current_user, 11::oid, 'usage');
> [has_schema_privilege bool, has_schema_privilege bool]
> t|t
SELECT has_schema_privilege('missing', 'usage');
> ERROR 3F000
SELECT has_schema_privilege('pg_catalog', 'select');
> ERROR 22023

-- Rails and Liquibase send these queries.
SELECT typname FROM pg_type WHERE typinput = 'array_in(cstring,oid,integer)'::regprocedure AND typelem = 23;
> [typname name]
> _int4
SELECT 'lower(text)'::regprocedure, 'int4out(int4)'::regprocedure, 'numeric_in'::regproc::regprocedure;
> [regprocedure regprocedure, regprocedure regprocedure, regprocedure regprocedure]
> lower(text)|int4out(integer)|numeric_in(cstring,oid,integer)
SELECT 'array_in(cstring)'::regprocedure;
> ERROR 42883
SELECT EXISTS (SELECT FROM pg_proc JOIN pg_cast ON ARRAY[casttarget]::oidvector = proargtypes WHERE proname = 'lower' AND castsource = 'varchar'::regtype);
> [exists bool]
> t
SELECT EXISTS (SELECT FROM pg_proc WHERE proname = 'lower' AND proargtypes = ARRAY['integer'::regtype]::oidvector);
> [exists bool]
> f
CREATE SEQUENCE last_values START 5;
> CREATE SEQUENCE
SELECT pg_sequence_last_value('last_values');
> [pg_sequence_last_value int8]
> NULL
SELECT nextval('last_values'), nextval('last_values');
> [nextval int8, nextval int8]
> 5|6
SELECT pg_sequence_last_value('last_values'), last_value FROM pg_sequences WHERE sequencename = 'last_values';
> [pg_sequence_last_value int8, last_value int8]
> 6|6
SELECT pg_relation_size(0), has_database_privilege(current_database(), 'CONNECT, TEMP');
> [pg_relation_size int8, has_database_privilege bool]
> NULL|t
SELECT pg_database_size('nothing');
> ERROR 3D000
SELECT 'trigger'::regtype, 'pg_catalog.trigger'::regtype::oid;
> [regtype regtype, oid oid]
> trigger|2279
SELECT DISTINCT lanname, lanispl FROM pg_proc p JOIN pg_language l ON l.oid = prolang WHERE proname = 'int4in';
> [lanname name, lanispl bool]
> internal|f
