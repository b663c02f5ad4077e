"""Generated connection scripts, with a change of leader at every position, against a redis-server that had none.

All runs of a round share one change of leader: each run stops at its own position until the leader has changed.
REDRAFT_SEED repeats a failure.
"""

import collections
import os
import random
import sys
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

import connection_scripts  # noqa: E402
from cluster import Proxied, RedisServer, oracle_differs, wait_for  # noqa: E402
from connection_scripts import CLIENT, USER, Script, Tokens, encode  # noqa: E402
from leaders import begin_transfer, blocked_ids, leader_of  # noqa: E402
from resp import Closed, Connection  # noqa: E402

SEED = int(os.environ.get("REDRAFT_SEED", 1))
ROUNDS = 30 if os.environ.get("REDRAFT_LONG") else 1
SCRIPTS, LENGTH = 7, 12
# Commands about connections that the scripts do not contain, and why.
LEFT_OUT = {
    "test_transfer.py has them": "client|pause client|kill client|list monitor",
    "the oracle lacks them": "client|capa client|import-source",
    "they have no state": "client|unpause client|help client|info command command|count command|docs command|getkeys "
                          "command|getkeysandflags command|help command|info command|list pubsub|channels "
                          "pubsub|numpat pubsub|shardchannels pubsub|shardnumsub",
    "they are for cluster clients": "asking readonly readwrite"}


class Run:
    """One script on two proxied connections. `outcome` stays None while the run matches the oracle's."""

    def __init__(self, script, position, pipelined, ports, prefix):
        self.script, self.position, self.pipelined, self.prefix = script, position, pipelined, prefix
        self.connections = [Tokens(port) for port in ports]
        self.sent = self.checked = 0
        self.sent_at_change = position
        self.outcome = None
        self.early_difference = None  # counts unless the transaction turns out to be in doubt

    def send_until(self, end):
        steps, self.sent = self.script.steps[self.sent:end], end
        try:
            requests = b"".join(encode(step.text, self.prefix, self.connections) for step in steps)
            self.connections[steps[0].actor].socket.sendall(requests)
        except ConnectionError:
            self.outcome = "closed"

    def send_pipeline(self):
        """Sends the steps of CLIENT up to the next one of OTHER."""
        end = self.sent
        while end < len(self.script.steps) and self.script.steps[end].actor == CLIENT:
            end += 1
        self.sent_at_change = end
        self.send_until(end)

    def check(self):
        try:
            while self.checked < self.sent and not self.outcome:
                step = self.script.steps[self.checked]
                self.checked += 1
                for actor in step.actor, 1 - step.actor:
                    self.check_tokens(step, actor)
        except (Closed, ConnectionError):
            self.outcome = "closed"
        except TimeoutError:
            self.outcome = f"no reply to step {self.checked - 1}"

    def check_tokens(self, step, actor):
        previous = None
        for expected in step.received[actor]:
            if self.outcome:
                return
            token = self.connections[actor].read()
            if token.startswith(b"-INDOUBT "):
                self.outcome = "in doubt"
            elif step.text == "EXEC" and b"not known whether a watched key" in token and self.watched_before():
                self.outcome = "watch lost"
            elif previous != b"$version" and not self.matches(step, expected, token):
                difference = f"step {self.checked - 1} got {token} instead of {expected}"
                # The proxy itself confirms the commands before an EXEC whose reply was lost with the leader.
                if token == b"+QUEUED" and expected.startswith(b"-") and self.checked <= self.sent_at_change:
                    self.early_difference = difference
                else:
                    self.outcome = difference
            previous = token

    def watched_before(self):
        return any(step.text.startswith("WATCH") for step in self.script.steps[:self.checked])

    def matches(self, step, expected, token):
        if expected.startswith(b"-"):
            return token.split()[0] == expected.split()[0]
        if step.text.startswith("WAIT"):  # the oracle has no replicas
            return token.startswith(b":")
        if expected == b":%d" % self.script.connections[CLIENT].id and token == b":%d" % self.connections[CLIENT].id:
            return True
        return token == expected.replace(self.script.prefix.encode(), self.prefix.encode())

    def should_be_blocked(self):
        """True while the oracle's client is blocked. A reply or the end of the connection ends the run."""
        if self.outcome or not self.script.steps[self.checked - 1].blocks:
            return False
        client = self.connections[CLIENT]
        is_open = client.receive_all()
        if token := client.take():
            self.outcome = "in doubt" if token.startswith(b"-INDOUBT ") else f"unblocked by {token}"
        elif not is_open:
            self.outcome = "closed"
        return not self.outcome

    def finish(self):
        self.outcome = self.outcome or self.early_difference
        client, expected = self.connections[CLIENT], self.script.connections[CLIENT].invalidations
        read_before = any(step.text == "GET @tracked" for step in self.script.steps[:self.sent_at_change])
        flushed = client.flushes > 0 and read_before and client.invalidations < expected
        if not self.outcome and client.invalidations != expected and not flushed:
            self.outcome = f"{client.invalidations} invalidations instead of {expected}"
        for connection in self.connections:
            connection.socket.close()

    def describe(self):
        steps = "\n".join(f"  {i} {'client' if step.actor == CLIENT else 'other'}: {step.text}"
                          for i, step in enumerate(self.script.steps))
        how = "during a pipeline from" if self.pipelined else "before"
        return f"seed {SEED}, change of leader {how} step {self.position}: {self.outcome}\n{steps}"


