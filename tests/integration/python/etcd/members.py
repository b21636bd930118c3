"""The program `etcdctl`, unmodified, adds a third member to two nodes, and removes it again. The node of this member
starts when this program prints `added`.

Argument: the address of the new node for other nodes."""

import sys

from helpers.common import expect, refused, say, wait_for_line
from helpers.etcd_clients import EtcdctlError, etcdctl, matches

URL = f"https://{sys.argv[1]}"


def members():
    """Returns what `etcdctl` prints about each member, by its id."""
    return {member: rest for member, *rest in (line.split(", ") for line in etcdctl("member list").splitlines())}


expect(len(members()), 2)
added = matches(
    f"member add third --learner --peer-urls={URL}",
    # Older versions of `etcdctl` do not mention learners here.
    r'Member +([0-9a-f]+) added (?:as learner )?to cluster +([0-9a-f]+)\n\nETCD_NAME="third"\n'
    rf'ETCD_INITIAL_CLUSTER="node-1=https://.*,node-2=https://.*,third={URL}"\n(?:.|\n)*',
)
member, cluster = added.groups()
expect(members()[member], ["unstarted", "", URL, "", "true"])
for line, error in [
    (f"member promote {member}", "can only promote a learner member which is in sync with leader"),
    (f"member add fourth --peer-urls={URL}", "etcdserver: Peer URLs already exists"),
]:
    refused(lambda: etcdctl(line), EtcdctlError, error)
say("added")
wait_for_line("joined")

status, name, peer_url, _, is_learner = members()[member]
expect((status, name, peer_url, is_learner), ("started", "node-3", URL, "false"))
expect(etcdctl("put joined yes"), "OK")
refused(lambda: etcdctl(f"member promote {member}"), EtcdctlError, "can only promote a learner member")
matches(f"member update {member} --peer-urls={URL}", f"Member +{member} updated in cluster +{cluster}")
matches(f"member remove {member}", f"Member +{member} removed from cluster +{cluster}")
expect(member in members(), False)
refused(lambda: etcdctl(f"member remove {member}"), EtcdctlError, "etcdserver: member not found")
expect(etcdctl("get joined"), "joined\nyes")
say("done")
