"""A pytest plugin that fails a test if one of its phases takes longer than PHASE_LIMIT_S."""

import contextlib
import signal
import threading

import pytest

PHASE_LIMIT_S = 300


def fail_test(*_):
    pytest.fail(f"took longer than {PHASE_LIMIT_S} s", pytrace=False)


@contextlib.contextmanager
def time_limit():
    """Interrupts the main thread after the time limit. The tests of cqlsh need the timers of the process themselves."""
    main = threading.main_thread().ident
    timer = threading.Timer(PHASE_LIMIT_S, signal.pthread_kill, (main, signal.SIGUSR1))
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


def limited():
    with time_limit():
        return (yield)


signal.signal(signal.SIGUSR1, fail_test)
pytest_runtest_setup = pytest_runtest_call = pytest_runtest_teardown = pytest.hookimpl(wrapper=True)(limited)
