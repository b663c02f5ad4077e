"""A cluster whose nodes have a network namespace each, and the faults that such a machine or its network can have. All
packets pass through faulty_wire. No traffic leaves the machine, because the caller's thread first enters a network
namespace of its own. Needs root."""

import contextlib
import os
import signal
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from cluster import BUILD, SERVER, Cluster, Process, StandaloneProxy, die_with_parent, remove_or_keep, wait_for
from membership.machines import PEER_PORT, PORT, OwnNetwork, ip, permitted
from sessions.failures import leader_of
from shards.sharded import NO_SLOTS, SLOTS, ask, cluster_info

PROXY_SECRET = ("--proxy-secret", "of the proxies")
ANY_SIZE = 1 << 16
# A node stands for a machine with its own CPUs. If it waited for those of other tests, a leader would hand over.
BEFORE_OTHER_TESTS = ("nice", "-n", "-10")


def can_make_hosts():
    return os.path.exists("/dev/net/tun") and permitted()


class Hosts(contextlib.ExitStack):
    """`shards` groups of `size` nodes with the default election timeout, and a standalone `proxy` on the caller's host.
    Use as a context manager. Each fault is a context manager too."""

    def __init__(self, size=3, shards=1, options=(), proxy_options=(), port=PORT):
        super().__init__()
        self.size, self.shards, self.options, self.proxy_options, self.port = size, shards, options, proxy_options, port
        self.groups = []

    @property
    def nodes(self):
        return [node for group in self.groups for node in group]

    def __enter__(self):
        with contextlib.ExitStack() as failure:
            failure.push(self)
            self.start()
            failure.pop_all()
        return self

    def start(self):
        self.enter_context(OwnNetwork())
        self.directory = Path(tempfile.mkdtemp(prefix="redraft-", dir=Cluster.parent_directory))
        self.push(lambda kind, *_: remove_or_keep(self.directory, kind is not None))
        Cluster.live.append(self)
        self.callback(Cluster.live.remove, self)
        own = self.size * self.shards + 1
        self.wire = self.spawn(*BEFORE_OTHER_TESTS, BUILD / "faulty_wire", str(own))
        self.connect_host(own)
        for first in range(1, own, self.size):
            numbers = range(first, first + self.size)
            self.groups.append([self.start_node(number, numbers) for number in numbers])
        for i, group in enumerate(self.groups):
            leader = leader_of(group)
            if self.shards > 1:
                ask(leader, "CLUSTER", "ADDSLOTSRANGE", i * SLOTS // self.shards, (i + 1) * SLOTS // self.shards - 1)
            if i > 0:
                ask(leader, "CLUSTER", "MEET", self.nodes[0].host, PORT, PEER_PORT)
        wait_for(self.is_whole, "cluster of all nodes", 60)
        self.proxy = StandaloneProxy([], *PROXY_SECRET, *self.proxy_options)
        self.proxy.command[self.proxy.command.index("--nodes") + 1] = f"{self.nodes[0].host}:{self.port}"
        self.proxy.number = own
        self.enter_context(self.proxy)
        wait_for(lambda: self.proxy.metrics()["redraft_proxy_answering_nodes"] >= self.size, "all members")

    def is_whole(self):
        infos = [cluster_info(node) for node in self.nodes]
        return all(info["cluster_state"] == "ok" and int(info["cluster_known_nodes"]) == len(infos) for info in infos)

    def spawn(self, *words):
        """Starts a program that prints a line when it is ready."""
        process = self.enter_context(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                                      preexec_fn=die_with_parent))
        self.callback(process.kill)
        process.stdout.readline()
        return process

    def connect_host(self, number, inside=None):
        ip("address", "add", f"10.78.0.{number}/24", "dev", f"wire{number}", inside=inside)
        ip("link", "set", f"wire{number}", "txqueuelen", 10000, "up", inside=inside)

    def start_node(self, number, numbers):
        holder = self.spawn("unshare", "-n", "sh", "-c", "echo; exec sleep infinity")
        ip("link", "set", f"wire{number}", "netns", holder.pid)
        ip("link", "set", "lo", "up", inside=holder.pid)
        self.connect_host(number, holder.pid)
        members = ",".join(f"{i + 1}=10.78.0.{other}:{PORT}@{PEER_PORT}" for i, other in enumerate(numbers))
        directory = self.directory / f"host{number}"
        node = Process(directory, PORT, [
            *BEFORE_OTHER_TESTS, "nsenter", "-t", holder.pid, "-n", SERVER, "--port", PORT, "--bind", "0.0.0.0",
            "--dir", directory, "--node-id", numbers.index(number) + 1, "--initial-cluster", members,
            "--cluster-secret", "of the nodes", *PROXY_SECRET, "--protected-mode", "no",
            "--enable-debug-command", "yes", *Cluster.sizes, *(NO_SLOTS if self.shards > 1 else ()), *self.options])
        node.host, node.number = f"10.78.0.{number}", number
        node.start()
        self.callback(node.kill)
        return node

    def log_tails(self):
        return "\n".join(f"--- {node.host}\n{node.log_tail(12)}" for node in self.nodes)

    @contextlib.contextmanager
    def impair(self, one, others=None, delay_ms=0, loss_percent=0, size_max=ANY_SIZE, port=0, only_outbound=False):
        """Affects the packets between one host and others, by default all. The delay applies to those that it sends."""
        def set_faults(delay_us, *rest):
            for other in others or [*self.nodes, self.proxy]:
                inbound = (0, 0, ANY_SIZE, 0) if only_outbound else (0, *rest)
                for words in ((one.number, other.number, delay_us, *rest), (other.number, one.number, *inbound)):
                    print(*words, file=self.wire.stdin, flush=True)
                    self.wire.stdout.readline()

        set_faults(delay_ms * 1000, loss_percent, size_max, port)
        try:
            yield
        finally:
            set_faults(0, 0, ANY_SIZE, 0)


