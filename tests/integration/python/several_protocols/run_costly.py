"""Sends the costliest requests of a protocol. The arguments are the protocol, a user, its password, and `granted` or
not. With `crowded` as a further one, the node may refuse even what an attack needs for its preparation."""

import importlib
import os
import sys
import time

from costly import Target
from helpers.checks import say
from probes import split

protocol, user, password, grants, *crowded = sys.argv[1:]
target = Target(*split(os.environ[f"HOLDFAST_{protocol.upper()}"]), user, password, grants == "granted")
for attack in importlib.import_module(f"costly.{protocol}").ATTACKS:
    began = time.monotonic()
    try:
        attack(target)
    except (AssertionError, OSError) as refusal:
        if not crowded:
            raise
        print(f"{attack.__name__}: {refusal!r}", file=sys.stderr, flush=True)
    print(f"{attack.__name__}: {time.monotonic() - began:.1f} s", file=sys.stderr, flush=True)
say("done")
