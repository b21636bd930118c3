"""Helpers of the test programs that need nothing but Python: checks of results, waiting, and free ports."""

import faulthandler
import os
import random
import socket
import subprocess
import sys
import time


def end_if_hanging():
    """Ends this program shortly before the limit in `harness/program.rs`, and prints where it hangs."""
    faulthandler.dump_traceback_later(float(os.environ.get("HOLDFAST_PROGRAM_LIMIT_S", "390")), exit=True)


def expect(got, wanted, what=""):
    if got != wanted:
        raise AssertionError(f"{what}: got {shown(got)}, wanted {shown(wanted)}")


def expect_in(text, *parts):
    for part in parts:
        if part not in text:
            raise AssertionError(f"{part!r} is not in:\n{text}")


def output_of(*command, **options):
    """Runs a program, which must succeed, and returns its standard output."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", **options)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))} fails:\n{done.stdout}{done.stderr}")
    return done.stdout


def shown(value):
    """Returns a value as readable text. A long text is shortened in the middle."""
    text = repr(value)
    return text if len(text) <= 300 else f"{text[:140]} ... {text[-140:]}"


def refused(call, kind, *texts):
    """Checks that `call` raises an error of the type `kind` that contains each of `texts`. Returns the error."""
    try:
        answer = call()
    except kind as error:
        for text in texts:
            if text not in str(error):
                raise AssertionError(f"{text!r} is not in {error!r}") from error
        return error
    raise AssertionError(f"no error, but {answer!r}")


def time_limit_s(stated_s):
    """Returns the limit for a wait that should end within `stated_s`, by the rule of `harness/limits.rs`."""
    return stated_s if "HOLDFAST_CHECK_DELAYS" in os.environ else max(stated_s, 180)


def soon(what, probe, limit_s=20):
    """Waits until `probe` returns a true value, and returns this value."""
    deadline = time.monotonic() + time_limit_s(limit_s)
    while not (found := probe()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out: {what}")
        time.sleep(0.05)
    return found


def say(*words):
    print(*words, flush=True)


def wait_for_line(wanted):
    line = sys.stdin.readline().strip()
    expect(line, wanted, "the line on standard input")


def change_cluster(request):
    """Has `cargo xtask application` change the cluster: `kill the leader` or `restart the node`. Does nothing if the
    cluster has only one node."""
    if "HOLDFAST_FAILOVER" in os.environ:
        say(request)
        wait_for_line("done")


_reservations = []


def free_port():
    """Returns a free port. The port is below the range that the kernel uses for outgoing connections, so that it is
    still free when a stopped server starts again. It is above the ports of `ports.rs`, and reserved like them."""
    while True:
        port = random.randrange(24_000, 32_768)
        with socket.socket() as probe, socket.socket(type=socket.SOCK_DGRAM) as reservation:
            try:
                reservation.bind(("127.0.0.1", port))
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            _reservations.append(reservation.dup())
            return port
