"""The program `etcdctl`, unmodified: it prints the same as with an etcd server."""

import json
import re
import subprocess

from helpers.common import expect, refused, say, soon
from helpers.etcd_clients import ENDPOINT, EtcdctlError, etcdctl, matches, start_etcdctl


def lines_of(process, count):
    return [process.stdout.readline().rstrip("\n") for _ in range(count)]


def stop(process):
    process.terminate()
    process.communicate(timeout=60)


for line, output in [
    ("put foo bar", "OK"),
    ("put foo baz --prev-kv", "OK\nfoo\nbar"),
    ("get foo", "foo\nbaz"),
    ("get foo --rev 2", "foo\nbar"),
    ("put foo2 x", "OK"),
    ("get --prefix foo --print-value-only", "baz\nx"),
    ("get --prefix foo --sort-by VALUE --order DESCEND", "foo2\nx\nfoo\nbaz"),
    ("get --from-key foo --limit 1 --keys-only", "foo"),
    ("get foo foo3 --consistency s --print-value-only", "baz\nx"),
    ("del --prefix foo2 --prev-kv", "1\nfoo2\nx"),
    ("del foo2", "0"),
    ("compaction 4 --physical", "compacted revision 4"),
    ("get foo2 --rev 4", "foo2\nx"),
    ("alarm list", ""),
]:
    expect(etcdctl(line), output, line)
matches("defrag", rf"Finished defragmenting etcd member\[{ENDPOINT}\].*")
for line, error in [
    ("get foo --rev 3", "etcdserver: mvcc: required revision has been compacted"),
    ("compaction 4", "etcdserver: mvcc: required revision has been compacted"),
    ("get foo --rev 1000", "etcdserver: mvcc: required revision is a future revision"),
    ("lease revoke 4711", "etcdserver: requested lease not found"),
    ("member remove 1", "etcdserver: member not found"),
    ("member promote 1", "etcdserver: member not found"),
    ("auth enable", "etcdserver: root user does not exist"),
]:
    refused(lambda: etcdctl(line), EtcdctlError, error)

expect(
    etcdctl("txn", 'value("foo") = "baz"\nversion("none") = "0"\n\nput foo new\nget foo\n\nget none\n\n'),
    "SUCCESS\n\nOK\n\nfoo\nnew",
)
expect(etcdctl("txn", 'mod("foo") < "2"\n\nput foo newer\n\nget foo\n\n'), "FAILURE\n\nfoo\nnew")

lease = matches("lease grant 60", r"lease ([0-9a-f]{16}) granted with TTL\(60s\)")[1]
expect(etcdctl(f"put leased x --lease={lease}"), "OK")
matches(
    f"lease timetolive {lease} --keys",
    rf"lease {lease} granted with TTL\(60s\), remaining\([56]\ds\), attached keys\(\[leased\]\)",
)
expect(etcdctl(f"lease keep-alive --once {lease}"), f"lease {lease} keepalived with TTL(60)")
expect(etcdctl("lease list"), f"found 1 leases\n{lease}")
expect(etcdctl(f"lease revoke {lease}"), f"lease {lease} revoked")
expect(etcdctl(f"lease timetolive {lease}"), f"lease {lease} already expired")
expect(etcdctl("get leased"), "")

started = rf"([0-9a-f]+), started, node-1, https://[0-9.:]+, http://{ENDPOINT}, false"
member = matches("member list", started)[1]
refused(lambda: etcdctl(f"member remove {member}"), EtcdctlError, "it is the only one that is active")
added = matches(
    "member add second --peer-urls=https://10.0.0.2:7071",
    r"Member +([0-9a-f]+) added to cluster +[0-9a-f]+\n\nETCD_NAME=(.|\n)*",
)[1]
matches("member list", rf"{started}\n{added}, unstarted, , https://10\.0\.0\.2:7071, , false")
matches(f"member remove {added}", rf"Member +{added} removed from cluster +[0-9a-f]+")
matches("endpoint status", rf"{ENDPOINT}, [0-9a-f]+, 3\.7\.3, .*[0-9.]+ k?B, .*true, false, \d+, \d+, \d+,.*")
matches("endpoint health", rf"{ENDPOINT} is healthy: successfully committed proposal: took = .*")
matches("endpoint hashkv", rf"{ENDPOINT}, \d+(, \d+)?")

revision = json.loads(etcdctl("put watched one --write-out json"))["header"]["revision"]
watch = start_etcdctl(f"watch --rev {revision} watched")
expect(lines_of(watch, 3), ["PUT", "watched", "one"])
etcdctl("del watched")
expect(lines_of(watch, 3), ["DELETE", "watched", ""])
stop(watch)
watch = start_etcdctl("watch --interactive", stdin=subprocess.PIPE)
watch.stdin.write("watch watched\nprogress\n")
watch.stdin.flush()
expect(lines_of(watch, 1), [f"progress notify: {revision + 1}"])
stop(watch)

# The second client gets the lock when the first one releases it.
holder = start_etcdctl("lock job")
[key, _] = lines_of(holder, 2)
assert re.fullmatch("job/[0-9a-f]+", key), key
waiting = start_etcdctl("lock job printenv ETCD_LOCK_KEY")
soon("the second client waits", lambda: etcdctl("get --prefix job/ --keys-only").count("job/") == 2)
expect(waiting.poll(), None)
stop(holder)
[second_key] = lines_of(waiting, 1)
assert re.fullmatch("job/[0-9a-f]+", second_key) and second_key != key, second_key
expect(waiting.wait(60), 0)

etcdctl("put source/1 one")
mirror = start_etcdctl(f"make-mirror --prefix source/ --dest-prefix copy/ {ENDPOINT}")
soon("existing keys are copied", lambda: etcdctl("get copy/1") == "copy/1\none")
etcdctl("put source/2 two")
soon("new keys are copied", lambda: etcdctl("get copy/2") == "copy/2\ntwo")
stop(mirror)

leader = start_etcdctl("elect boss one")
[key, value] = lines_of(leader, 2)
expect(value, "one")
observer = start_etcdctl("elect --listen boss")
expect(lines_of(observer, 2), [key, "one"])
stop(leader)
stop(observer)
say("done")
