"""Alembic migrates a schema with rows up and down, and undoes a migration that fails."""

import pathlib
import tempfile

import sqlalchemy as sa
from alembic import command
from alembic.autogenerate import compare_metadata
from alembic.config import Config
from alembic.migration import MigrationContext

from helpers.checks import expect, refused, say
from helpers.postgresql_checks import URL, connect, rows, value

ENVIRONMENT = """
from alembic import context
with context.config.attributes["engine"].connect() as connection:
    context.configure(connection=connection)
    with context.begin_transaction():
        context.run_migrations()
"""

MIGRATIONS = [
    """
def upgrade():
    op.create_table("users", sa.Column("id", sa.Integer, primary_key=True), sa.Column("name", sa.String(20)),
                    sa.Column("age", sa.Text))
    op.execute("INSERT INTO users (name, age) VALUES ('ann', '30'), ('bob', '30')")

def downgrade():
    op.drop_table("users")
""",
    """
def upgrade():
    op.add_column("users", sa.Column("active", sa.Boolean, nullable=False, server_default=sa.true()))
    op.alter_column("users", "name", new_column_name="login", type_=sa.String(50), nullable=False)
    op.alter_column("users", "age", type_=sa.Integer, postgresql_using="age::integer")
    op.create_unique_constraint("one_login", "users", ["login"])
    op.create_index("by_age", "users", ["age"])
    op.create_table("posts", sa.Column("id", sa.Integer, primary_key=True), sa.Column("user_id", sa.Integer))
    op.create_foreign_key("author", "posts", "users", ["user_id"], ["id"])

def downgrade():
    op.drop_constraint("author", "posts")
    op.drop_table("posts")
    op.drop_index("by_age")
    op.drop_constraint("one_login", "users")
    op.alter_column("users", "age", type_=sa.Text)
    op.alter_column("users", "login", new_column_name="name", type_=sa.String(20), nullable=True)
    op.drop_column("users", "active")
""",
    """
def upgrade():
    op.rename_table("posts", "articles")
    op.create_index("one_age", "users", ["age"], unique=True)
""",
]

model = sa.MetaData()
sa.Table(
    "users",
    model,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("login", sa.String(50), nullable=False),
    sa.Column("age", sa.Integer),
    sa.Column("active", sa.Boolean, nullable=False),
    sa.UniqueConstraint("login", name="one_login"),
    sa.Index("by_age", "age"),
)
sa.Table(
    "posts",
    model,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("user_id", sa.Integer, sa.ForeignKey("users.id", name="author")),
)

engine, db = sa.create_engine(URL), connect()
with tempfile.TemporaryDirectory() as folder:
    versions = pathlib.Path(folder, "versions")
    versions.mkdir()
    pathlib.Path(folder, "env.py").write_text(ENVIRONMENT)
    for number, text in enumerate(MIGRATIONS):
        revisions = f"revision, down_revision = 'v{number + 1}', {repr(f'v{number}') if number else None}"
        (versions / f"v{number + 1}.py").write_text(
            f"import sqlalchemy as sa\nfrom alembic import op\n{revisions}\n{text}"
        )
    config = Config(attributes={"engine": engine})
    config.set_main_option("script_location", folder)

    command.upgrade(config, "v1")
    command.upgrade(config, "v2")
    refused(lambda: command.upgrade(config, "v3"), sa.exc.IntegrityError, "one_age")
    expect(value(db, "SELECT version_num FROM alembic_version"), "v2")
    expect(rows(db, "SELECT * FROM users WHERE age = 30 ORDER BY id"), [(1, "ann", 30, True), (2, "bob", 30, True)])
    with engine.connect() as connection:
        expect(compare_metadata(MigrationContext.configure(connection), model), [], "differences from the model")
    command.downgrade(config, "v1")
    expect(rows(db, "SELECT * FROM users ORDER BY name"), [(1, "ann", "30"), (2, "bob", "30")])
    command.downgrade(config, "base")
    expect(sa.inspect(engine).get_table_names(), ["alembic_version"])
say("done")
