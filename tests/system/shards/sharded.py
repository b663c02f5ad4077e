"""Sharded clusters of real nodes, for any suite: `from shards.sharded import Sharded`."""

import collections
import subprocess
import tempfile
from pathlib import Path

from cluster import PEER_PORT_OFFSET, SERVER, SLOWDOWN, Cluster, Process, free_ports, remove_or_keep, wait_for
from resp import Closed

SLOTS = 16384
NO_SLOTS = ("--initial-slots", "none")

# One line of CLUSTER NODES. `master` is the master's id or "-", and `slots` is a tuple of (first, last).
Listed = collections.namedtuple("Listed", "id port flags master slots")


def call(node, *words):
    """Returns the node's reply as a plain value. An error reply becomes a string that begins with "-"."""
    with node.connect(timeout=30) as connection:
        reply = connection.call(*words)
    return "-" + reply.value.decode() if reply.is_error else reply.plain()


def ask(node, *words):
    """Like `call`, but an error reply raises RuntimeError."""
    with node.connect(timeout=30) as connection:
        return connection.ask(*words)


def node_id(node):
    return ask(node, "CLUSTER", "MYID").decode()


def cluster_info(node):
    return dict(line.split(":", 1) for line in ask(node, "CLUSTER", "INFO").decode().split())


def listed(node):
    """Returns CLUSTER NODES as {port: Listed}, without the flag `myself`."""
    nodes = {}
    for line in ask(node, "CLUSTER", "NODES").decode().splitlines():
        name, address, flags, master, _, _, _, _, *ranges = line.split()
        port = int(address.split("@")[0].rsplit(":", 1)[1])
        slots = tuple((int(text.split("-")[0]), int(text.split("-")[-1])) for text in ranges)
        nodes[port] = Listed(name, port, frozenset(flags.split(",")) - {"myself"}, master, slots)
    return nodes


def redis_cli(*words, program="redis-cli"):
    """Runs `redis-cli --cluster WORDS`, where a node stands for its address. Returns the output, or raises with it."""
    words = [f"127.0.0.1:{word.port}" if isinstance(word, Process) else str(word) for word in words]
    done = subprocess.run([program, "--cluster", *words, "--cluster-yes"], stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120 * SLOWDOWN)
    if done.returncode != 0 or "[ERR]" in done.stdout:
        raise AssertionError(f"{program} --cluster {' '.join(words)} ended with {done.returncode}:\n{done.stdout}")
    return done.stdout


