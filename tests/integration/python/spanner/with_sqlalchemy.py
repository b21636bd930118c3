"""Creates, fills, queries, reflects and drops tables of a GoogleSQL database with SQLAlchemy and
`sqlalchemy-spanner`."""

import base64
import datetime
import decimal
import os
import warnings

import sqlalchemy as sa
from sqlalchemy import orm

from helpers.checks import end_if_hanging, expect, say
from helpers.spanner_statements import Database

# The package registers only the name `spanner+spanner`, so SQLAlchemy cannot check the arguments `spanner_*`.
warnings.filterwarnings("ignore", "Can't validate argument")


class Base(orm.DeclarativeBase):
    pass


class Singer(Base):
    __tablename__ = "Singers"
    id = sa.Column(sa.BigInteger, primary_key=True, autoincrement=False)
    name = sa.Column(sa.String(20), nullable=False)
    rank = sa.Column(sa.Integer, server_default=sa.text("7"))
    loud = sa.Column(sa.String(20), sa.Computed("UPPER(name)", persisted=True))
    albums = orm.relationship("Album", back_populates="singer", order_by="Album.number", passive_deletes="all")
    __table_args__ = (
        sa.CheckConstraint("rank > 0", name="positive"),
        sa.Index("by_name", "name", unique=True, spanner_storing=["rank"]),
    )


class Album(Base):
    __tablename__ = "albums"
    id = sa.Column(sa.ForeignKey("Singers.id", name="to_singer", ondelete="CASCADE"), primary_key=True)
    number = sa.Column(sa.Integer, primary_key=True)
    title = sa.Column(sa.Text)
    sold = sa.Column(sa.Integer)
    singer = orm.relationship(Singer, back_populates="albums")
    __table_args__ = {"spanner_interleave_in": "Singers", "spanner_interleave_on_delete_cascade": True}


singers, albums, metadata = Singer.__table__, Album.__table__, Base.metadata
sa.Index("by_title", albums.c.id, albums.c.title.desc(), spanner_interleave_in="Singers", spanner_null_filtered=True)
reviews = sa.Table(
    "reviews",
    metadata,
    sa.Column(
        "id",
        sa.Integer,
        sa.Sequence("review_ids"),
        server_default=sa.text("GET_NEXT_SEQUENCE_VALUE(SEQUENCE review_ids)"),
        primary_key=True,
    ),
    sa.Column("singer", sa.Integer),
    sa.Column("album", sa.Integer),
    sa.Column("written", sa.DateTime, spanner_allow_commit_timestamp=True),
    sa.ForeignKeyConstraint(["singer", "album"], ["albums.id", "albums.number"], name="to_album"),
)
# Each column has its type, a value, and the type that reflection returns.
KINDS = {
    "flag": (sa.Boolean, True, sa.Boolean),
    "whole": (sa.BigInteger, -(2**63), sa.BIGINT),
    "wide": (sa.Double, 0.1, sa.Float),
    "narrow": (sa.REAL, 0.5, sa.REAL),
    "exact": (sa.Numeric(38, 9), decimal.Decimal("12345678901234567890.123456789"), sa.NUMERIC),
    "order": (sa.String(5), "é'%\"\\", sa.String),
    "data": (sa.LargeBinary, b"\x00\xff", sa.LargeBinary),
    "day": (sa.Date, datetime.date(2020, 2, 29), sa.DATE),
    "moment": (sa.DateTime, datetime.datetime(2020, 1, 2, 3, 4, 5, 678901, datetime.timezone.utc), sa.TIMESTAMP),
    "document": (sa.JSON, {"a": [1, None], "b": "x"}, sa.JSON),
    "words": (sa.ARRAY(sa.String(3)), ["a", None], sa.ARRAY),
}
kinds = sa.Table(
    "kinds",
    metadata,
    sa.Column("id", sa.Integer, primary_key=True, autoincrement=False),
    *(sa.Column(name, kind) for name, (kind, _, _) in KINDS.items()),
)


def rows(statement):
    with engine.begin() as connection:
        return [tuple(row) for row in connection.execute(statement)]


