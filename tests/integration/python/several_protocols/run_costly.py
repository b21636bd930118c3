"""Sends the costliest requests of a protocol. The arguments are the protocol, a user, its password, and `granted` or
not."""

import importlib
import os
import sys
import time

from costly import Target
from helpers.checks import say
from probes import split

protocol, user, password, grants = sys.argv[1:]
target = Target(*split(os.environ[f"HOLDFAST_{protocol.upper()}"]), user, password, grants == "granted")
for attack in importlib.import_module(f"costly.{protocol}").ATTACKS:
    began = time.monotonic()
    attack(target)
    print(f"{attack.__name__}: {time.monotonic() - began:.1f} s", file=sys.stderr, flush=True)
say("done")