@unittest.skipIf(oracle_differs(), oracle_differs())
class GeneratedScripts(unittest.TestCase):
    """The main ports are proxy ports too, and the runs use both kinds."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Proxied(options=["--redirect-mode", "proxy"]))
        cls.oracle = cls.enterClassContext(cls.enterClassContext(RedisServer("--hz", "200")).connect())
        cls.oracle.ask(*USER)
        with cls.cluster.connect() as connection:
            connection.ask(*USER)

    def advance(self, runs, observer, end_of):
        """Takes all runs to their ends, in lockstep."""
        while active := [run for run in runs if not run.outcome and run.sent < end_of(run)]:
            for run in active:
                run.send_until(run.sent + 1)
            self.check(active, observer)

    def check(self, runs, observer):
        for run in runs:
            run.check()

        def all_are_blocked():
            ids = {run.connections[CLIENT].id for run in runs if run.should_be_blocked()}
            return not ids or ids <= self.blocked_ids(observer)
        wait_for(all_are_blocked, "blocked clients", step=0.002)

    def blocked_ids(self, observer):
        return blocked_ids(observer)

    def plan_change(self, choices, crash):
        """Returns the ports for the clients and for an observer, and functions that begin and await the change."""
        leader = leader_of(self.cluster, self.cluster.nodes[0])
        others = [node for node in self.cluster.nodes if node is not leader]
        ports = [port for node in (others if crash else self.cluster.nodes) for port in (node.port, node.proxy_port)]

        def finish():
            wait_for(lambda: leader_of(self.cluster, others[0]) is not leader, "new leader", 60, step=0.002)
        begin = leader.kill if crash else lambda: begin_transfer(choices.choice(others))
        return ports, others[0].proxy_port, begin, finish

    def restart(self):
        self.cluster.start()

    def run_round(self, name, crash):
        choices = random.Random(f"{SEED} {name}")
        ports, observer_port, begin_change, await_change = self.plan_change(choices, crash)
        runs = []
        for number in range(SCRIPTS):
            script = Script(choices, self.oracle, f"{name}:{number}:", LENGTH)
            for position in range(1, script.length + 1):
                for pipelined in (False, True) if script.steps[position].actor == CLIENT else (False,):
                    runs.append(Run(script, position, pipelined, choices.choices(ports, k=2), f"{name}.{len(runs)}."))
        choices.shuffle(runs)
        with Connection(observer_port) as observer:
            self.advance(runs, observer, lambda run: run.position)
            pipelines = [run for run in runs if run.pipelined and not run.outcome]
            for number, run in enumerate(pipelines):
                if number == len(pipelines) // 2:
                    begin_change()
                run.send_pipeline()
            await_change()
            self.check(runs, observer)
            self.advance(runs, observer, lambda run: len(run.script.steps))
        for run in runs:
            run.finish()
        self.restart()
        return runs

    def expect(self, crash, permitted, unchanged_min):
        outcomes = collections.Counter()
        for number in range(ROUNDS):
            for run in self.run_round(f"{'crash' if crash else 'transfer'}{number}", crash):
                self.assertTrue(run.outcome is None or run.outcome in permitted, run.describe())
                outcomes[run.outcome or "as Redis"] += 1
        print(f"    {dict(outcomes)}")
        self.assertGreater(outcomes["as Redis"], unchanged_min * outcomes.total())

    def test_a_planned_transfer_at_every_position(self):
        self.expect(False, ("closed",), 0.9)

    def test_a_crash_at_every_position(self):
        self.expect(True, ("closed", "in doubt"), 0.5)

    def test_the_scripts_have_every_command_with_connection_state(self):
        texts = [*connection_scripts.STATEFUL, *connection_scripts.PLAIN, *connection_scripts.BLOCKING,
                 *connection_scripts.OF_OTHER, "CLIENT UNBLOCK", *(text for _, text in connection_scripts.ENDING)]
        used = {"|".join(text.lower().split()[:count]) for text in texts for count in (1, 2)}
        wanted = {name.decode() for category in ("connection", "transaction", "pubsub", "blocking")
                  for name in self.oracle.ask("ACL", "CAT", category)}
        self.assertEqual(wanted - used - set(" ".join(LEFT_OUT.values()).split()), set())


if __name__ == "__main__":
    unittest.main()