def change(statement, values=None):
    with engine.begin() as connection:
        return connection.execute(statement, values).rowcount


def refuse(statement, error):
    try:
        change(statement)
    except error:
        return
    raise AssertionError(f"{statement} succeeds")


def check_types():
    values = {name: value for name, (_, value, _) in KINDS.items()}
    change(kinds.insert(), {"id": 1, **values})
    change(kinds.insert(), {"id": 2, **{name: None for name in KINDS if name != "document"}})
    # The driver encodes bytes when it writes, and does not decode them when it reads.
    values["data"] = base64.b64encode(values["data"])
    expect(rows(kinds.select().order_by(kinds.c.id)), [(1, *values.values()), (2, *[None] * len(KINDS))])
    for name in "flag", "whole", "wide", "exact", "order", "day", "moment":
        expect(rows(sa.select(kinds.c.id).where(kinds.c[name] == values[name])), [(1,)], name)


def check_core():
    change(singers.insert(), [{"id": 1, "name": "Ann"}, {"id": 2, "name": "Bob"}])
    expect(rows(singers.insert().values(id=3, name="Cy", rank=1).returning(singers.c.loud)), [("CY",)])
    change(albums.insert().values([(1, 1, "One", 10), (1, 2, "Two", 20), (2, 1, None, 5)]))
    [(review,)] = rows(
        reviews.insert()
        .values(singer=1, album=2, written=sa.text("PENDING_COMMIT_TIMESTAMP()"))
        .returning(reviews.c.id)
    )
    expect(rows(sa.select(reviews.c.id).where(reviews.c.written <= sa.func.current_timestamp())), [(review,)])
    refuse(singers.insert().values(id=1, name="Other"), sa.exc.IntegrityError)
    refuse(singers.insert().values(id=9, name="Ann"), sa.exc.IntegrityError)
    refuse(singers.insert().values(id=9, name="Low", rank=0), sa.exc.IntegrityError)
    refuse(reviews.insert().values(id=1, singer=1, album=9), sa.exc.IntegrityError)
    refuse(sa.text("SELECT missing"), sa.exc.ProgrammingError)

    total, ids = sa.func.sum(albums.c.sold).label("total"), sa.select(singers.c.id).order_by(singers.c.id)
    totals = sa.select(singers.c.name, total).outerjoin(albums).group_by(singers.c.name)
    expect(rows(totals.order_by(total.desc())), [("Ann", 30), ("Bob", 5), ("Cy", None)])
    expect(rows(totals.having(total > 5)), [("Ann", 30)])
    expect(rows(ids.limit(1).offset(1)), [(2,)])
    expect(rows(ids.offset(2)), [(3,)])
    expect(rows(ids.where(singers.c.name.in_(["Ann", "Cy"]), singers.c.rank.between(1, 6))), [(3,)])
    expect(rows(ids.where(singers.c.id.in_([]))), [])
    expect(rows(ids.where(singers.c.name.ilike("b%") | singers.c.name.startswith("C"))), [(2,), (3,)])
    expect(rows(ids.where(~sa.exists().where(albums.c.id == singers.c.id))), [(3,)])
    expect(rows(ids.with_hint(singers, "@{FORCE_INDEX=by_name}").where(singers.c.name == "Bob")), [(2,)])
    expect(sorted(rows(sa.union(sa.select(albums.c.id), sa.select(albums.c.number)))), [(1,), (2,)])
    best = sa.select(albums.c.id, sa.func.max(albums.c.sold).label("sold")).group_by(albums.c.id).cte("best")
    expect(
        rows(sa.select(sa.cast(best.c.sold, sa.Double), sa.case((best.c.id == 1, "a"), else_="b")).order_by(best.c.id)),
        [(20.0, "a"), (5.0, "b")],
    )

    expect(change(albums.update().where(albums.c.id == 1).values(sold=albums.c.sold + 1)), 2)
    expect(rows(singers.delete().where(singers.c.id == 2).returning(singers.c.name)), [("Bob",)])
    with engine.connect() as connection:
        connection.execute(albums.update().values(sold=0))
        connection.rollback()
    with engine.connect().execution_options(read_only=True) as connection:
        expect(connection.scalars(sa.select(albums.c.sold).order_by(albums.c.sold)).all(), [11, 21])
    with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
        connection.execute(reviews.delete())
    expect(rows(sa.select(sa.func.count()).select_from(reviews)), [(0,)])


