"""A pytest plugin that runs the system tests of `google-cloud-spanner` with the dialect GoogleSQL.

The database that most tests share has protocol buffers as column types, which Holdfast refuses. So the plugin changes
its statements: it leaves out the bundle, and gives these columns the types BYTES and INT64. It also adds two tables
that the suite leaves out for the emulator. The tests themselves are unchanged."""

import os
import sys

from suites import spanner_plugin

pytest_plugins = [spanner_plugin.__name__]

os.environ["SPANNER_DATABASE_DIALECT"] = "GOOGLE_STANDARD_SQL"


def pytest_collection_finish():
    fixtures = sys.modules["tests._fixtures"]
    statements = fixtures.EMULATOR_DDL_STATEMENTS
    statements[:] = [
        statement.replace("examples.spanner.music.SingerInfo", "BYTES(MAX)").replace(
            "examples.spanner.music.Genre", "INT64"
        )
        for statement in statements
        if "PROTO BUNDLE" not in statement
    ]
    statements += [
        text
        for text in fixtures.DDL_STATEMENTS
        if text.startswith(("CREATE TABLE Customers", "CREATE TABLE ShoppingCarts"))
    ]
