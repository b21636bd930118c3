"""Helps the programs that test HDFS: makes clients of hdfs-native and tokens, and speaks both protocols by itself.

The raw client names the fields of a message by their numbers in Hadoop's `.proto` files."""

import base64
import contextlib
import functools
import hashlib
import hmac
import itertools
import os
import re
import socket
import struct
import tempfile
import threading
import time
import uuid
import zlib

import hdfs_native

from helpers.checks import expect, refused, soon

MIB = 1 << 20
PROTOCOL = "org.apache.hadoop.hdfs.protocol.ClientProtocol"
CONTEXT_CALL, SASL_CALL = -3, -33
WRITE_BLOCK, READ_BLOCK = 80, 81
# Calls and transfers share the first two statuses.
SUCCESS, ERROR, FATAL = 0, 1, 2
ERROR_CHECKSUM, ERROR_ACCESS_TOKEN, ERROR_UNSUPPORTED = 2, 5, 7
STAGE_RECOVERY, STAGE_CREATE = 3, 6
_tokens, _tokens_lock = {}, threading.Lock()


def addresses():
    return os.environ["HOLDFAST_HDFS"].split(",")


def vlong(number):
    """Encodes a number that is not negative as Hadoop's `Writable` does."""
    size = (number.bit_length() + 7) // 8
    return bytes([number]) if number < 128 else bytes([144 - size]) + number.to_bytes(size, "big")


def text(content):
    return vlong(len(content)) + content


def delegation_token(user, key, lifetime_s=86_400):
    """Returns the identifier and the password of a token. A negative lifetime gives a token that has expired."""
    dates = b"".join(vlong(int((time.time() + offset_s) * 1000)) for offset_s in (-7200, lifetime_s))
    identifier = b"\0" + text(user.encode()) + text(b"") + text(b"") + dates + vlong(0) + vlong(0)
    return identifier, hmac.digest(key.encode(), identifier, "sha256")


@functools.cache
def _token_folder():
    folder = tempfile.TemporaryDirectory(prefix="hdfs-tokens-")
    os.environ["HADOOP_TOKEN_FILE_LOCATION"] = f"{folder.name}/tokens"
    return folder


def _nameservice_of(login):
    """Adds a token to the token file, and returns the nameservice that selects the token.

    hdfs-native reads the one file of the process at each new connection. So each login needs its own nameservice."""
    with _tokens_lock:
        if login not in _tokens:
            _tokens[login] = f"login{len(_tokens)}", delegation_token(*login)
            folder = _token_folder().name
            with open(f"{folder}/new", "wb") as file:
                file.write(b"HDTS\0" + vlong(len(_tokens)))
                for name, token in _tokens.values():
                    service = f"ha-hdfs:{name}".encode()
                    file.writelines(map(text, [service, *token, b"HDFS_DELEGATION_TOKEN", service]))
                file.write(vlong(0))
            os.replace(f"{folder}/new", f"{folder}/tokens")
        return _tokens[login][0]


def client(at=None, login=None):
    """Returns a client of hdfs-native that tries the addresses in their order. `login` is (user, Hadoop key)."""
    at = at or addresses()
    if len(at) == 1 and not login:
        return hdfs_native.Client(f"hdfs://{at[0]}")
    name = _nameservice_of(tuple(login)) if login else "cluster"
    if login:
        # A server without logins asks for this name instead of the token.
        os.environ["HADOOP_USER_NAME"] = login[0]
    config = {f"dfs.namenode.rpc-address.{name}.n{number}": address for number, address in enumerate(at)}
    config[f"dfs.ha.namenodes.{name}"] = ",".join(f"n{number}" for number in range(len(at)))
    config["hadoop.security.authentication"] = "token" if login else "simple"
    return hdfs_native.Client(f"hdfs://{name}", config)


def write(hdfs, path, content, **options):
    with hdfs.create(path, hdfs_native.WriteOptions(**options)) as file:
        file.write(content)


def append(hdfs, path, content):
    with hdfs.append(path) as file:
        file.write(content)


def read(hdfs, path):
    return hdfs.read(path).read()


def names(hdfs, path):
    return [status.path.rsplit("/", 1)[1] for status in hdfs.list_status(path)]


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def zigzag(number):
    return number << 1 ^ number >> 63


def encode(message):
    """Encodes {field number: value}. A list is a repeated field, None is left out, and bytes stay as they are."""
    if not isinstance(message, dict):
        return message.encode() if isinstance(message, str) else message
    return b"".join(
        varint(key << 3) + varint(value) if isinstance(value, int) else varint(key << 3 | 2) + sized(value)
        for key, values in message.items()
        for value in (values if isinstance(values, list) else [values])
        if value is not None
    )


def sized(message):
    encoded = encode(message)
    return varint(len(encoded)) + encoded


def take_varint(take):
    byte = take(1)[0]
    return byte if byte < 128 else byte & 127 | take_varint(take) << 7


