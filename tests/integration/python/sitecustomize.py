"""Keeps the programs of the tests away from Google's metadata server. Python runs this module at its start.

Spanner's client asks that server for its region, also when it talks to an emulator, and has no option against that."""

import socket

resolve = socket.getaddrinfo


def resolve_without_metadata(host, *arguments, **options):
    if host == "metadata.google.internal":
        raise socket.gaierror(socket.EAI_NONAME, "the tests ask no metadata server")
    return resolve(host, *arguments, **options)


socket.getaddrinfo = resolve_without_metadata