@contextlib.contextmanager
def throttle(node, running_ms=10, period_ms=100):
    """Lets the process run for only a part of each period."""
    stop = threading.Event()

    def cycle():
        while not stop.wait(running_ms / 1000):
            node.process.send_signal(signal.SIGSTOP)
            time.sleep((period_ms - running_ms) / 1000)
            node.process.send_signal(signal.SIGCONT)

    thread = threading.Thread(target=cycle)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@contextlib.contextmanager
def busy_loop(cpus=None):
    with subprocess.Popen(["sh", "-c", "while :; do :; done"], preexec_fn=die_with_parent) as process:
        try:
            os.sched_setaffinity(process.pid, cpus or os.sched_getaffinity(0))
            yield
        finally:
            process.kill()


@contextlib.contextmanager
def starve(node, spared=None):
    """Gives all threads but the named one the lowest priority on one CPU, which a neighbour keeps busy."""
    def schedule(cpus, niceness):
        for thread in node.threads():
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                if Path(f"/proc/{thread}/comm").read_text().strip() == spared:
                    continue
                os.sched_setaffinity(thread, cpus)
                os.setpriority(os.PRIO_PROCESS, thread, niceness)

    cpus, usual = os.sched_getaffinity(0), os.getpriority(os.PRIO_PROCESS, node.pid)
    with busy_loop({min(cpus)}):
        schedule({min(cpus)}, 19)
        try:
            yield
        finally:
            schedule(cpus, usual)


# Each takes the hosts and one node.
MACHINE_FAULTS = {
    "runs for 10 ms of every 100": lambda hosts, node: throttle(node),
    "shares a CPU with a busy neighbour": lambda hosts, node: starve(node),
    "sends its packets 50 ms late": lambda hosts, node: hosts.impair(node, delay_ms=50),
    "loses 5 % of its packets": lambda hosts, node: hosts.impair(node, loss_percent=5),
    "has a blocked client port": lambda hosts, node: hosts.impair(node, loss_percent=100, port=hosts.port),
    "answers 50 ms late on its client port": lambda hosts, node: hosts.impair(node, delay_ms=50, port=hosts.port),
    "loses 5 % on its client port": lambda hosts, node: hosts.impair(node, loss_percent=5, port=hosts.port),
    "loses large packets on its client port": lambda hosts, node: hosts.impair(node, size_max=1000, port=hosts.port),
}
PATH_FAULTS = {
    "is cut off from the proxy": lambda hosts, node: hosts.impair(node, [hosts.proxy], loss_percent=100),
    "answers the proxy 50 ms late": lambda hosts, node: hosts.impair(node, [hosts.proxy], delay_ms=50),
    "loses 5 % of the proxy's packets": lambda hosts, node: hosts.impair(node, [hosts.proxy], loss_percent=5),
    "loses the proxy's large packets": lambda hosts, node: hosts.impair(node, [hosts.proxy], size_max=1000),
}
