"""Failures of a leader. They spare the clients' node, if the clients have one."""

import shutil
import signal
import time

from cluster import free_ports, wait_for
from faults.proxy import CuttableCluster
from resp import Closed
from shards.sharded import ask, call

KILL, PAUSE, PARTITION, TERMINATE = "kill -9", "SIGSTOP", "partition", "SIGTERM"
REPLACE = "kill -9, and a new node with an empty directory"
PAUSE_AND_KILL = "SIGSTOP, then kill -9"  # even a slow client then has a request in flight


def raft_info(node):
    with node.connect() as connection:
        return connection.info("raft")


def leader_of(group):
    """Waits until one of these nodes leads and reaches a quorum, and returns it."""
    def leads(node):
        try:
            return node.alive and ask(node, "ROLE")[0] == b"master" and ask(node, "DBSIZE") is not None
        except (OSError, Closed, RuntimeError):
            return False
    return wait_for(lambda: next(filter(leads, group), None), "leader", 60, 0.05)


def transfer(group, target):
    def target_leads():
        if leader_of(group) is target:
            return True
        call(target, "CLUSTER", "FAILOVER")  # a node that has just started refuses
    wait_for(target_leads, "leadership transfer", 60, 0.1)


def other_leader(group, spared):
    """Returns the leader, after a transfer if `spared` leads."""
    if leader_of(group) is spared:
        transfer(group, next(node for node in group if node is not spared))
    leader = leader_of(group)
    return other_leader(group, spared) if leader is spared else leader


def fail_leader(cluster, group, spared, fault):
    """Makes the leader fail, and begins to bring it back once another node leads."""
    leader = other_leader(group, spared)
    others = [node for node in group if node is not leader]
    if fault == PARTITION:
        cluster.isolate(leader)
        leader_of(others)
        cluster.heal()
    elif fault == PAUSE:
        leader.signal(signal.SIGSTOP)
        leader_of(others)
        leader.signal(signal.SIGCONT)
    else:
        if fault == PAUSE_AND_KILL:
            leader.signal(signal.SIGSTOP)
            time.sleep(0.1)  # lets more requests pile up; no assertion depends on it
        leader.stop() if fault == TERMINATE else leader.kill()
        leader_of(others)
        if fault == REPLACE:
            shutil.rmtree(leader.directory)
        leader.start()
        if fault == REPLACE:
            wait_for(lambda: has_replaced(leader, others), "replacement", 60, 0.1)


def has_replaced(node, others):
    """Returns whether the node has joined, and the leader lists only one member at its address: a voter."""
    fields = raft_info(leader_of(others)).values()
    listed = [value for value in fields if f"addr={node.host}:{node.port}" in value]
    return len(listed) == 1 and "role=voter" in listed[0] and "link=up" in listed[0] and node.answers()


def wait_until_whole(group):
    """Waits until every node has applied what the leader has committed by now."""
    index = wait_for(lambda: int(raft_info(leader_of(group))["raft_commit_index"]), "commit index")
    for node in group:
        wait_for(lambda: node.answers() and int(raft_info(node)["raft_applied_index"]) >= index, "recovery", 60)


class CuttableProxied(CuttableCluster):
    """Three nodes that can be partitioned. The last one, `home`, has the proxy port `port`."""

    def __init__(self, options=()):
        super().__init__(3, options)
        self.home, (self.port,) = self.nodes[-1], free_ports(1)
        self.home.command += ["--proxy-port", str(self.port)]
