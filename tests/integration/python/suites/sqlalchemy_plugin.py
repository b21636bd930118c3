"""A pytest plugin that runs SQLAlchemy's suite for dialects with Holdfast instead of PostgreSQL.

`cargo xtask suite` uses it, and starts the server. The tests themselves are unchanged."""

import configparser
import os
import sys

import psycopg
import pytest

# The tests are a part of the library, so the library comes from the repository too.
sys.path.insert(0, os.path.abspath("lib"))
pytest.register_assert_rewrite("sqlalchemy.testing.assertions", "sqlalchemy.testing.plugin.pytestplugin")

import sqlalchemy.dialects.postgresql.provision  # noqa: F401 - registers the preparations of the dialect
from sqlalchemy.testing import provision
from sqlalchemy.testing.plugin import plugin_base

pytest_plugins = ["suites.report", "suites.time_limit", "sqlalchemy.testing.plugin.pytestplugin"]

SERVER = "postgres@" + os.environ["HOLDFAST_POSTGRESQL"]


def read_config(_):
    """Replaces the file `setup.cfg` of the repository."""
    plugin_base.file_config = configparser.ConfigParser()
    plugin_base.file_config.read_dict(
        {
            "db": {"default": f"postgresql+psycopg://{SERVER}/test"},
            "sqla_testing": {
                "requirement_cls": "test.requirements:DefaultRequirements",
                "profile_file": "test/profiles.txt",
            },
        }
    )


def pytest_ignore_collect(collection_path):
    return collection_path.name != "test_suite.py"


plugin_base.read_config = read_config

# This step creates the extension `hstore`.
provision.post_configure_engine.for_db("postgresql")(lambda *_: None)

with psycopg.connect(f"postgresql://{SERVER}/postgres", autocommit=True) as connection:
    connection.execute("CREATE DATABASE test")
with psycopg.connect(f"postgresql://{SERVER}/test") as connection:
    connection.execute("CREATE SCHEMA test_schema; CREATE SCHEMA test_schema_2")
