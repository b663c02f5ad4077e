"""standby.md as printed, on machines with the configuration of deploy.md."""

import re
import signal
import unittest

from cluster import StandaloneProxy, wait_for
from http_port import get
from manual import pages
from manual.machines import PASSWORD, Machine, PackagedCluster
from resp import Closed, Connection

# Together the writes exceed what the sockets to a paused node can buffer.
LATE_WRITES, PADDING = 200, "x" * 100_000


def recipe(part: str) -> str:
    return pages.find("standby.md", part)


def raft(machine: Machine) -> dict[str, str]:
    with machine.connect() as node:
        return node.info("raft")


def append(client: Connection, number: int) -> None:
    """Appends the number to two lists in one transaction."""
    for words in ("MULTI",), ("RPUSH", "first", number), ("SET", "padding", PADDING), ("RPUSH", "second", number):
        client.ask(*words)
    client.ask("EXEC")


def numbers(client: Connection, key: str) -> list[int]:
    return [int(number) for number in client.ask("LRANGE", key, 0, -1)]


def write_and_wait(client: Connection) -> list[object]:
    return [client.ask(*line.split()) for line in recipe("WAIT").splitlines()]


class StandbyPage(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(PackagedCluster())
        self.main, distant = ([self.cluster.add_machine(is_bare=True) for _ in range(3)] for _ in range(2))
        self.standby, *self.spares = distant
        self.addresses = {}
        for region, machines in enumerate((self.main, distant)):
            for number, machine in enumerate(machines, 1):
                self.addresses[f"10.{region}.0.{number}:6379"] = f"127.0.0.1:{machine.port}"
                self.addresses[f"-h 10.{region}.0.{number}"] = f"-h 127.0.0.1 -p {machine.port}"
        members = ",".join(f"{number}=127.0.0.1:{machine.port}" for number, machine in enumerate(self.main, 1))
        for number, machine in enumerate(self.main, 1):
            self.configure(machine, f"node-id {number}", f"initial-cluster {members}")
        for machine in distant:
            self.configure(machine, "join wait")
        for machine in *self.main, self.standby:
            machine.start()
        self.paste(self.standby, pages.find("deploy.md", "redraft-admin bootstrap --nodes 10.0.0.1:6379"))
        self.add_standby()

    @staticmethod
    def configure(machine: Machine, *membership: str) -> None:
        text = re.sub(r"(?m)^(node-id|initial-cluster) .*", "", pages.find("deploy.md", "initial-cluster 1="))
        for printed, own in (("10.0.0.1", "127.0.0.1"), ("* -::*", "127.0.0.1"), ("PASSWORD", PASSWORD),
                             ("CLUSTER-SECRET", "of-the-nodes"), ("PROXY-SECRET", "of-the-proxies"),
                             ("-port 8379", f"-port {machine.http_port}"),
                             ("-port 6380", f"-port {machine.proxy_port}")):
            text = text.replace(printed, own)
        machine.configure(machine.localize(text), *membership)
        (machine.root / "mnt/backup").mkdir(parents=True)

    def paste(self, machine: Machine, text: str, status: int = 0) -> str:
        found, output = self.cluster.paste(machine, text, self.addresses)
        self.assertEqual(found, status, f"{text}\n{output}")
        return output

    def assert_layout(self, voters: list[Machine], learners: list[Machine]) -> None:
        wanted = {(str(machine.port), "voter" if machine in voters else "learner") for machine in voters + learners}
        wait_for(lambda: set(re.findall(r":(\d+)@\d+,role=(\w+)", str(raft(voters[0])))) == wanted, f"{wanted}", 60)
        wait_for(lambda: self.cluster.paste(voters[0], "redraft-admin status")[0] == 0, "health", 60, 0.2)

    def add_standby(self) -> None:
        wait_for(lambda: raft(self.standby).get("raft_role") == "joining", "start of the standby")
        self.paste(self.standby, recipe("member add"))
        self.assert_layout(self.main, learners=[self.standby])

    def fail_over(self) -> str:
        wait_for(lambda: raft(self.standby)["raft_leader_id"] == "0", "loss of the leader")
        for spare in self.spares:
            self.paste(spare, recipe("enable --now"))
        output = self.paste(self.standby, recipe("10.1.0.1 recover"))
        self.assert_layout([self.standby, *self.spares], learners=[])
        return output

    def start_proxy(self) -> StandaloneProxy:
        return self.enterContext(StandaloneProxy([*self.main, self.standby], "--proxy-secret", "of-the-proxies"))

    def client_of(self, proxy: StandaloneProxy) -> Connection:
        wait_for(lambda: proxy.get("/readyz")[0] == 200, "ready proxy", 60)
        client = self.enterContext(proxy.connect(timeout=60))
        client.ask("AUTH", PASSWORD)
        return client

    def assert_lag_is_reported(self, leader: Machine, entries: int) -> None:
        address = f"127.0.0.1:{self.standby.port}"
        wait_for(lambda: re.search(rf'redraft_peer_up{{.*"{address}"}} 0', get(leader, "/metrics")[-1]), "silence")
        metric = re.search(rf'redraft_peer_lag_entries{{.*"{address}"}} (\d+)', get(leader, "/metrics")[-1])
        self.assertGreaterEqual(int(metric[1]), entries)
        titles, *rows = map(str.split, self.paste(leader, recipe("status"), status=1).splitlines())
        row, = (row for row in rows if address in row)
        self.assertGreaterEqual(int(row[titles.index("LAG")]), entries)

    def assert_main_region_stops_serving(self) -> None:
        wait_for(lambda: all(raft(old).get("raft_shard_state") == "superseded" for old in self.main), "fence", 60)
        for old in self.main:
            with old.connect() as client:
                self.assertRegex(client.call("SET", "order:17", "stale").value, b"^CLUSTERDOWN")

    def test_a_lagging_standby_keeps_a_prefix_and_the_old_log_lists_the_rest(self) -> None:
        proxy = self.start_proxy()
        client = self.client_of(proxy)
        confirmed, acknowledged = 10, 10 + LATE_WRITES
        for number in range(confirmed):
            append(client, number)
        wait_for(lambda: write_and_wait(client) == [b"OK", 3], "write on the standby", 60)
        self.standby.signal(signal.SIGSTOP)
        for number in range(confirmed, acknowledged):
            append(client, number)
        lost_token = client.ask("CLIENT", "LASTINDEX")
        self.assertLess(write_and_wait(client)[1], 3)
        leader = wait_for(lambda: [old for old in self.main if raft(old)["raft_role"] == "leader"], "leader")[0]
        self.assert_lag_is_reported(leader, entries=LATE_WRITES)
        for old in self.main:
            old.kill()
        self.standby.signal(signal.SIGCONT)

        last_index = int(re.search(r"last index (\d+)", self.fail_over())[1])
        new_client = self.client_of(proxy)
        self.assertRaises((Closed, ConnectionError), client.ask, "GET", "order:17")
        kept = new_client.ask("LLEN", "first")
        self.assertIn(kept, range(confirmed, acknowledged))
        for key in "first", "second":
            self.assertEqual(numbers(new_client, key), list(range(kept)))
        new_client.ask("SET", "lock", "held")
        self.assertGreater(new_client.ask("CLIENT", "LASTINDEX"), lost_token)

        for old in self.main:
            old.start()
        self.assert_main_region_stops_serving()
        refusal = self.paste(leader, "redraft-admin export /mnt/backup/old.rdb --allow-stale", status=1)
        self.assertIn("CLUSTERDOWN", refusal)
        self.assertNotIn("--allow-stale", refusal)
        logged = re.findall(r"(?m)^(\d+) .* RPUSH first (\d+)$", self.paste(leader, recipe("redraft-admin log")))
        self.assertEqual([int(number) for index, number in logged if int(index) > last_index],
                         list(range(kept, acknowledged)))

    def test_the_cluster_leaves_a_silent_region_and_moves_back(self) -> None:
        self.assertIn("The group has a leader", self.paste(self.standby, recipe("10.1.0.1 recover"), status=1))
        client = self.client_of(self.start_proxy())
        wait_for(lambda: write_and_wait(client) == [b"OK", 3], "write on the standby", 60)
        for old in self.main:
            old.signal(signal.SIGSTOP)
        self.fail_over()
        client = self.client_of(self.start_proxy())
        append(client, 0)

        for old in self.main:
            old.signal(signal.SIGCONT)
        self.assert_main_region_stops_serving()
        for old in self.main:
            self.paste(old, pages.find("membership.md", "$a join").replace("10.0.0.1", "10.1.0.1"))
        self.assert_layout([self.standby, *self.spares, *self.main], learners=[])
        append(client, 1)
        self.paste(self.standby, recipe("member remove"))
        self.assert_layout(self.main, learners=[self.standby])
        self.assertEqual([client.ask("GET", "order:17"), numbers(client, "first")], [b"paid", [0, 1]])

    def test_a_second_recover_succeeds_only_when_the_old_nodes_have_joined(self) -> None:
        for old in self.main:
            old.signal(signal.SIGSTOP)
        self.fail_over()
        for old in self.main:
            old.signal(signal.SIGCONT)
        self.assert_main_region_stops_serving()
        self.paste(self.standby, recipe("10.1.0.1 recover"))
        self.assertEqual(str(raft(self.standby)).count("role=voter,link=up"), 6)

    def test_a_standby_that_has_lost_its_disk_is_added_again(self) -> None:
        self.standby.empty_disk()
        self.standby.start()
        self.add_standby()
        self.assertRegex(self.paste(self.standby, recipe("status")), rf"(?m)^5 +127.0.0.1:{self.standby.port} +learner")
