"""A pytest plugin that writes the outcome of each test to the file HOLDFAST_TEST_REPORT.

Each line contains the outcome, the name of the test, and the reason if the test did not pass, separated by tabs. A
file that cannot be imported counts as one failed test."""

import os

# The outcome of each test: the worst outcome of its setup, its call and its teardown.
OUTCOMES = {}


def pytest_collectreport(report):
    if report.failed:
        OUTCOMES[report.nodeid] = ("failed", f"import: {last_line(report)}")


def pytest_runtest_logreport(report):
    if report.failed:
        OUTCOMES[report.nodeid] = ("failed", f"{report.when}: {last_line(report)}")
    elif report.skipped:
        OUTCOMES.setdefault(report.nodeid, ("skipped", str(report.longrepr[-1])))
    elif report.when == "call":
        OUTCOMES.setdefault(report.nodeid, ("passed", ""))


def last_line(report):
    return (report.longreprtext.splitlines() or [""])[-1]


def pytest_sessionfinish():
    with open(os.environ["HOLDFAST_TEST_REPORT"], "w", encoding="utf-8") as file:
        for name, (outcome, reason) in sorted(OUTCOMES.items()):
            print(outcome, name, " ".join(reason.split()), sep="\t", file=file)
