"""asyncpg, which has its own implementation of the protocol, uses binary values, portals, COPY and a pool."""

import asyncio
import io
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from uuid import UUID

import asyncpg

from helpers.checks import expect
from helpers.postgresql_checks import DATABASE, HOST, PORT, run_checks

ADDRESS = {"host": HOST, "port": int(PORT), "user": "postgres", "database": DATABASE}


async def fails(awaitable, kind):
    try:
        answer = await awaitable
    except kind:
        return
    raise AssertionError(f"no error, but {answer!r}")


async def check_types(db):
    values = {
        "bool": False,
        "int2": 7,
        "int4": -7,
        "int8": 2**62,
        "float4": 0.25,
        "float8": float("inf"),
        "numeric": Decimal("10000.00001"),
        "text": "é",
        "varchar": "v",
        "bytea": b"\0\xff",
        "date": date(2024, 2, 29),
        "time": time(1, 2, 3),
        "timestamp": datetime(2000, 1, 1),
        "interval": timedelta(days=1, microseconds=2),
        "timestamptz": datetime(1990, 5, 6, tzinfo=timezone.utc),
        "uuid": UUID(int=1),
        "json": '{"a":1}',
        "jsonb": '{"a": 1}',
        "text[]": ["a", None],
    }
    for name, value in values.items():
        expect(tuple(await db.fetchrow(f"SELECT $1::{name}, $2::{name}", value, None)), (value, None), name)


async def check_arrays_whose_types_the_driver_looks_up(db):
    expect(await db.fetchval("SELECT $1::int[]", [1, None]), [1, None])
    expect(await db.fetchval("SELECT 2 = ANY($1::bigint[])", [1, 2]), True)


async def check_the_server_infers_the_types_of_parameters(db):
    await db.execute("CREATE TABLE items (id bigint PRIMARY KEY, name varchar(10), price numeric(6, 2))")
    await db.executemany("INSERT INTO items VALUES ($1, $2, $3)", [(id, f"n{id}", Decimal(id)) for id in range(100)])
    statement = await db.prepare("SELECT name, price FROM items WHERE id > $1 AND name <> $2 ORDER BY id LIMIT $3")
    expect([kind.name for kind in statement.get_parameters()], ["int8", "text", "int8"])
    expect(
        [(column.name, column.type.name) for column in statement.get_attributes()],
        [("name", "varchar"), ("price", "numeric")],
    )
    expect([tuple(row) for row in await statement.fetch(10, "n11", 1)], [("n12", Decimal("12.00"))])
    expect(await db.execute("UPDATE items SET price = price + $1 WHERE id < 5", 1), "UPDATE 5")
    await fails(db.executemany("INSERT INTO items (id) VALUES ($1)", [(100,), (0,)]), asyncpg.UniqueViolationError)
    expect(await db.fetchval("SELECT count(*) FROM items"), 100)
    # The driver asks for one row only. The statement must change all rows all the same.
    await db.fetchval("DELETE FROM items RETURNING id")
    expect(await db.fetchval("SELECT count(*) FROM items"), 0)


async def check_portals_and_savepoints(db):
    async with db.transaction():
        first, second = [await db.cursor("SELECT generate_series(1, $1::int)", count) for count in (5, 1000)]
        expect([row[0] for row in await first.fetch(2)], [1, 2])
        expect(await second.forward(990), 990)

        async def divide():
            async with db.transaction():
                await db.execute("SELECT 1 / 0")

        await fails(divide(), asyncpg.DivisionByZeroError)
        expect([row[0] for row in await first.fetch(10)], [3, 4, 5])
        expect((await second.fetchrow())[0], 991)
        expect(len([row async for row in db.cursor("SELECT generate_series(1, 100)", prefetch=10)]), 100)


async def check_a_portal_keeps_the_rows_of_its_bind(db):
    async with db.transaction():
        await db.execute("CREATE TEMP TABLE bound ON COMMIT DROP AS SELECT generate_series(1, 10) n")
        portal = await db.cursor("SELECT * FROM bound")
        await db.execute("DELETE FROM bound WHERE n > 3")
        expect(len(await portal.fetch(100)), 10)


async def check_a_rollback_closes_the_portals_after_its_savepoint(db):
    async with db.transaction():
        older = await db.cursor("SELECT generate_series(1, 5)")
        await db.execute("SAVEPOINT s")
        newer = await db.cursor("SELECT generate_series(1, 5)")
        await newer.fetch(1)
        await db.execute("ROLLBACK TO s")
        expect(len(await older.fetch(9)), 5)
        await fails(newer.fetch(1), asyncpg.InvalidCursorNameError)


async def check_a_cursor_never_goes_on_after_fetched_rows_were_lost(db):
    async with db.transaction():
        await db.execute("DECLARE c CURSOR FOR SELECT 1 / (50000 - n) FROM generate_series(1, 60000) n; SAVEPOINT s")
        await fails(db.execute("FETCH ALL c"), asyncpg.DivisionByZeroError)
        await db.execute("ROLLBACK TO s")
        await fails(db.execute("FETCH c"), asyncpg.PostgresError)


async def check_copy(db):
    await db.execute("CREATE TABLE records (id int PRIMARY KEY, name text)")
    expect(await db.copy_records_to_table("records", records=[(1, "a,b"), (2, None)]), "COPY 2")
    expect(await db.copy_to_table("records", source=io.BytesIO(b"3,c\n"), format="csv"), "COPY 1")
    output = io.BytesIO()
    await db.copy_from_query("SELECT * FROM records WHERE id < $1 ORDER BY id", 9, output=output, format="csv")
    expect(output.getvalue(), b'1,"a,b"\n2,\n3,c\n')


async def check_a_binary_ctid_names_its_row_until_the_transaction_ends(db):
    await db.execute("CREATE TABLE numbered AS SELECT generate_series(1, 4) AS n")
    async with db.transaction():
        ids = dict(await db.fetch("SELECT n, ctid FROM numbered"))
        expect(dict(await db.fetch("SELECT n, ctid FROM numbered")), ids)
        expect(await db.fetchval("SELECT array_agg(ctid ORDER BY n) FROM numbered"), [ids[n] for n in range(1, 5)])
        expect(await db.fetchval("DELETE FROM numbered WHERE ctid = $1 RETURNING n", ids[1]), 1)
        expect(await db.fetchval(f"UPDATE numbered SET n = -n WHERE ctid IN ('{ids[2]}') RETURNING n"), -2)
    await fails(db.execute("DELETE FROM numbered WHERE ctid = $1", ids[3]), asyncpg.FeatureNotSupportedError)


async def check_a_timeout_cancels_the_statement(db):
    await fails(db.execute("SELECT pg_sleep(600)", timeout=0.3), asyncio.TimeoutError)
    expect(await db.fetchval("SELECT 1"), 1)


async def check_concurrent_updates_through_a_pool(db):
    await db.execute("CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0)")
    async with asyncpg.create_pool(**ADDRESS, min_size=4, max_size=4) as pool:
        counts = await asyncio.gather(*(pool.fetchval("UPDATE counter SET n = n + 1 RETURNING n") for _ in range(40)))
    expect(sorted(counts), list(range(1, 41)))


async def run(check):
    db = await asyncpg.connect(**ADDRESS)
    await check(db)
    await db.close()


run_checks(globals(), lambda check: asyncio.run(run(check)))
