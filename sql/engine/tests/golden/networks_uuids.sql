CREATE TABLE h (ip inet PRIMARY KEY, more inet[]);
> CREATE TABLE
INSERT INTO h VALUES ('10.1.2.3'), ('10.1.2.3/8'), ('10.1/16'), ('10.0.0.0/8'), ('9.255.255.255'), ('0.0.0.0/0'), ('10.1.2.3/15');
> INSERT 0 7
INSERT INTO h VALUES ('::'), ('::1'), ('2001:DB8:0:0:1:0:0:1/64'), ('::ffff:1.2.3.4'), ('::1.2.3.4'), ('1:0:2:3:4:5:6:7');
> INSERT 0 6
INSERT INTO h VALUES ('10.1.2.3/32');
> ERROR 23505
SELECT ip, ip::text, host(ip), abbrev(ip), masklen(ip), family(ip) FROM h ORDER BY 1;
> [ip inet, ip text, host text, abbrev text, masklen int4, family int4]
> 0.0.0.0/0|0.0.0.0/0|0.0.0.0|0.0.0.0/0|0|4
> 9.255.255.255|9.255.255.255/32|9.255.255.255|9.255.255.255|32|4
> 10.0.0.0/8|10.0.0.0/8|10.0.0.0|10.0.0.0/8|8|4
> 10.1.2.3/8|10.1.2.3/8|10.1.2.3|10.1.2.3/8|8|4
> 10.1.2.3/15|10.1.2.3/15|10.1.2.3|10.1.2.3/15|15|4
> 10.1.0.0/16|10.1.0.0/16|10.1.0.0|10.1.0.0/16|16|4
> 10.1.2.3|10.1.2.3/32|10.1.2.3|10.1.2.3|32|4
> ::|::/128|::|::|128|6
> ::1|::1/128|::1|::1|128|6
> ::1.2.3.4|::1.2.3.4/128|::1.2.3.4|::1.2.3.4|128|6
> ::ffff:1.2.3.4|::ffff:1.2.3.4/128|::ffff:1.2.3.4|::ffff:1.2.3.4|128|6
> 1:0:2:3:4:5:6:7|1:0:2:3:4:5:6:7/128|1:0:2:3:4:5:6:7|1:0:2:3:4:5:6:7|128|6
> 2001:db8::1:0:0:1/64|2001:db8::1:0:0:1/64|2001:db8::1:0:0:1|2001:db8::1:0:0:1/64|64|6
SELECT ip, ip << '10.0.0.0/8', ip <<= '10.0.0.0/8', ip >> '10.1.2.3', ip >>= '10.1.2.3', ip && '10.1.0.0/16' FROM h;
> [ip inet, ?column? bool, ?column? bool, ?column? bool, ?column? bool, ?column? bool]
> 0.0.0.0/0|f|f|t|t|t
> 10.0.0.0/8|f|t|t|t|t
> 10.1.0.0/16|t|t|t|t|t
> 10.1.2.3/15|t|t|t|t|t
> 10.1.2.3/8|f|t|t|t|t
> 10.1.2.3|t|t|f|t|t
> 1:0:2:3:4:5:6:7|f|f|f|f|f
> 2001:db8::1:0:0:1/64|f|f|f|f|f
> 9.255.255.255|f|f|f|f|f
> ::1.2.3.4|f|f|f|f|f
> ::1|f|f|f|f|f
> ::ffff:1.2.3.4|f|f|f|f|f
> ::|f|f|f|f|f
SELECT min(ip), max(ip), to_json(min(ip)), to_jsonb(array_agg(ip ORDER BY ip)), 'x' || min(ip), concat(min(ip)) FROM h WHERE ip > '10.1.2.3/15';
> [min inet, max inet, to_json json, to_jsonb jsonb, ?column? text, concat text]
> 10.1.0.0/16|2001:db8::1:0:0:1/64|"10.1.0.0/16"|["10.1.0.0/16", "10.1.2.3", "::", "::1", "::1.2.3.4", "::ffff:1.2.3.4", "1:0:2:3:4:5:6:7", "2001:db8::1:0:0:1/64"]|x10.1.0.0/16|10.1.0.0/16
SELECT set_masklen('1.2.3.4', 8), set_masklen('1.2.3.4/8', -1), '{1.2.3.4,::1/5}'::inet[], '010.2.3.4'::inet;
> [set_masklen inet, set_masklen inet, inet _inet, inet inet]
> 1.2.3.4/8|1.2.3.4|{1.2.3.4,::1/5}|10.2.3.4
SELECT set_masklen('1.2.3.4', 33);
> ERROR 22023
SELECT '1.2.3'::inet;
> ERROR 22P02
SELECT '1.2.3.256'::inet;
> ERROR 22P02
SELECT '1.2.3.4/33'::inet;
> ERROR 22P02
SELECT '1.2.3.4.5'::inet;
> ERROR 22P02
SELECT ''::inet;
> ERROR 22P02
SELECT ':::'::inet;
> ERROR 22P02

CREATE EXTENSION "uuid-ossp";
> CREATE EXTENSION
CREATE EXTENSION "uuid-ossp";
> ERROR 42710
CREATE EXTENSION IF NOT EXISTS "uuid-ossp" WITH SCHEMA public;
> CREATE EXTENSION
CREATE EXTENSION IF NOT EXISTS plpgsql;
> CREATE EXTENSION
SELECT extname, extversion, extnamespace::regnamespace FROM pg_extension WHERE extname <> 'plpgsql';
> [extname name, extversion text, extnamespace regnamespace]
> uuid-ossp|1.1|public
SELECT uuid_nil(), uuid_ns_x500(), uuid_generate_v3(uuid_ns_dns(), 'www.example.com'), public.uuid_generate_v5(uuid_ns_url(), 'é');
> [uuid_nil uuid, uuid_ns_x500 uuid, uuid_generate_v3 uuid, uuid_generate_v5 uuid]
> 00000000-0000-0000-0000-000000000000|6ba7b814-9dad-11d1-80b4-00c04fd430c8|5df41881-3aed-3515-88a7-2f4a814cf09e|10e1d6de-dc68-53f0-883a-30ec870dd739
SELECT substr(uuid_generate_v4()::text, 15, 1), substr(uuid_generate_v1()::text, 15, 2), uuid_generate_v1mc() = uuid_generate_v1mc();
> [substr text, substr text, ?column? bool]
> 4|11|f
DROP EXTENSION "uuid-ossp";
> DROP EXTENSION
DROP EXTENSION "uuid-ossp";
> ERROR 42704
DROP EXTENSION IF EXISTS "uuid-ossp";
> DROP EXTENSION