def check_orm():
    with orm.Session(engine) as session:
        singer = Singer(id=4, name="Di", albums=[Album(number=1, title="A"), Album(number=2, title="B")])
        session.add(singer)
        session.commit()
        expect((singer.rank, singer.loud), (7, "DI"))
        singer.name, singer.albums[1].sold = "Dee", 3
        session.commit()
    for load in orm.joinedload, orm.selectinload, orm.subqueryload:
        with orm.Session(engine) as session:
            found = session.scalars(
                sa.select(Singer).options(load(Singer.albums)).order_by(Singer.id.desc()).limit(2)
            ).unique()
            expect(
                [(singer.loud, [album.sold for album in singer.albums]) for singer in found],
                [("DEE", [None, 3]), ("CY", [])],
            )
    with orm.Session(engine) as session:
        session.delete(session.get(Album, (4, 1)).singer)
        session.commit()
        expect(session.query(Album).filter_by(id=4).count(), 0)


def check_reflection():
    definition = "SELECT s.id, s.name FROM Singers AS s WHERE s.rank > 1"
    change(sa.text(f"CREATE VIEW ranked SQL SECURITY INVOKER AS {definition}"))
    inspector = sa.inspect(engine)
    assert "" in inspector.get_schema_names()
    expect(sorted(inspector.get_table_names()), sorted(metadata.tables))
    expect((inspector.has_table("albums"), inspector.has_table("missing")), (True, False))
    expect((inspector.get_view_names(), inspector.get_view_definition("ranked")), (["ranked"], definition))
    expect((inspector.get_sequence_names(), inspector.has_sequence("review_ids")), (["review_ids"], True))
    expect(inspector.get_pk_constraint("albums")["constrained_columns"], ["id", "number"])
    expect(inspector.get_unique_constraints("Singers"), [])
    columns = inspector.get_columns("Singers")
    expect(
        [(column["name"], column["nullable"], column["default"]) for column in columns],
        [("id", False, None), ("name", False, None), ("rank", True, "7"), ("loud", True, None)],
    )
    expect((columns[1]["type"].length, columns[3]["computed"]["sqltext"]), (20, "UPPER(name)"))
    [index] = inspector.get_indexes("Singers")
    expect(
        (index["name"], index["column_names"], index["unique"], index["include_columns"]),
        ("by_name", ["name"], True, ["rank"]),
    )
    expect([index["column_sorting"] for index in inspector.get_indexes("albums")], [{"id": "asc", "title": "desc"}])
    [key] = inspector.get_foreign_keys("reviews")
    expect((key["name"], key["constrained_columns"]), ("to_album", ["singer", "album"]))
    expect((key["referred_table"], key["referred_columns"]), ("albums", ["id", "number"]))

    reflected = sa.MetaData()
    reflected.reflect(engine, views=True)
    expect(
        [type(column.type) for column in reflected.tables["kinds"].columns][1:], [kind for _, _, kind in KINDS.values()]
    )
    expect(rows(reflected.tables["kinds"].select().order_by("id")), rows(kinds.select().order_by("id")))
    expect(rows(reflected.tables["ranked"].select()), [(1, "Ann")])
    change(sa.text("DROP VIEW ranked"))


end_if_hanging()
with Database(os.environ["SPANNER_EMULATOR_HOST"]) as database:
    engine = sa.create_engine(f"spanner+spanner:///{database.name}")
    metadata.create_all(engine)
    metadata.create_all(engine)
    check_types()
    check_core()
    check_orm()
    check_reflection()
    metadata.drop_all(engine)
    expect(database.definitions(), [])
    engine.dispose()
say("done")
