"""Costly requests of etcd."""

import contextlib

import grpc
from etcd3 import etcdrpc as rpc

ALL_KEYS = rpc.RequestOp(request_range=rpc.RangeRequest(key=b"costly/", range_end=b"costly0"))


@contextlib.contextmanager
def connect(target):
    """Yields a function that begins a call of the service KV."""
    with grpc.insecure_channel(f"{target.host}:{target.port}") as channel:
        token = (
            rpc.AuthStub(channel)
            .Authenticate(rpc.AuthenticateRequest(name=target.user, password=target.password), 60)
            .token
        )
        yield lambda method, request: getattr(rpc.KVStub(channel), method).future(request, 60, [("token", token)])


def refusals(target, request, times):
    """Sends a transaction several times at once, and checks that the server refuses each."""
    with connect(target) as call:
        for number in range(4):
            call("Put", rpc.PutRequest(key=b"costly/%d" % number, value=bytes(1_000_000))).exception()
        for outcome in [call("Txn", request) for _ in range(times)]:
            assert outcome.exception() and "etcd" in outcome.details(), outcome.code()


def repeated_reads(target):
    """A transaction that only reads returns the same 4 MB 128 times."""
    refusals(target, rpc.TxnRequest(success=[ALL_KEYS] * 128), 8)


def reads_in_an_entry(target):
    """A transaction with a put makes every replica read the same 4 MB 4,032 times while it applies the entry."""
    nested = rpc.RequestOp(request_txn=rpc.TxnRequest(success=[ALL_KEYS] * 64))
    put = rpc.RequestOp(request_put=rpc.PutRequest(key=b"costly"))
    refusals(target, rpc.TxnRequest(success=[put] + [nested] * 63), 8)


def empty_operations(target):
    """Each two bytes of a request become an operation in memory."""
    refusals(target, rpc.TxnRequest(success=[rpc.RequestOp()] * 200_000), 4)


ATTACKS = [repeated_reads, reads_in_an_entry, empty_operations]
