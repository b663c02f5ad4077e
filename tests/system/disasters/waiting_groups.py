"""Groups that are started with `bootstrap no`, and the loss of their disks."""

import shutil

from cluster import wait_for
from shards.sharded import Sharded

WAIT = ("--bootstrap", "no", "--log-segment-size", "2mb", "--disk-reserve", "0")


def addresses(*nodes):
    return ",".join(f"127.0.0.1:{node.port}" for node in nodes)


def info(node, section="raft", password=None):
    with node.connect(timeout=10) as connection:
        if password:
            connection.call("AUTH", password)
        return connection.info(section)


def wait_until_waiting(nodes, password=None):
    wait_for(lambda: all(info(node, password=password).get("raft_role") == "waiting" for node in nodes),
             "waiting nodes")


def lose_disks(nodes):
    """Kills the nodes, empties their directories, and starts them with unchanged options."""
    for node in nodes:
        node.kill()
    for node in nodes:
        shutil.rmtree(node.directory)
        node.start()


class Waiting(Sharded):
    """Has no groups at first."""

    def __init__(self, *options):
        super().__init__(0, options=(*WAIT, *options), short_timeout=True)

    def group(self, size, *options):
        return self.start_group(size, *options, wait=False)
