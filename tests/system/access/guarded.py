"""A cluster with passwords and both secrets. Each start of a node rewrites its file, as the Helm chart does."""

import shutil

from admin import admin_tool
from cluster import PEER_PORT_OFFSET, StandaloneProxy, free_ports, wait_for
from resp import Closed
from sessions.failures import leader_of, wait_until_whole
from settings.configured import Configured

ADMIN = ("admin", "word-of-admin")
KEYS = ("a", "b", "c")  # with three shards, each has one
VALUE = b"confidential"


def reads(connection, key="a"):
    """Returns whether the client gets the value. A follower gives it too."""
    try:
        return connection.call("GET", key).value == VALUE
    except (OSError, Closed):
        return False


class Guarded(Configured):
    """`shards` groups of three nodes. `lines` has the directives that a test may change, by name."""

    def __init__(self, shards=1, **lines):
        super().__init__(0, logins=[ADMIN])
        self.groups = []
        self.lines = {"requirepass": "word-0", "cluster-secret": "cluster-0", "proxy-secret": "proxy-0", **lines}
        for shard in range(shards):
            ports = free_ports(3)
            members = ",".join(f"{i}=127.0.0.1:{port}@{port + PEER_PORT_OFFSET}" for i, port in enumerate(ports, 1))
            fixed = [f"initial-cluster {members}", "election-timeout 1000", "bootstrap no",
                     f"user {ADMIN[0]} on >{ADMIN[1]} ~* &* +@all"]
            if shard:
                fixed += ["initial-slots none", f"meet 127.0.0.1:{self.nodes[0].port}"]
            self.groups.append([self.add_node(port, [f"node-id {i}", *fixed], ()) for i, port in enumerate(ports, 1)])

    def start(self):
        for node in self.nodes:
            self.start_node(node)
        self.wait_until_waiting()
        self.admin("bootstrap", "--nodes", ",".join(f"127.0.0.1:{group[0].port}" for group in self.groups))
        if len(self.groups) > 1:
            wait_for(lambda: len(self.admin("shard", "list", status=None).get("shards", ())) == len(self.groups),
                     "shards")
            self.admin("shard", "rebalance")
        self.wait_whole()
        with self.nodes[0].connect("proxy") as connection:
            for key in KEYS:
                connection.ask("SET", key, VALUE)

    def start_node(self, node, stale=None):
        """The directives in `stale` replace those of `lines` for this start."""
        node.write(*(f"{name} {value}" for name, value in {**self.lines, **(stale or {})}.items() if value))
        node.start()

    def wait_until_waiting(self):
        def waits(node):
            with node.connect() as connection:
                return connection.info("raft").get("raft_role") == "waiting"
        wait_for(lambda: all(map(waits, self.nodes)), "waiting nodes")

    def wait_whole(self):
        for group in self.groups:
            wait_until_whole(group)

    def admin(self, *words, status=0):
        return admin_tool.ask("--user", ADMIN[0], "-a", ADMIN[1], *words, at=self.nodes[0], status=status)

    def command(self, *words, node=None):
        """Runs a command as the administrator at a main port, and repeats it while the cluster has no answer."""
        node = node or leader_of(self.groups[0])
        return wait_for(lambda: [node.ask(*words)], f"success of {words}", 60)[0]

    def set_everywhere(self, **values):
        """Changes secrets on all nodes and in their future files. An underscore in a name stands for a hyphen."""
        named = {name.replace("_", "-"): value for name, value in values.items()}
        self.lines.update(named)
        for node in self.nodes:
            node.ask("CONFIG", "SET", *(word for pair in named.items() for word in pair))

    def restore(self, backup):
        """Loses all disks, and restores the backup on nodes with the present `lines`. Returns the tool's result."""
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            shutil.rmtree(node.directory)
            self.start_node(node)
        self.wait_until_waiting()
        nodes = (word for group in self.groups for word in ("--nodes", f"127.0.0.1:{group[0].port}"))
        result = self.admin("restore", backup, *nodes, "--yes")
        self.wait_whole()
        return result

    def proxy(self):
        """Returns a standalone proxy that is not started yet. It reads its secret from `proxy.secret_file`."""
        proxy = StandaloneProxy(self.groups[0])
        proxy.secret_file = proxy.directory / "secret"
        proxy.secret_file.write_text(self.lines["proxy-secret"] + "\n")
        file = proxy.directory / "proxy.conf"
        file.write_text(f"proxy-secret-file {proxy.secret_file}\n")
        proxy.command.insert(2, str(file))
        return proxy
