"""Settings that make Django's own tests use Holdfast, and write their outcomes like `suites/report.py`.

`cargo xtask suite` uses them, and starts the server. The tests and Django's backend for PostgreSQL are unchanged."""

import os
import unittest

from django.test.runner import DiscoverRunner

from suites import report

HOST, PORT = os.environ["HOLDFAST_POSTGRESQL"].rsplit(":", 1)
SERVER = {"ENGINE": "django.db.backends.postgresql", "HOST": HOST, "PORT": PORT, "USER": "postgres"}
DATABASES = {alias: {**SERVER, "NAME": f"django_{alias}"} for alias in ["default", "other"]}
TEST_RUNNER = f"{__name__}.Runner"

# The tests expect the values of their own file `test_sqlite.py`.
SECRET_KEY = "django_tests_secret_key"
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = False


class Result(unittest.TextTestResult):
    """Writes the report at the end of the run. A test fails if one of its subtests fails."""

    def addSuccess(self, test):
        super().addSuccess(test)
        report.OUTCOMES[test.id()] = ("passed", "")

    def stopTestRun(self):
        super().stopTestRun()
        skipped = self.skipped + [(test, "the suite expects it to fail") for test, _ in self.expectedFailures]
        failed = self.errors + self.failures + [(test, "passes unexpectedly") for test in self.unexpectedSuccesses]
        for outcome, tests in ("skipped", skipped), ("failed", failed):
            for test, text in reversed(tests):
                name = getattr(test, "test_case", test).id()
                report.OUTCOMES[name] = (outcome, first_error(text))
        report.pytest_sessionfinish()


def first_error(text):
    """Returns the first error of a traceback. Later errors mostly say that the transaction has failed."""
    return next((line for line in text.splitlines() if not line.startswith((" ", "Traceback"))), text)


class Runner(DiscoverRunner):
    def get_resultclass(self):
        return Result
