"""Changes of leader, made and observed through proxy ports only, so that they also work with `redirect-mode proxy`."""

import re

from cluster import wait_for
from resp import Connection


def leader_of(cluster, through):
    with Connection(through.proxy_port) as connection:
        return cluster.nodes[int(connection.info("raft")["raft_leader_id"]) - 1]


def begin_transfer(to):
    with Connection(to.proxy_port) as connection:
        wait_for(lambda: connection.ask("FAILOVER", "TO", to.host, to.port), "start of the transfer")


def transfer(cluster, to):
    begin_transfer(to)
    wait_for(lambda: leader_of(cluster, to) is to, "transfer")


def blocked_ids(connection):
    return {int(found) for found in re.findall(rb"(?m)^id=(\d+) .* flags=\w*b", connection.ask("CLIENT", "LIST"))}
