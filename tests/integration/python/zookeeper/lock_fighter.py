"""Runs a program several times in one process. Arguments: PROGRAM ROUNDS"""

import runpy
import sys

from helpers import common  # noqa: F401 - sets the time limit

for _ in range(int(sys.argv[2])):
    runpy.run_path(sys.argv[1], run_name="__main__")
common.say("done")
