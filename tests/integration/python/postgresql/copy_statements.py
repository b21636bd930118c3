"""COPY is one statement however many rows it has, and it has PostgreSQL's options. PostgreSQL 15 passes this program too."""

from helpers.checks import expect
from helpers.postgresql_checks import connect, copy_in, copy_out, fails, rows, run_checks, value

# These rows arrive in several batches.
COUNT = 3000
MANY = b"".join(b"%d\t%d\t%s\n" % (id, COUNT, b"x" * 1000) for id in range(1, COUNT + 1))
COLUMNS = "(id int PRIMARY KEY, boss int, note text)"
CHARSETS = """LATIN1 LATIN2 LATIN3 LATIN4 LATIN6 LATIN7 LATIN8 LATIN9 ISO_8859_5 ISO_8859_6 ISO_8859_7 ISO_8859_8 KOI8R WIN866 WIN874
    WIN1250 WIN1251 WIN1252 WIN1253 WIN1254 WIN1256 WIN1257 WIN1258""".split()
ISO_PARTS = {"LATIN6": 10, "LATIN7": 13, "LATIN8": 14, "LATIN9": 15}


def load(db, table, data=MANY, options=""):
    return copy_in(db, f"COPY {table} FROM STDIN {options}", data, 100_000)


def add_trigger(db, table, head, body):
    name = f"f{value(db, 'SELECT count(*) FROM pg_trigger')}"
    db.execute(f"CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN {body}; END$$")
    db.execute(f"CREATE TRIGGER {name} {head.replace(' ON ', f' ON {table} ')} EXECUTE FUNCTION {name}()")


def check_triggers_see_one_statement(db):
    db.execute(f"CREATE TABLE feed {COLUMNS}; CREATE TABLE seen (what text, n bigint)")
    for head, what, table in [
        ("BEFORE INSERT ON FOR EACH STATEMENT", "before", "feed"),
        ("AFTER INSERT ON REFERENCING NEW TABLE AS fresh FOR EACH STATEMENT", "transition", "fresh"),
        ("AFTER INSERT ON FOR EACH ROW WHEN (NEW.id = 1)", "first row", "feed"),
    ]:
        add_trigger(db, "feed", head, f"INSERT INTO seen SELECT '{what}', count(*) FROM {table}; RETURN NULL")
    expect(load(db, "feed"), COUNT)
    expect(rows(db, "SELECT * FROM seen ORDER BY 1"), [("before", 0), ("first row", COUNT), ("transition", COUNT)])
    db.execute("TRUNCATE feed, seen")
    expect(load(db, "feed", b""), 0)
    expect(rows(db, "SELECT * FROM seen ORDER BY 1"), [("before", 0), ("transition", 0)])


def check_a_parent_may_come_after_its_children(db):
    db.execute(f"CREATE TABLE staff {COLUMNS}; ALTER TABLE staff ADD FOREIGN KEY (boss) REFERENCES staff")
    # An empty table takes another path than one with rows.
    for before in ["", "INSERT INTO staff VALUES (0, 0, '')"]:
        db.execute(f"TRUNCATE staff; {before}")
        fails(lambda: load(db, "staff", MANY + b"-1\t-2\tx\n"), "23503")
        expect(load(db, "staff"), COUNT)


def check_the_tag_counts_the_stored_rows(db):
    db.execute(f"CREATE TABLE some_rows {COLUMNS}")
    expect(load(db, "some_rows", options="WHERE id % 3 = 0"), COUNT // 3)
    expect(value(db, "SELECT count(*) FROM some_rows WHERE id % 3 = 0"), COUNT // 3)
    add_trigger(db, "some_rows", "BEFORE INSERT ON FOR EACH ROW", "RETURN CASE WHEN NEW.id % 3 = 1 THEN NEW END")
    expect(load(db, "some_rows"), COUNT // 3)
    fails(lambda: load(db, "some_rows", b"", "WHERE id IN (SELECT 1)"), "0A000")
    fails(lambda: load(db, "some_rows", b"", "WHERE missing"), "42703")


def check_options_for_single_columns(db):
    db.execute("CREATE TABLE line (a text, b text)")
    for options, data, wanted in [
        ("(FORMAT csv, FORCE_NULL (b))", b'"",""\n', ("", None)),
        ("(FORMAT csv, FORCE_NOT_NULL (a))", b",\n", ("", None)),
        ("(FORMAT csv, FORCE_NULL (a, b), FORCE_NOT_NULL (a, b))", b',""\n', ("", None)),
        ("CSV FORCE NOT NULL a, b", b",\n", ("", "")),
        ("(FORMAT csv, HEADER MATCH)", b"a,b\r\n1,2\r\n", ("1", "2")),
        ("(FORMAT csv)", b'"1\r",2\r', ("1\r", "2")),
        ("", b"1\t2\r", ("1", "2")),
    ]:
        expect(copy_in(db, f"COPY line FROM STDIN {options}", data, 1), 1, options)
        expect(rows(db, "DELETE FROM line RETURNING *"), [wanted], options)
    for options, data, code in [
        ("(FORMAT csv, HEADER MATCH)", b"b,a\n", "22P04"),
        ("(FORMAT csv, HEADER MATCH)", b"a\n", "22P04"),
        ("(FORMAT csv)", b"1,2\r3,4\n", "22P04"),
        ("(FORCE_NULL (a))", b"", "0A000"),
        ("(FORMAT csv, FORCE_QUOTE (a))", b"", "0A000"),
    ]:
        fails(lambda: load(db, "line", data, options), code)
    fails(lambda: load(db, "line (a)", b"", "(FORMAT csv, FORCE_NULL (b))"), "42P10")
    query = "COPY (SELECT 'x' AS a, 1 AS b, NULL AS c) TO STDOUT"
    expect(copy_out(db, f"{query} (FORMAT csv, HEADER, FORCE_QUOTE *)"), b'a,b,c\n"x","1",\n')
    expect(copy_out(db, f"{query} CSV FORCE QUOTE b"), b'x,"1",\n')


def check_character_sets(db):
    db.execute("CREATE TABLE letters (s text)")
    for name in CHARSETS:
        codec = f"iso8859_{ISO_PARTS[name]}" if name in ISO_PARTS else name.replace("WIN", "cp").replace("8R", "8_r")
        text = bytes(range(128, 256)).decode(codec, "ignore")
        data = text.encode(codec) + b"\n"
        load(db, "letters", data, f"(ENCODING '{name}')")
        expect(copy_out(db, f"COPY letters TO STDOUT (ENCODING '{name}')"), data, name)
        expect(value(db, "DELETE FROM letters RETURNING s"), text, name)
    fails(lambda: load(db, "letters", b"\x81\n", "(ENCODING 'WIN1252')"), "22P05")
    fails(lambda: copy_out(db, "COPY (SELECT '€') TO STDOUT (ENCODING 'LATIN1')"), "22P05")


def run(check):
    with connect() as db:
        check(db)


run_checks(globals(), run)
