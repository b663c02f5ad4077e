"""The proxy ports of this release and the previous one work together, but neither reaches an emptied shard."""

from cluster import SERVER, wait_for
from released.test_released import PREVIOUS, setUpModule, unpack_server  # noqa: F401
from resp import Connection
from shards.sharded import NO_SLOTS, Sharded, ask
from shards.test_identity import WithIdentities, empty, wait_for_mismatch, wait_for_state


class MixedShards(WithIdentities):
    def test_an_emptied_shard_of_either_release_gets_no_requests(self):
        cluster = self.enterContext(Sharded(0, proxy=True))
        released = unpack_server(PREVIOUS, cluster.directory)
        servers = released, released, SERVER
        lost, old, new = [cluster.start_group(1, *NO_SLOTS, server=server)[0] for server in servers]
        for node, slots in (lost, (0, 5000)), (old, (5001, 10000)), (new, (10001, 16383)):
            ask(node, "CLUSTER", "ADDSLOTSRANGE", *slots)
        for node in old, new:
            ask(node, "CLUSTER", "MEET", "127.0.0.1", lost.port)
        cluster.wait_agreed()
        for node in old, new:
            with Connection(node.proxy_port, timeout=30) as client:
                self.assertEqual([client.ask("SET", key, 1) for key in "bca"], [b"OK"] * 3)

        lost.command = lost.command[:-len(NO_SLOTS)]
        empty(lost)
        lost.start()
        wait_for_mismatch(new)
        wait_for(lambda: self.is_refused(new), "refusal", 30)

        empty(lost)
        lost.command[0] = str(SERVER)
        lost.start()
        wait_for_state(lost, "displaced")
        for node in old, new:
            self.assert_proxy_refuses(node, ("SET", "b", "lost"))

    @staticmethod
    def is_refused(node):
        with Connection(node.proxy_port, timeout=30) as client:
            return client.call("GET", "b").is_error
