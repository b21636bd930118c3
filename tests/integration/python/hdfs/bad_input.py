"""Tests bad requests, repeated calls and unusual writers with the raw client.

With the arguments `logins` and a Hadoop key, the program tests tokens and grants instead. The users `admin` and
`granted` have that key, and `granted` may read and write `shared/granted/*`. The program prints `revoke` when `granted`
must lose the grant to read, and `drop` when that user must be dropped. It then waits for `revoked` and `dropped`."""

import contextlib
import random
import struct
import sys

from helpers.checks import expect, refused, say, soon, wait_for_line
from helpers.hdfs_checks import (
    ERROR_ACCESS_TOKEN,
    ERROR_CHECKSUM,
    ERROR_UNSUPPORTED,
    FATAL,
    SASL_CALL,
    SUCCESS,
    Rpc,
    RpcError,
    Transfer,
    addresses,
    client,
    delegation_token,
    encode,
    fails,
    field,
    names,
    read,
    repeated,
    write,
)

KEY = sys.argv[2] if sys.argv[1:2] == ["logins"] else None
CONTENT = random.Random(1).randbytes(3000)
hdfs = client(login=KEY and ("admin", KEY))
rpc = Rpc(token=KEY and delegation_token("admin", KEY))


def status_of(transfer):
    with transfer:
        return transfer.status()


def stored_block(path, caller=rpc):
    write(hdfs, path, CONTENT, overwrite=True)
    return caller.first_block(path)


def errors_keep_the_connection():
    fails("org.apache.hadoop.ipc.RpcNoSuchMethodException", lambda: rpc.call("noSuchMethod", {}))
    # The fields end too early, have an endless number, have an unknown wire type, and are missing.
    for arguments in [b"\x0a\x7f/", b"\x18" + b"\xff" * 11, b"\x0f", b""]:
        fails("", lambda: rpc.call("mkdirs", arguments))
    for path in ["relative", "/bad/../up", "/bad/./here", "/bad/a:b"]:
        fails("", lambda: rpc.call("mkdirs", {1: path, 2: {1: 0o755}, 3: True}))
    expect(field(rpc.call("getFileInfo", {1: "/"}), 1, 1), 1, "the type of the root")


def fatal_errors_close_the_connection():
    length = lambda size: struct.pack(">I", size)
    for greeting, request in [
        (b"hrpc\x0a\0\0", b""),
        (b"hrpc\x09\0\0", length((16 << 10) + 1)),
        (None, length((256 << 10) + 1)),
        (None, length(0xFFFF_FFFF)),
        (None, length(4) + b"\x03\xff\xff\xff"),
        (None, length(2) + b"\x7f\x08"),
    ]:
        connection = Rpc(greeting=greeting)
        connection.send(request)
        fails("", connection.answer, FATAL)
        connection.await_close()


def bad_packets_store_nothing():
    def begin(name):
        writer = rpc.begin_file(f"/bad/{name}").writer().accepted()
        expect(writer.write(0, CONTENT[:1024]), SUCCESS)
        return writer

    with begin("checksum") as writer:
        expect(writer.write(1024, CONTENT[1024:1536], checksums=bytes(4)), ERROR_CHECKSUM)
    with begin("gap") as writer:
        assert writer.write(2048, CONTENT[2048:]) != SUCCESS, "the server accepts a gap"
    heads = {"huge": (0x7FFF_FFFF, 25), "negative": (0xFFFF_FFFF, 25), "short": (3, 25)}
    for name, head in heads.items():
        writer = begin(name)
        writer.send(struct.pack(">IH", *head) + writer.packet(1024, CONTENT[1024:1536])[6:])
        writer.await_close()
    for name in ["checksum", "gap", *heads]:
        Rpc().close_by("recoverLease", {1: f"/bad/{name}", 2: "another"})
        expect(read(hdfs, f"/bad/{name}"), CONTENT[:1024], name)


def bad_operations():
    block = stored_block("/bad/stored")
    with block.reader(600, len(CONTENT) - 600).accepted() as reader:
        expect((field(reader.response, 4, 2) or 0, reader.read()), (0, CONTENT))
    for offset, length in [(0, len(CONTENT) + 1), (len(CONTENT) + 1, 1), (1, (1 << 64) - 1), ((1 << 64) - 1, 2)]:
        assert status_of(block.reader(offset, length)) != SUCCESS, f"the server reads {length} bytes at {offset}"
    expect(status_of(Transfer(block.addresses[0], 99, {})), ERROR_UNSUPPORTED)


