"""Tests appendfsync everysec, where writes are acknowledged once a majority has them in memory."""

import struct
import unittest
from pathlib import Path

from cluster import Cluster, wait_for
from damage import said


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def power_cut(node):
    """Kills the node, and changes its data directory so that the machine seems to have rebooted since."""
    node.kill()
    path = Path(node.directory, "unsynced")
    data = bytearray(path.read_bytes())
    for slot in (0, 4096):  # each slot has a 32-byte header with its checksum at offset 24, then the boot id
        size = struct.unpack_from("<I", data, slot + 12)[0]
        data[slot + 32] ^= 1
        struct.pack_into("<I", data, slot + 24, crc32c(data[slot:slot + 24] + data[slot + 32:slot + 32 + size]))
    path.write_bytes(data)


class EverySecond(unittest.TestCase):
    OPTIONS = ["--appendonly", "yes", "--appendfsync", "everysec", "--election-timeout", "500"]

    def write(self, cluster, name, count=100):
        with cluster.connect() as connection:
            for number in range(count):
                self.assertEqual(connection.ask("SET", f"{name}:{number}", "1"), b"OK")

    def test_killing_all_processes_loses_nothing(self):
        # With a short election timeout, a stall of the machine's disk would end the leadership during the writes.
        options, short_timeout = self.OPTIONS[:-2], self.OPTIONS[-2:]
        with Cluster(options=options) as cluster:
            for policy in ("everysec", "no", "always", "everysec"):
                for node in cluster.nodes:
                    with node.connect() as connection:
                        self.assertEqual(connection.ask("CONFIG", "SET", "appendfsync", policy), b"OK")
                        self.assertEqual(connection.ask("CONFIG", "GET", "appendfsync"),
                                         [b"appendfsync", policy.encode()])
                self.write(cluster, policy)
            for node in cluster.nodes:
                node.kill()
                node.command += short_timeout
            cluster.start()
            with cluster.connect() as connection:
                self.assertEqual(connection.ask("DBSIZE"), 300)
            cluster.wait_equal()

    def test_one_machine_that_went_down_is_repaired(self):
        with Cluster(options=self.OPTIONS) as cluster:
            victim = cluster.followers()[0]
            self.write(cluster, "a")
            power_cut(victim)
            victim.start()
            wait_for(lambda: said(victim, "before the newest writes were synced"), "a word of the loss")
            wait_for(lambda: said(victim, "it votes and counts"), "the end of the repair")
            cluster.wait_equal()

    def test_a_cluster_whose_machines_all_went_down_serves_again(self):
        with Cluster(options=self.OPTIONS) as cluster:
            self.write(cluster, "a")
            for node in cluster.nodes:
                power_cut(node)
            for node in cluster.nodes:
                node.start()
            cluster.wait_leader(60)
            self.write(cluster, "b")
            cluster.wait_equal()
