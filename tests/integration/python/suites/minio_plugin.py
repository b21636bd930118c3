"""A pytest plugin that runs the functional tests of minio-py. Each runs with and without TLS.

`cargo xtask suite` uses it, and starts the server. The tests themselves are unchanged. Their own `main` would stop at
the first failure, so the fixture `log_entry` replaces it."""

import os

import pytest
from minio import Minio

pytest_plugins = ["suites.report", "suites.time_limit"]

os.environ["SSL_CERT_FILE"] = os.path.abspath("node-1/tls/ca.pem")


def pytest_configure(config):
    config.addinivalue_line("python_files", "tests.py")


@pytest.fixture(params=["http", "https"])
def log_entry(request, tmp_path):
    tests = request.module
    tests._client = Minio(os.environ["HOLDFAST_S3"], "any", "any", secure=request.param == "https")
    tests._is_aws = False
    for name, megabytes in [("_test_file", 1), ("_large_file", 11)]:
        (tmp_path / name).write_bytes(os.urandom(megabytes << 20))
        setattr(tests, name, str(tmp_path / name))
    return {}