def wrong_block_tokens():
    block, other = stored_block("/bad/stored"), stored_block("/bad/other")
    opened, other_opened = rpc.begin_file("/bad/opened"), rpc.begin_file("/bad/other-opened")
    garbage = [encode({1: content, 2: content, 3: "", 4: ""}) for content in [b"", b"\xff" * 40]]
    for token in [*garbage, other.token, other_opened.token]:
        expect(status_of(block.reader(0, 1, token)), ERROR_ACCESS_TOKEN, "a read")
        expect(status_of(opened.writer(token)), ERROR_ACCESS_TOKEN, "a write")
    assert status_of(block.writer()) != SUCCESS, "a read token writes to a closed file"
    with opened.writer().accepted() as writer:
        expect(writer.write(0, CONTENT), SUCCESS)
        assert status_of(rpc.first_block(opened.path).writer()) != SUCCESS, "a read token writes to an open file"


def repeated_calls_have_one_effect():
    def twice(method, arguments, between=lambda: None):
        call_id = next(rpc.call_ids)
        first = rpc.call(method, arguments, call_id=call_id)
        between()
        with Rpc(addresses()[-1], client_id=rpc.client_id) as again:
            return first, again.call(method, arguments, call_id=call_id, retry_count=1)

    first, second = twice("create", rpc.create_arguments("/bad/created"))
    expect(second, first, "create")
    expect(field(rpc.call("getFileInfo", {1: "/bad/created"}), 1, 13), field(first, 1, 13), "the id of the file")
    path = "/bad/repeated"
    write(hdfs, path, b"first")
    for method, arguments in [
        ("rename", {1: path, 2: "/bad/renamed"}),
        ("delete", {1: path, 2: False}),
        ("rename2", {1: path, 2: "/bad/renamed2", 3: True}),
    ]:
        first, second = twice(method, arguments, lambda: write(hdfs, path, method.encode()))
        expect((second, read(hdfs, path)), (first, method.encode()), method)
    expect([read(hdfs, "/bad/renamed"), read(hdfs, "/bad/renamed2")], [b"first", b"delete"])
    # The block token and the order of the nodes may differ.
    first, second = [(field(answer, 1, 1), field(answer, 2)) for answer in twice("append", {1: path, 2: rpc.name})]
    expect(second, first, "append")


def each_packet_goes_to_all_nodes():
    """Writes as HBase does. Each flush inside 512 bytes makes the next packet repeat some bytes."""
    block = rpc.begin_file("/bad/fan-out")
    writers = [block.writer(only_at=address).accepted() for address in block.addresses]
    for start, end in [(0, 700), (512, 800), (512, 3000), (3000, 3000)]:
        for writer in writers:
            writer.send(writer.packet(start, CONTENT[start:end]))
        expect([writer.ack() for writer in writers], [SUCCESS] * len(writers), f"the acks up to {end}")
    # Go's client asks a DataNode for the length of an open file.
    read_block, protocol = rpc.first_block(block.path), "org.apache.hadoop.hdfs.protocol.ClientDatanodeProtocol"
    rpc.send(
        rpc.frame(
            next(rpc.call_ids),
            {1: "getReplicaVisibleLength", 2: protocol, 3: 1},
            {1: read_block.extended(read_block.length)},
        )
    )
    expect(field(rpc.answer(), 1), len(CONTENT), "the visible length")
    rpc.complete(block, len(CONTENT))
    for address in addresses():
        expect(read(client([address]), block.path), CONTENT, address)


def a_stale_writer_is_refused():
    def check_refused(write_stale):
        with contextlib.suppress(ConnectionError):
            assert write_stale() != SUCCESS, "a stale writer can still write"

    block = rpc.begin_file("/bad/stale")
    stale = block.writer().accepted()
    expect(stale.write(0, CONTENT[:1024]), SUCCESS)
    updated = field(rpc.call("updateBlockForPipeline", {1: block.extended(1024), 2: rpc.name}), 1)
    old, stamp = block.extended(1024), field(updated, 1, 3)
    writer = block.writer(field(updated, 5), new_stamp=stamp, length=1024).accepted()
    nodes = [field(node, 1) for node in block.nodes]
    rpc.call("updatePipeline", {1: rpc.name, 2: old, 3: old | {3: stamp}, 4: nodes, 5: block.storage_ids})
    check_refused(lambda: stale.write(1024, bytes(512)))
    with block.writer() as late:
        check_refused(lambda: late.status() or late.write(1024, bytes(512)))
    expect([writer.write(1024, CONTENT[1024:]), writer.write(len(CONTENT), b"")], [SUCCESS] * 2)
    block.stamp = stamp
    rpc.complete(block, len(CONTENT))
    expect(read(hdfs, block.path), CONTENT)