class Sharded:
    """`shards` groups of `size` nodes each that form one cluster and share the slots evenly. Use as a context manager.

    `groups[i]` lists the nodes of the i-th group, and `nodes` those of all groups. The first group is the home shard.
    With `shards=0` the test starts its own groups. `short_timeout` is as for Cluster. With `proxy`, each
    node has a `proxy_port`. `environments` has additional environment variables for each of the first groups.
    """

    def __init__(self, shards=3, size=1, options=(), short_timeout=False, proxy=False, server=SERVER,
                 environments=()):
        self.shards, self.size, self.proxy, self.server = shards, size, proxy, server
        self.environments = iter(environments)
        self.options = [*(() if short_timeout else ("--election-timeout", "5000")), *options]
        self.groups, self.started = [], []

    def __enter__(self):
        self.directory = Path(tempfile.mkdtemp(prefix="redraft-", dir=Cluster.parent_directory))
        Cluster.live.append(self)
        groups = [self.start_group(self.size, *NO_SLOTS, wait=False, server=self.server) for _ in range(self.shards)]
        for i, group in enumerate(groups):
            first, last = i * SLOTS // self.shards, (i + 1) * SLOTS // self.shards - 1
            leader = self.leader(group)
            if self.server != SERVER:  # earlier releases accept ADDSLOTS before they have logged their empty slot table
                wait_for(lambda: cluster_info(leader)["cluster_slots_assigned"] == "0", "empty slot table")
            ask(leader, "CLUSTER", "ADDSLOTSRANGE", first, last)
            if i > 0:
                ask(group[0], "CLUSTER", "MEET", "127.0.0.1", groups[0][0].port)
        if groups:
            self.wait_agreed()
        return self

    def __exit__(self, kind, *_):
        for node in self.started:
            node.kill()
        Cluster.live.remove(self)
        remove_or_keep(self.directory, kind is not None)

    @property
    def nodes(self):
        return [node for group in self.groups for node in group]

    def start_group(self, size=1, *options, wait=True, server=SERVER, prepare=lambda group: None):
        """Starts a group that has met no other, and returns its nodes. Without options it has all slots. `prepare` may
        change the nodes' commands first."""
        ports = free_ports(size)
        members = ",".join(f"{i + 1}=127.0.0.1:{port}@{port + PEER_PORT_OFFSET}" for i, port in enumerate(ports))
        group, environment = [], next(self.environments, None)
        for i, port in enumerate(ports):
            directory = self.directory / f"port{port}"
            command = [server, "--port", port, "--bind", "127.0.0.1", "--dir", directory, "--enable-debug-command",
                       "yes", *Cluster.sizes, *(Cluster.threads if server == SERVER else ())]
            if size > 1:
                command += ["--node-id", i + 1, "--initial-cluster", members]
            proxy_port = free_ports(1)[0] if self.proxy else 0
            if proxy_port:
                command += ["--proxy-port", proxy_port]
            group.append(Process(directory, port, [*command, *self.options, *options], environment))
            group[-1].proxy_port = proxy_port
        prepare(group)
        for node in group:
            node.start()
        self.groups.append(group)
        self.started += group
        if wait:
            self.leader(group)
        return group

    def add_shard(self, size=1, *options):
        """Starts a group without slots that meets the first node, and returns it once all nodes list it."""
        group = self.start_group(size, *NO_SLOTS, "--meet", f"127.0.0.1:{self.nodes[0].port}", *options)
        self.wait_agreed()
        return group

    def drop(self, *nodes):
        """Stops counting nodes as members. Their processes keep running."""
        for group in self.groups:
            group[:] = [node for node in group if node not in nodes]
        self.groups = [group for group in self.groups if group]

    def regroup(self):
        """Rebuilds `groups` from CLUSTER NODES, after nodes have changed shards."""
        lines, groups = listed(self.nodes[0]), {}
        for node in self.nodes:
            line = lines[node.port]
            groups.setdefault(line.id if line.master == "-" else line.master, []).append(node)
        self.groups = list(groups.values())

    def leader(self, group, timeout=60.0):
        """Waits until a node of the group leads and reaches a quorum, and returns it."""
        def find():
            for node in group:
                try:
                    if node.alive and ask(node, "ROLE")[0] == b"master" and ask(node, "DBSIZE") is not None:
                        return node
                except (OSError, Closed, RuntimeError):
                    continue
            return None
        return wait_for(find, "leader", timeout)

    def leaders(self):
        return [self.leader(group) for group in self.groups]

    def wait_agreed(self, timeout=60.0):
        """Waits until the running nodes list the same nodes, masters and slots, and returns that as `listed` does."""
        def agreed():
            views = [listed(node) for node in self.nodes if node.alive]
            shapes = {frozenset(line._replace(flags=None) for line in view.values()) for view in views}
            return len(shapes) == 1 and set(views[0]) == {node.port for node in self.nodes} and views[0]
        return wait_for(agreed, "map on which all nodes agree", timeout)

    def owner(self, key):
        """Returns the leader of the shard that serves the key."""
        node = next(node for node in self.nodes if node.alive)
        slot = ask(node, "CLUSTER", "KEYSLOT", key)
        port = next(line.port for line in listed(node).values()
                    if any(first <= slot <= last for first, last in line.slots))
        return self.leader(next(group for group in self.groups if port in [node.port for node in group]))

    def call(self, *words, start=None):
        """Like the function `call`, but follows -MOVED as a cluster client does."""
        node = start or next(node for node in self.nodes if node.alive)
        for _ in range(10):
            reply = call(node, *words)
            if not (isinstance(reply, str) and reply.startswith("-MOVED")):
                break
            node = next(node for node in self.started if node.port == int(reply.rsplit(":", 1)[1]))
        return reply

    def log_tails(self):
        return "\n".join(f"--- port {node.port} {node.log}\n{node.log_tail(15)}" for node in self.started)