class Cursor:
    """Hands out the bytes of a message piece by piece."""

    def __init__(self, content):
        self.content, self.offset = content, 0

    def take(self, size):
        self.offset += size
        return self.content[self.offset - size : self.offset]

    def take_sized(self):
        return self.take(take_varint(self.take))


def repeated(message, number):
    """Returns all values of a field. Strings and inner messages stay bytes."""
    cursor, values = Cursor(message), []
    while cursor.offset < len(message):
        key, kind = divmod(take_varint(cursor.take), 8)
        if kind in (1, 5):
            value = int.from_bytes(cursor.take(8 if kind == 1 else 4), "little")
        else:
            value = cursor.take_sized() if kind == 2 else take_varint(cursor.take)
        if key == number:
            values.append(value)
    return values


def field(message, *numbers):
    """Follows field numbers into inner messages. Returns None if a field is missing."""
    for number in numbers:
        message = (repeated(message or b"", number) or [None])[-1]
    return message


class Connection(contextlib.AbstractContextManager):
    def __init__(self, at=None):
        host, port = (at or addresses()[0]).rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.send = self.socket.sendall

    def __exit__(self, *_):
        self.socket.close()

    def take(self, size):
        content = b""
        while len(content) < size:
            if not (more := self.socket.recv(size - len(content))):
                raise ConnectionError("the server has closed the connection")
            content += more
        return content

    def await_close(self):
        """Skips all that the server sends, until the server closes the connection."""
        with self, contextlib.suppress(ConnectionError):
            while self.socket.recv(MIB):
                pass


class RpcError(Exception):
    def __init__(self, header):
        self.status, self.java_class = field(header, 2), (field(header, 4) or b"").decode()
        super().__init__(self.status, self.java_class, field(header, 5))


def fails(java_class, call, status=ERROR):
    """Checks that a raw call fails with this status, and with a class whose name ends with `java_class`."""
    error = refused(call, RpcError)
    assert error.status == status and error.java_class.endswith(java_class), f"{error}, wanted {status}, {java_class}"


class Rpc(Connection):
    """Makes calls. With a token, the connection begins with a login. `greeting` replaces the whole beginning."""

    def __init__(self, at=None, token=None, client_id=None, greeting=None):
        super().__init__(at)
        self.client_id, self.call_ids = client_id or uuid.uuid4().bytes, itertools.count()
        self.name = f"raw-{self.client_id.hex()}"
        self.send(greeting or b"hrpc\x09\0" + (b"\xdf" if token else b"\0"))
        if token:
            self.log_in(*map(base64.b64encode, token))
        if not greeting:
            user = None if token else {1: os.environ.get("HADOOP_USER_NAME", "raw")}
            self.send(self.frame(CONTEXT_CALL, {2: user, 3: PROTOCOL}, retry_count=-1))

    def log_in(self, user, password):
        """Answers the challenge of DIGEST-MD5 (RFC 2831), and checks that the server knows the password too."""
        self.send(self.frame(SASL_CALL, {2: 1}, retry_count=-1))
        offer = next(offer for offer in repeated(self.answer(), 4) if field(offer, 1) == b"TOKEN")
        nonce, own_nonce = re.search(rb'nonce="([^"]*)"', field(offer, 5))[1], uuid.uuid4().hex.encode()
        md5 = lambda *parts: hashlib.md5(b":".join(parts)).hexdigest().encode()
        secret = md5(hashlib.md5(b":".join([user, b"default", password])).digest(), nonce, own_nonce)
        proof = lambda method: md5(secret, nonce, b"00000001", own_nonce, b"auth", md5(method, b"/default"))
        response = (
            b'charset=utf-8,username="%s",realm="default",nonce="%s",nc=00000001,cnonce="%s",'
            b'digest-uri="/default",response=%s,qop=auth' % (user, nonce, own_nonce, proof(b"AUTHENTICATE"))
        )
        choice = {1: "TOKEN", 2: "DIGEST-MD5", 3: "", 4: "default"}
        self.send(self.frame(SASL_CALL, {2: 2, 3: response, 4: choice}, retry_count=-1))
        expect(field(self.answer(), 3), b"rspauth=" + proof(b""), "the proof of the server")

    def frame(self, call_id, *messages, retry_count=0):
        header = {1: 2, 2: 0, 3: zigzag(call_id), 4: self.client_id, 5: zigzag(retry_count)}
        content = b"".join(map(sized, [header, *messages]))
        return struct.pack(">I", len(content)) + content

    def request(self, method, arguments, call_id=None, retry_count=0):
        call_id = next(self.call_ids) if call_id is None else call_id
        return self.frame(call_id, {1: method, 2: PROTOCOL, 3: 1}, arguments, retry_count=retry_count)

    def answer(self):
        cursor = Cursor(self.take(int.from_bytes(self.take(4), "big")))
        header = cursor.take_sized()
        if field(header, 2) != SUCCESS:
            raise RpcError(header)
        return cursor.take_sized()

    def call(self, method, arguments, **options):
        self.send(self.request(method, arguments, **options))
        return self.answer()

    def create_arguments(self, path):
        """Returns the arguments of a `create` that overwrites, and makes missing parents."""
        return {1: path, 2: {1: 0o644}, 3: self.name, 4: 3, 5: True, 6: 3, 7: 64 * MIB}

    def begin_file(self, path):
        """Creates a file, and returns its first block."""
        file_id = field(self.call("create", self.create_arguments(path)), 1, 13)
        return Block(field(self.call("addBlock", {1: path, 2: self.name, 5: file_id}), 1), path, file_id)

    def complete(self, block, length):
        arguments = {1: block.path, 2: self.name, 3: block.extended(length), 4: block.file_id}
        soon("the file is complete", lambda: field(self.call("complete", arguments), 1))

    def first_block(self, path):
        return Block(repeated(field(self.call("getBlockLocations", {1: path, 2: 0, 3: 1 << 40}), 1), 2)[0], path)

    def close_by(self, method, arguments):
        """Calls `truncate` or `recoverLease`, and waits until the file is closed."""
        if not field(self.call(method, arguments), 1):
            soon("the file is closed", lambda: field(self.call("isFileClosed", {1: arguments[1]}), 1))

    def truncate(self, path, length):
        self.close_by("truncate", {1: path, 2: length, 3: self.name})


