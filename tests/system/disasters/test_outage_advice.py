"""`status` and the status page say which keys and machines an outage concerns, and which command helps."""

import json
import re
import shlex

from cluster import ADMIN, free_ports, wait_for
from disasters.test_recover import SMALL, wait_until_applied, wait_until_leaderless
from http_port import get
from shards.routing import Movable
from shards.sharded import ask
from shards.test_backup import WithTools, address
from shards.test_identity import empty, info


def start_empty(*nodes):
    empty(*nodes)
    for node in nodes:
        node.command += ["--bootstrap", "no"]
        node.start()
    wait_for(lambda: all(info(node).get("raft_role") in ("waiting", "joining") for node in nodes), "waiting nodes", 60)


class OutageAdvice(WithTools):
    def test_the_command_for_a_lost_shard_works_as_printed(self):
        cluster = self.enterContext(Movable(0, options=SMALL, short_timeout=True))
        http_port, = free_ports(1)
        home, = cluster.start_group(1, "--http-port", http_port)
        home.http_port = http_port
        lost = cluster.add_shard(2)
        ask(home, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 4095, "NODE", cluster.name(1))
        cluster.wait_until_moved()
        backup = cluster.directory / "backup.file"
        self.admin(home, "backup", backup)
        start_empty(*lost)

        def on_page():
            status = json.loads(get(home, "/status.json")[1])
            outages = (one for one in status["problems"] if "% of the keys" in one["what"])
            return next((f"{one['what']} {one['advice']}" for one in outages), None)
        status = self.admin(home, "status", status=2)
        for text in status, wait_for(on_page, "problem on the page", 60):
            for part in "25 % of the keys are unavailable", *map(address, lost), "redraft-admin shard restore 2":
                self.assertIn(part, text)
        self.assertNotIn("Start the", status)
        advice = re.search("Run redraft-admin (.*)", status)[1]
        self.admin(home, *shlex.split(advice.replace("BACKUP", str(backup))))

    def test_the_command_for_a_single_group_works_as_printed(self):
        cluster = self.enterContext(Movable(0, options=SMALL, short_timeout=True))
        survivor, *lost = group = cluster.start_group(3)
        wait_until_applied(group)
        start_empty(*lost)
        wait_until_leaderless(survivor)
        status = self.admin(survivor, "status", status=2)
        self.assertIn("100 % of the keys are unavailable", status)
        self.assertIn(f"without data: {address(lost[0])}, {address(lost[1])}.", status)
        self.tool("--yes", *re.search("run redraft-admin (-h .*)", status)[1].split(), program=ADMIN)
