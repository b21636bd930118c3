"""The costliest requests of each protocol, for `tests/it/isolation.rs`. That test checks that other clients do not
notice them.

The module with the name of a protocol has a list `ATTACKS` of functions. Each gets a `Target`, creates what it needs
with a name that begins with `costly`, and returns within a few seconds. It accepts refusals and closed connections.
"""

from typing import NamedTuple


class Target(NamedTuple):
    host: str
    port: int
    user: str
    password: str
    # False for a user without any grant. True for one who may do everything with the protocol's data.
    is_granted: bool
