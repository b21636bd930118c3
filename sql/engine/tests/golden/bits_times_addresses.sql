SELECT B'1010' & B'0110', B'1010' | B'0110', B'1010' # B'0110', ~B'10', B'1011' << 1, B'10' || X'F', 5::bit(4), B'101'::int, get_bit(B'010', 1), set_bit(B'000', 2, 1), length(B'101'), bit_count(B'101');
> [?column? bit, ?column? bit, ?column? bit, ?column? bit, ?column? bit, ?column? varbit, bit bit, int4 int4, get_bit int4, set_bit bit, length int4, bit_count int8]
> 0010|1110|1100|01|0110|101111|0101|5|1|001|3|2
SELECT B'10' & B'101';
> ERROR 22026
CREATE TABLE flags (fixed bit(3) PRIMARY KEY, free varbit(4));
> CREATE TABLE
INSERT INTO flags VALUES ('101', '1'), ('001', '1100');
> INSERT 0 2
INSERT INTO flags VALUES ('10', '1');
> ERROR 22026
INSERT INTO flags VALUES ('111', '11111');
> ERROR 22001
SELECT fixed, substring(free FROM 2), position(B'0' IN free) FROM flags ORDER BY free;
> [fixed bit, substring bit, position int4]
> 101||0
> 001|100|3
SELECT bit_or(fixed), bit_and(fixed) FROM flags;
> [bit_or bit, bit_and bit]
> 101|001
SELECT timetz '12:00+02', timetz '23:30:15.5-07:30' + interval '1 hour', timetz '12:00+02' AT TIME ZONE 'UTC', timetz '12:00+02' < '11:00+00', extract(timezone FROM timetz '1:00+02'), date '2020-01-01' + timetz '1:00+02';
> [timetz timetz, ?column? timetz, timezone timetz, ?column? bool, extract numeric, ?column? timestamptz]
> 12:00:00+02|00:30:15.5-07:30|10:00:00+00|t|7200|2019-12-31 23:00:00+00
SELECT (date '2020-01-01', date '2020-02-01') OVERLAPS (date '2020-01-31', interval '1 day');
> [overlaps bool]
> t
SELECT '10.1'::cidr, '10.1.2.3/16'::inet::cidr, network('10.1.2.3/16'), broadcast('10.1.2.3/16'), netmask('10.1.2.3/16'), inet '10.1.2.3' << cidr '10/8', '08-00-2B-01-02-03'::macaddr;
> [cidr cidr, cidr cidr, network cidr, broadcast inet, netmask inet, ?column? bool, macaddr macaddr]
> 10.1.0.0/16|10.1.0.0/16|10.1.0.0/16|10.1.255.255/16|255.255.0.0|t|08:00:2b:01:02:03
SELECT '10.1.2.3/8'::cidr;
> ERROR 22P02
SELECT int8send(258), uuid_send('00000000-0000-0000-0000-000000000001');
> [int8send bytea, uuid_send bytea]
> \x0000000000000102|\x00000000000000000000000000000001
