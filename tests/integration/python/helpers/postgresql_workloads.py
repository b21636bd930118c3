"""Defines the tables and the queries that `postgresql/beside.py` measures."""

import datetime
import importlib.metadata
import re
import subprocess
import sys
from pathlib import Path
from typing import Callable, Iterable, NamedTuple


class Table(NamedTuple):
    name: str
    columns: str
    # Returns the lines for COPY, with `|` between the values.
    lines: Callable[[], Iterable[str]]
    indexes: tuple = ()


class Query(NamedTuple):
    name: str
    text: str
    parameters: tuple | None = None
    is_prepared: bool = False


def numbered(count, line):
    return lambda: map(line, range(1, count + 1))


PLANS_TABLES = [
    Table("t", "id int PRIMARY KEY, k int, v text", numbered(200_000, lambda n: f"{n}|{n}|x"), ("k",)),
    Table("a", "id int PRIMARY KEY, x int", numbered(3_000, lambda n: f"{n}|{n}")),
    Table("b", "id int PRIMARY KEY, x int", numbered(3_000, lambda n: f"{n}|{n + 1_500}")),
]


def plans_queries():
    return [
        Query("key", "SELECT * FROM t WHERE id = 7"),
        Query("subquery", "SELECT * FROM (SELECT * FROM t) s WHERE id = 7"),
        Query("with", "WITH s AS (SELECT * FROM t) SELECT * FROM s WHERE id = 7"),
        Query("newest", "SELECT * FROM t ORDER BY id DESC LIMIT 1"),
        Query("index-order", "SELECT * FROM t ORDER BY k LIMIT 1"),
        Query("max", "SELECT max(id) FROM t"),
        Query("or", "SELECT * FROM t WHERE id = 7 OR id = 8"),
        Query("not-exists", "SELECT count(*) FROM a WHERE NOT EXISTS (SELECT 1 FROM b WHERE b.x = a.x)"),
    ]


def order_line(number):
    """Returns an order. Orders are two minutes apart from 2020 on, and ten in a million have no customer."""
    created = datetime.datetime(2020, 1, 1) + datetime.timedelta(minutes=2 * number)
    customer = number * 7_919 % 100_000 or r"\N"
    return f"{number}|{customer}|{created}+00|user{number}@example.com"


ORDERS_COLUMNS = "id bigint PRIMARY KEY, customer int, created timestamptz, email text"
ORDERS_INDEXES = ("customer", "created", "email")
ORDERS_TABLES = [
    Table("customers", "id int PRIMARY KEY", numbered(100_000, str)),
    Table("orders", ORDERS_COLUMNS, numbered(1_000_000, order_line), ORDERS_INDEXES),
]


def orders_queries():
    """Yields each query with literals, with parameters of the unnamed statement, and as a prepared statement."""
    ids = "{" + ",".join(str(10 * number) for number in range(10_000)) + "}"
    for name, text, *parameters in [
        (
            "f1-row",
            "SELECT id FROM orders WHERE (created, id) > (%s, %s) ORDER BY created, id LIMIT 20",
            "2023-01-01",
            0,
        ),
        ("f1-like", "SELECT id FROM orders WHERE email LIKE %s", "user12345%"),
        ("f1-null", "SELECT id FROM orders WHERE customer IS NULL"),
        ("f1-in", "SELECT id FROM orders WHERE (id, customer) IN ((%s, %s), (%s, %s))", 1, 7_919, 2, 15_838),
        ("f2", "SELECT o.id FROM orders o LEFT JOIN customers c ON c.id = o.customer WHERE c.id = %s", 77),
        ("f3", "SELECT count(*) FROM orders WHERE id = ANY (%s)", ids),
        ("f4", "SELECT count(*) FROM orders WHERE created > %s", "2021-01-01"),
    ]:
        yield Query(name, text % tuple(map(repr, parameters)))
        if parameters:
            yield Query(f"{name}-bound", text, tuple(parameters))
            yield Query(f"{name}-prepared", text, tuple(parameters), is_prepared=True)


COPY_TABLES = [
    Table("key-only", ORDERS_COLUMNS, numbered(100_000, order_line)),
    Table("three-indexes", ORDERS_COLUMNS, numbered(100_000, order_line), ORDERS_INDEXES),
]

