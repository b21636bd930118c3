"""Runs nodes of Holdfast for tests and scripts."""

from holdfast.node import Address, HoldfastError, Node

__all__ = ["Address", "HoldfastError", "Node"]
