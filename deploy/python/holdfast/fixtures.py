"""Defines the fixtures, which pytest finds through the package's entry point."""

import sys

import pytest

from holdfast.node import Node


@pytest.fixture(scope="session")
def holdfast_template():
    """The node whose data each test begins with. Override this fixture to add data or options."""
    with Node() as node:
        yield node


@pytest.fixture
def holdfast(holdfast_template):
    """A node with all protocols for this test alone, forked from a snapshot of `holdfast_template`."""
    with holdfast_template.fork() as node:
        yield node
        # pytest shows this output if the test has failed.
        sys.stderr.write(node.log)


@pytest.fixture
def holdfast_environment(holdfast, monkeypatch):
    """Directs libpq and the clients of AWS and Google to the test's node, through environment variables."""
    for name, value in holdfast.environment.items():
        monkeypatch.setenv(name, value)
