"""Simulated machines for testing how nodes find each other. Each has a network namespace whose addresses can change,
and resolves names from the test's own files. No traffic leaves the host: the test's thread first enters its own network
namespace, and returns afterwards. Needs root."""

import ctypes
import os
import subprocess
from pathlib import Path

from cluster import SERVER, Cluster

CLONE_NEWNET = 0x40000000
PORT, PEER_PORT = 7000, 17000
_libc = ctypes.CDLL(None, use_errno=True)


def ip(*words, inside=None):
    enter = ["nsenter", "-t", str(inside), "-n"] if inside else []
    subprocess.run([*enter, "ip", *map(str, words)], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)


class OwnNetwork:
    """Moves this thread, and the processes that it starts, into an isolated network namespace."""

    def __enter__(self):
        self.before = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        if _libc.unshare(CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "unshare")
        ip("link", "set", "lo", "up")
        return self

    def __exit__(self, *_):
        _libc.setns(self.before, CLONE_NEWNET)
        os.close(self.before)


def permitted():
    if os.geteuid() != 0:
        return False
    try:
        with OwnNetwork():
            return True
    except (OSError, subprocess.CalledProcessError):
        return False


class Names:
    """Controls /etc/hosts and /etc/resolv.conf for the processes that are started through `command`."""

    def __init__(self, directory):
        self.hosts, self.servers = Path(directory) / "hosts", Path(directory) / "resolv.conf"
        self.say({})
        self.ask("127.0.0.1")

    def say(self, names):
        """Sets the hosts file from {name: address or addresses}. It is written in place, because it is bind-mounted."""
        lines = [f"{address} {name}" for name, addresses in names.items()
                 for address in ([addresses] if isinstance(addresses, str) else addresses)]
        self.hosts.write_text("\n".join(lines) + "\n")

    def ask(self, server):
        self.servers.write_text(f"nameserver {server}\noptions timeout:5 attempts:2\n")

    def command(self, words):
        mounts = f"mount --bind {self.hosts} /etc/hosts && mount --bind {self.servers} /etc/resolv.conf"
        return ["unshare", "-m", "sh", "-c", f"{mounts} && exec \"$@\"", "sh", *words]


class Machine:
    """A sleeping process holds the network namespace, so that it outlives the node's process."""

    def __init__(self, number):
        self.number = number
        self.holder = subprocess.Popen(["unshare", "-n", "sh", "-c", "echo; exec sleep infinity"],
                                       stdout=subprocess.PIPE)
        self.holder.stdout.readline()
        ip("link", "add", f"node{number}", "type", "veth", "peer", "name", "eth0", "netns", self.holder.pid)
        ip("link", "set", f"node{number}", "master", "bridge0", "up")
        ip("link", "set", "lo", "up", inside=self.holder.pid)
        ip("link", "set", "eth0", "up", inside=self.holder.pid)

    def move(self, address):
        ip("address", "flush", "dev", "eth0", inside=self.holder.pid)
        ip("address", "add", f"{address}/24", "dev", "eth0", inside=self.holder.pid)

    def command(self, words):
        return ["nsenter", "-t", str(self.holder.pid), "-n", *words]

    def end(self):
        self.holder.kill()
        self.holder.wait()
        self.holder.stdout.close()


class Machines(Cluster):
    """A cluster whose node i + 1 listens on all addresses of its own machine, initially 10.77.0.<i + 1>:7000. Use it
    inside OwnNetwork. `members` maps a node's number to its host in --initial-cluster."""

    def __init__(self, size=3, options=(), members=lambda number: f"10.77.0.{number}"):
        super().__init__(size)
        ip("link", "add", "bridge0", "type", "bridge")
        ip("address", "add", "10.77.0.254/24", "dev", "bridge0")
        ip("link", "set", "bridge0", "up")
        self.names = Names(self.directory)
        self.machines = [Machine(i + 1) for i in range(size)]
        initial = ",".join(f"{i + 1}={members(i + 1)}:{PORT}@{PEER_PORT}" for i in range(size))
        for i, (node, machine) in enumerate(zip(self.nodes, self.machines)):
            node.command = machine.command(self.names.command([
                str(SERVER), "--port", str(PORT), "--bind", "0.0.0.0", "--dir", str(node.directory), "--node-id",
                str(i + 1), "--initial-cluster", initial, "--cluster-secret", "of-this-test", "--protected-mode", "no",
                *options]))
            node.port = PORT
            self.move(node, f"10.77.0.{i + 1}")

    def move(self, node, address):
        self.machines[self.nodes.index(node)].move(address)
        node.host = address

    def pull_the_plug(self, node):
        """Kills the node silently, so that the other nodes do not learn that its connections are closed."""
        number = self.nodes.index(node) + 1
        ip("link", "set", f"node{number}", "down")
        node.kill()
        ip("link", "set", f"node{number}", "up")

    def __exit__(self, *error):
        super().__exit__(*error)
        for machine in self.machines:
            machine.end()
        ip("link", "delete", "bridge0")

    def addresses(self):
        """Returns {node id: address} as the leader records them."""
        with self.connect() as connection:
            raft = connection.info("raft")
        found = {}
        for name, value in raft.items():
            if name.startswith("raft_node") and "addr=" in value:
                fields = dict(part.split("=", 1) for part in value.split(","))
                found[int(fields["id"])] = fields["addr"]
        return found