def bad_logins():
    fails("org.apache.hadoop.security.AccessControlException", lambda: Rpc().call("getFileInfo", {1: "/"}), FATAL)
    stolen = delegation_token("admin", KEY)[0], delegation_token("granted", KEY)[1]
    for token in [
        delegation_token("admin", "wrong"),
        delegation_token("nobody", KEY),
        stolen,
        (b"\xff" * 9, b"x"),
        delegation_token("admin", KEY, lifetime_s=-3600),
    ]:
        fails("", lambda: Rpc(token=token), FATAL)
    with Rpc(greeting=b"hrpc\x09\0\xdf") as kerberos:
        kerberos.send(kerberos.frame(SASL_CALL, {2: 1}, retry_count=-1))
        expect([field(offer, 1) for offer in repeated(kerberos.answer(), 4)], [b"TOKEN"], "the offered logins")
        kerberos.send(kerberos.frame(SASL_CALL, {2: 2, 3: b"ticket", 4: {1: "KERBEROS", 2: "GSSAPI"}}, retry_count=-1))
        assert "Kerberos" in str(refused(kerberos.answer, RpcError))


def grants():
    for path in ["/shared/other/secret", "/shared/granted/given", "/private/secret"]:
        write(hdfs, path, CONTENT)
    # With open modes, only the grants can refuse.
    for path in ["/shared", "/shared/other", "/shared/other/secret", "/shared/granted"]:
        hdfs.set_permission(path, 0o777)
    user = client(login=("granted", KEY))
    write(user, "/shared/granted/new", b"mine")
    user.rename("/shared/granted/new", "/shared/granted/mine")
    expect((names(user, "/shared/granted"), read(user, "/shared/granted/given")), (["given", "mine"], CONTENT))
    expect((user.get_file_info("/shared").isdir, names(user, "/")), (True, ["shared"]))
    for call in [
        lambda: names(user, "/shared"),
        lambda: names(user, "/shared/other"),
        lambda: user.read("/shared/other/secret"),
        lambda: user.append("/shared/other/secret"),
        lambda: user.create("/shared/other/new"),
        lambda: user.delete("/shared/other/secret"),
        lambda: user.delete("/shared", recursive=True),
        lambda: user.rename("/shared/other/secret", "/shared/granted/stolen"),
        lambda: user.rename("/shared/granted/mine", "/shared/other/mine"),
    ]:
        refused(call, RuntimeError, "AccessControlException")
    with Rpc(token=delegation_token("granted", KEY)) as raw:
        fails("AccessControlException", lambda: raw.first_block("/shared/other/secret"))
        fails("", lambda: raw.call("concat", {1: "/shared/granted/mine", 2: ["/shared/other/secret"]}))
    expect((names(hdfs, "/shared/other"), read(hdfs, "/shared/other/secret")), (["secret"], CONTENT))


def forged_block_tokens():
    def forgeries(token):
        parts = {number: field(token, number) for number in (1, 2, 3, 4)}
        yield encode(parts | {2: b""})
        for number in (1, 2):
            for at, byte in enumerate(parts[number]):
                yield encode(parts | {number: parts[number][:at] + bytes([byte ^ 1]) + parts[number][at + 1 :]})

    with Rpc(token=delegation_token("granted", KEY)) as user:
        block, opened = stored_block("/shared/granted/file", user), user.begin_file("/shared/granted/forged")
    expect({status_of(block.reader(0, 1, token)) for token in forgeries(block.token)}, {ERROR_ACCESS_TOKEN})
    expect({status_of(opened.writer(token)) for token in forgeries(opened.token)}, {ERROR_ACCESS_TOKEN})
    expect(status_of(stored_block("/shared/other/file").reader(0, 1, block.token)), ERROR_ACCESS_TOKEN)


def block_tokens_end_with_the_grant():
    with Rpc(token=delegation_token("granted", KEY)) as user:
        block, opened = stored_block("/shared/granted/file", user), user.begin_file("/shared/granted/opened")
    expect(status_of(block.reader(0, 1)), SUCCESS)
    say("revoke")
    wait_for_line("revoked")
    soon("the read token is refused", lambda: status_of(block.reader(0, 1)) == ERROR_ACCESS_TOKEN)
    expect(status_of(opened.writer()), SUCCESS)
    say("drop")
    wait_for_line("dropped")
    soon("the write token is refused", lambda: status_of(opened.writer()) == ERROR_ACCESS_TOKEN)
    fails("", lambda: Rpc(opened.addresses[0], delegation_token("granted", KEY)), FATAL)


LOGIN_TESTS = [bad_logins, grants, wrong_block_tokens, forged_block_tokens, block_tokens_end_with_the_grant]
INPUT_TESTS = [
    errors_keep_the_connection,
    fatal_errors_close_the_connection,
    bad_packets_store_nothing,
    bad_operations,
    wrong_block_tokens,
    repeated_calls_have_one_effect,
    each_packet_goes_to_all_nodes,
    a_stale_writer_is_refused,
]
for test in LOGIN_TESTS if KEY else INPUT_TESTS:
    test()
    write(hdfs, f"/normal/{test.__name__}", CONTENT)
    expect(read(hdfs, f"/normal/{test.__name__}"), CONTENT, f"a normal client after {test.__name__}")
say("done")
