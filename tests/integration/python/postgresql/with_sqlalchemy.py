"""SQLAlchemy's ORM creates its tables, stores and queries objects, and reflects the schema."""

import uuid
from datetime import datetime
from decimal import Decimal

import sqlalchemy as sa
from sqlalchemy import ForeignKey, func, select
from sqlalchemy.dialects.postgresql import ARRAY, JSONB, insert
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, joinedload, mapped_column, relationship, selectinload

from helpers.checks import expect, refused
from helpers.postgresql_checks import URL, run_checks


class Base(DeclarativeBase):
    pass


class Author(Base):
    __tablename__ = "authors"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(sa.String(40), unique=True)
    token: Mapped[uuid.UUID] = mapped_column(default=uuid.uuid4)
    joined: Mapped[datetime] = mapped_column(sa.DateTime(timezone=True), server_default=func.now())
    profile: Mapped[dict | None] = mapped_column(JSONB)
    books: Mapped[list["Book"]] = relationship(back_populates="author", order_by="Book.id", passive_deletes="all")


class Book(Base):
    __tablename__ = "books"
    __table_args__ = (sa.CheckConstraint("price >= 0", name="not_negative"), sa.Index("by_title", "title", "price"))
    id: Mapped[int] = mapped_column(sa.BigInteger, sa.Identity(), primary_key=True)
    author_id: Mapped[int] = mapped_column(ForeignKey("authors.id", ondelete="CASCADE"))
    title: Mapped[str] = mapped_column(sa.Text)
    price: Mapped[Decimal] = mapped_column(sa.Numeric(6, 2))
    tags: Mapped[list[str] | None] = mapped_column(ARRAY(sa.Text))
    author: Mapped[Author] = relationship(back_populates="books")


engine = sa.create_engine(URL)


def check_objects_are_stored():
    Base.metadata.create_all(engine)
    Base.metadata.create_all(engine)
    with Session(engine) as session:
        books = [Book(title="Emma", price=Decimal("9.99"), tags=["novel"]), Book(title="Persuasion", price=5)]
        authors = [
            Author(name="Austen", profile={"born": 1775}, books=books),
            Author(name="Homer"),
            Author(name="Woolf", books=[Book(title="Orlando", price=12)]),
        ]
        session.add_all(authors)
        session.commit()
        expect([author.id for author in authors], [1, 2, 3])
        assert authors[0].joined.tzinfo is not None


def check_queries():
    with Session(engine) as session:
        names = lambda *conditions: session.scalars(select(Author.name).where(*conditions).order_by(Author.id)).all()
        for load in (joinedload, selectinload):
            session.expunge_all()
            authors = session.scalars(select(Author).options(load(Author.books)).order_by(Author.name).limit(2))
            expect([[book.title for book in author.books] for author in authors.unique()], [["Emma", "Persuasion"], []])
        totals = select(Author.name, func.count(Book.id), func.sum(Book.price)).outerjoin(Book).group_by(Author.id)
        expect(
            session.execute(totals.having(func.count(Book.id) != 1).order_by(Author.name)).all(),
            [("Austen", 2, Decimal("14.99")), ("Homer", 0, None)],
        )
        expect(names(Author.books.any(Book.price > 10)), ["Woolf"])
        expect(names(Author.name.ilike("%O%"), Author.id.in_([1, 2])), ["Homer"])
        expect(names(Author.profile["born"].as_integer() < 1800), ["Austen"])
        expect(names(Author.id.in_(select(Book.author_id).where(Book.tags.contains(["novel"])))), ["Austen"])
        cheap = select(Book.title).where(Book.price < select(func.avg(Book.price)).scalar_subquery()).cte()
        both = sa.union(select(cheap.c.title), select(Author.name).where(Author.id == 2)).order_by("title")
        expect(session.scalars(both).all(), ["Homer", "Persuasion"])


def check_changes_and_constraints():
    with Session(engine) as session:

        def add(row):
            with session.begin_nested():
                session.add(row)

        for row in [Author(name="Homer"), Book(author_id=9, title="", price=1), Book(author_id=1, title="", price=-1)]:
            refused(lambda: add(row), sa.exc.IntegrityError)
        upsert = insert(Author).values(name="Homer", profile={"blind": True})
        upsert = upsert.on_conflict_do_update(index_elements=["name"], set_={"profile": upsert.excluded.profile})
        expect(session.execute(upsert.returning(Author.id, Author.profile)).one(), (2, {"blind": True}))
        double = sa.update(Book).where(Book.author_id == Author.id, Author.name == "Woolf").values(price=Book.price * 2)
        expect(session.execute(double).rowcount, 1)
        session.delete(session.get(Author, 1, with_for_update=True))
        session.commit()
        expect(session.execute(select(Book.title, Book.price)).all(), [("Orlando", 24)])


def check_reflection():
    inspector = sa.inspect(engine)
    expect(sorted(inspector.get_table_names()), ["authors", "books"])
    columns = inspector.get_columns("books")
    expect(
        [(column["name"], column["type"].compile(engine.dialect), column["nullable"]) for column in columns],
        [
            ("id", "BIGINT", False),
            ("author_id", "INTEGER", False),
            ("title", "TEXT", False),
            ("price", "NUMERIC(6, 2)", False),
            ("tags", "TEXT[]", True),
        ],
    )
    expect(columns[0]["identity"]["start"], 1)
    expect(
        [column["default"] for column in inspector.get_columns("authors")],
        ["nextval('authors_id_seq'::regclass)", None, None, "now()", None],
    )
    expect(inspector.get_pk_constraint("books")["constrained_columns"], ["id"])
    [key] = inspector.get_foreign_keys("books")
    expect(
        (key["constrained_columns"], key["referred_table"], key["referred_columns"], key["options"]),
        (["author_id"], "authors", ["id"], {"ondelete": "CASCADE"}),
    )
    expect(
        [(index["name"], index["column_names"]) for index in inspector.get_indexes("books")],
        [("by_title", ["title", "price"])],
    )
    expect([unique["column_names"] for unique in inspector.get_unique_constraints("authors")], [["name"]])
    expect([check["name"] for check in inspector.get_check_constraints("books")], ["not_negative"])

    # The reflected definitions are complete enough to create the tables again.
    reflected = sa.MetaData()
    reflected.reflect(engine)
    reflected.drop_all(engine)
    expect(sa.inspect(engine).get_table_names(), [])
    reflected.create_all(engine)
    check_objects_are_stored()


run_checks(globals())