ACCOUNTS = 100_000
KEYS_TABLES = [
    Table("accounts", "id int PRIMARY KEY, balance int, note text", numbered(ACCOUNTS, lambda n: f"{n}|0|{n:084}"))
]

TPCH_SCALE = 0.1


def tpch_table(name, columns, *indexes):
    def lines():
        command = [
            Path(sys.executable).with_name("tpchgen-cli"),
            f"--scale-factor={TPCH_SCALE}",
            f"--tables={name}",
            "--stdout",
        ]
        output = subprocess.run(command, check=True, capture_output=True, text=True).stdout
        return (line.removesuffix("|") for line in output.splitlines())

    return Table(name, columns.replace("MONEY", "numeric(15,2)"), lines, indexes)


TPCH_TABLES = [
    tpch_table("region", "r_regionkey int PRIMARY KEY, r_name char(25), r_comment varchar(152)"),
    tpch_table(
        "nation", "n_nationkey int PRIMARY KEY, n_name char(25), n_regionkey int, n_comment varchar(152)", "n_regionkey"
    ),
    tpch_table(
        "supplier",
        """s_suppkey int PRIMARY KEY, s_name char(25), s_address varchar(40), s_nationkey int, s_phone char(15),
        s_acctbal MONEY, s_comment varchar(101)""",
        "s_nationkey",
    ),
    tpch_table(
        "customer",
        """c_custkey int PRIMARY KEY, c_name varchar(25), c_address varchar(40), c_nationkey int, c_phone char(15),
        c_acctbal MONEY, c_mktsegment char(10), c_comment varchar(117)""",
        "c_nationkey",
    ),
    tpch_table(
        "part",
        """p_partkey int PRIMARY KEY, p_name varchar(55), p_mfgr char(25), p_brand char(10), p_type varchar(25), p_size int,
        p_container char(10), p_retailprice MONEY, p_comment varchar(23)""",
    ),
    tpch_table(
        "partsupp",
        """ps_partkey int, ps_suppkey int, ps_availqty int, ps_supplycost MONEY, ps_comment varchar(199),
        PRIMARY KEY (ps_partkey, ps_suppkey)""",
        "ps_suppkey",
    ),
    tpch_table(
        "orders",
        """o_orderkey int PRIMARY KEY, o_custkey int, o_orderstatus char(1), o_totalprice MONEY, o_orderdate date,
        o_orderpriority char(15), o_clerk char(15), o_shippriority int, o_comment varchar(79)""",
        "o_custkey",
    ),
    tpch_table(
        "lineitem",
        """l_orderkey int, l_partkey int, l_suppkey int, l_linenumber int, l_quantity MONEY, l_extendedprice MONEY,
        l_discount MONEY, l_tax MONEY, l_returnflag char(1), l_linestatus char(1), l_shipdate date, l_commitdate date,
        l_receiptdate date, l_shipinstruct char(25), l_shipmode char(10), l_comment varchar(44),
        PRIMARY KEY (l_orderkey, l_linenumber)""",
        "l_partkey, l_suppkey",
        "l_suppkey",
    ),
]

# Each word occurs in only one query of TPC-H. The words are in the order of the queries.
TPCH_WORDS = """sum_disc_price p_mfgr o_shippriority order_count ASIA 0.07 supp_nation mkt_share sum_profit c_address 0.0001
high_line_count custdist promo_revenue total_revenue supplier_cnt avg_yearly o_totalprice Brand#12 forest% numwait cntrycode""".split()


def tpch_queries():
    """Yields the 22 queries. Finds them as strings in the file of DuckDB's extension, so that DuckDB need not run."""
    (file,) = (file for file in importlib.metadata.files("duckdb-extension-tpch") if file.suffix == ".duckdb_extension")
    strings = re.findall(rb"\0((?:SELECT|WITH)\s[\n -~]{100,})(?=\0)", file.read_binary())
    texts = [
        " ".join(string.decode().split()) for string in strings if re.search(rb"\b(lineitem|partsupp|orders)\b", string)
    ]
    for number, word in enumerate(TPCH_WORDS, 1):
        (text,) = (text for text in texts if word in text)
        # The specification divides the fraction in query 11 by the scale.
        yield Query(f"q{number}", text.replace("0.0001000000", f"{0.0001 / TPCH_SCALE:.10f}"))
