"""A pytest plugin that runs those tests of moto for S3 that pass at Amazon. Each runs with and without TLS.

`cargo xtask suite` uses it, and starts the server. The tests themselves are unchanged."""

import os

import pytest

pytest_plugins = ["suites.report", "suites.time_limit"]

os.environ.update(
    MOTO_TEST_ALLOW_AWS_REQUEST="true",
    AWS_ACCESS_KEY_ID="any",
    AWS_SECRET_ACCESS_KEY="any",
    AWS_DEFAULT_REGION="us-east-1",
    AWS_MAX_ATTEMPTS="1",
)
os.environ["AWS_CA_BUNDLE"] = os.environ["REQUESTS_CA_BUNDLE"] = os.path.abspath("node-1/tls/ca.pem")


@pytest.fixture(autouse=True, params=["http", "https"])
def scheme(request, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", f"{request.param}://{os.environ['HOLDFAST_S3']}")


def pytest_collection_modifyitems(items):
    items[:] = [item for item in items if item.get_closest_marker("aws_verified")]