class Block:
    """Holds the parts of a `LocatedBlockProto`, and begins transfers."""

    def __init__(self, located, path, file_id=None):
        self.pool, self.id, self.stamp, self.length = (field(located, 1, number) for number in (1, 2, 3, 4))
        self.nodes, self.token, self.path, self.file_id = repeated(located, 3), field(located, 5), path, file_id
        self.addresses = [f"{field(node, 1, 1).decode()}:{field(node, 1, 4)}" for node in self.nodes]
        self.storage_ids = repeated(located, 8)

    def extended(self, length):
        return {1: self.pool, 2: self.id, 3: self.stamp, 4: length}

    def header(self, token, length):
        return {1: {1: self.extended(length), 2: token or self.token}, 2: "raw"}

    def reader(self, offset, length, token=None):
        return Transfer(self.addresses[0], READ_BLOCK, {1: self.header(token, self.length), 2: offset, 3: length})

    def writer(self, token=None, only_at=None, new_stamp=None, length=0):
        """Begins a pipeline through all nodes, or to the node `only_at`. `new_stamp` continues after `length` bytes."""
        targets = [] if only_at else self.nodes[1:]
        return Transfer(
            only_at or self.addresses[0],
            WRITE_BLOCK,
            {
                1: self.header(token, length),
                2: targets,
                4: STAGE_RECOVERY if new_stamp else STAGE_CREATE,
                5: 1 + len(targets),
                6: length,
                7: length,
                8: new_stamp or self.stamp,
                9: {1: 1, 2: 512},
                12: [1] * len(targets),
            },
        )


class Transfer(Connection):
    """Sends an operation on a block, and then sends or receives packets."""

    def __init__(self, at, operation, arguments):
        super().__init__(at)
        self.packet_numbers = itertools.count()
        self.send(struct.pack(">HB", 28, operation) + sized(arguments))

    def status(self):
        self.response = self.take(take_varint(self.take))
        return field(self.response, 1)

    def accepted(self):
        expect(self.status(), SUCCESS, "the status of the operation")
        return self

    def packet(self, offset, content, checksums=None):
        """Returns a packet with checksums of the type CRC32. A packet without content ends the block."""
        pieces = (content[start : start + 512] for start in range(0, len(content), 512))
        checksums = checksums or b"".join(struct.pack(">I", zlib.crc32(piece)) for piece in pieces)
        number = next(self.packet_numbers)
        header = struct.pack("<BqBqB?Bi", 0x09, offset, 0x11, number, 0x18, not content, 0x25, len(content))
        return struct.pack(">IH", 4 + len(checksums) + len(content), len(header)) + header + checksums + content

    def ack(self):
        """Returns the first status in the next ack that is not SUCCESS, or else SUCCESS."""
        replies = repeated(self.take(take_varint(self.take)), 2)
        assert replies, "an ack has no status"
        return next(filter(None, replies), SUCCESS)

    def write(self, offset, content, checksums=None):
        self.send(self.packet(offset, content, checksums))
        return self.ack()

    def read(self):
        """Returns the data of all packets. The data begins at a multiple of 4,096."""
        content = b""
        while True:
            length, header_length = struct.unpack(">IH", self.take(6))
            header, rest = self.take(header_length), self.take(length - 4)
            content += rest[len(rest) - field(header, 4) :]
            if field(header, 3):
                return content
