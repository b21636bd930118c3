"""A pytest plugin that runs the system tests of `google-cloud-spanner` with the dialect of PostgreSQL.

`cargo xtask suite` uses it, and starts the server. The tests themselves are unchanged. The plugin also runs those that
skip Google's emulator, and fills the database for the tests of chunks."""

import os
import subprocess
import sys

import pytest

pytest_plugins = ["suites.report", "suites.time_limit"]

os.environ.update(
    SPANNER_EMULATOR_HOST=os.environ["HOLDFAST_SPANNER"],
    SPANNER_DATABASE_DIALECT="POSTGRESQL",
    GOOGLE_CLOUD_TESTS_CREATE_SPANNER_INSTANCE="true",
    SKIP_BACKUP_TESTS="true",
)


def pytest_configure(config):
    config.option.asyncio_mode = "auto"


def pytest_sessionstart():
    environment = os.environ | {"GOOGLE_CLOUD_PROJECT": "emulator-test-project", "GOOGLE_CLOUD_NO_PRINT": "true"}
    subprocess.run([sys.executable, "tests/system/utils/populate_streaming.py"], env=environment, check=True)


def pytest_collection_modifyitems(items):
    for item in items:
        item.own_markers = [
            mark for mark in item.own_markers if not mark.kwargs.get("reason", "").startswith("Emulator does not")
        ]


@pytest.hookimpl(tryfirst=True)
def pytest_fixture_setup(fixturedef, request):
    if fixturedef.argname == "not_emulator":
        fixturedef.cached_result = (None, fixturedef.cache_key(request), None)
        return True
