"""Uses the shop of the examples, and checks that its data is from one moment.

sell COUNT    sells and bills so many cups. Prints `sold` and the time after each
check         checks that each order has its event and, after billing, its invoice. Prints `orders` and their number
"""

import contextlib
import datetime
import io
import json
import pathlib
import runpy
import sys
import time

from helpers.common import expect, say

SHOP = str(pathlib.Path(__file__).parents[4] / "examples/shop/shop.py")


def shop(*arguments):
    """Runs a command of the shop. Returns the functions of the program."""
    sys.argv = [SHOP, *arguments]
    with contextlib.redirect_stdout(io.StringIO()):
        return runpy.run_path(SHOP)


def sell(count):
    for _ in range(int(count)):
        shop("buy", "bob", "cup")
        shop("bill")
        now = datetime.datetime.now(datetime.timezone.utc)
        say("sold", now.isoformat(timespec="milliseconds").replace("+00:00", "Z"))
        time.sleep(0.1)


def check():
    # The history fails if a row names an invoice that is missing.
    functions = shop("history", "bob")
    with functions["connect_sql"]() as sql:
        orders = [sale for (sale,) in sql.execute("SELECT id FROM sales ORDER BY id")]
    with functions["Consumer"](functions["KAFKA"] | {"group.id": "check", "enable.partition.eof": True}) as consumer:
        consumer.assign([functions["TopicPartition"]("sales", 0, 0)])
        events = []
        while not (record := consumer.poll()).error():
            events.append(json.loads(record.value())["sale"])
    expect(events, orders, "the events")
    shop("bill")
    invoices = functions["connect_s3"]().list_objects_v2(Bucket="invoices")["Contents"]
    expect(sorted(int(invoice["Key"].removesuffix(".txt")) for invoice in invoices), orders, "the invoices")
    say(f"orders {len(orders)}")


{"sell": sell, "check": check}[sys.argv[1]](*sys.argv[2:])
