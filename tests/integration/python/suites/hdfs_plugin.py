"""A pytest plugin that runs those tests of the package `hdfs` that need a server of WebHDFS.

`cargo xtask suite` uses it, and starts the server. The tests themselves are unchanged. They work below the user's home
directory, so their bucket is `user`."""

import os

from test.util import _IntegrationTest

pytest_plugins = ["suites.report", "suites.time_limit"]

os.environ["HDFSCLI_TEST_URL"] = f"http://{os.environ['HOLDFAST_WEBHDFS']}"
# Holdfast needs no pause between two tests.
_IntegrationTest.delay = 0


def pytest_collection_modifyitems(items):
    items[:] = [item for item in items if item.cls and issubclass(item.cls, _IntegrationTest)]
