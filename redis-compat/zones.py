"""Nodes on loopback that behave as if each were in an availability zone of its own. Needs the target delay_relay."""

import contextlib
import subprocess
from collections.abc import Sequence

from cluster import BUILD, PEER_PORT_OFFSET, Process, die_with_parent, free_ports


class Zones(contextlib.ExitStack):
    """Runs the relays that delay what crosses between two zones. Use as a context manager."""

    def __init__(self, round_trip_ms: float) -> None:
        super().__init__()
        self.round_trip_ms = round_trip_ms

    def distant_port(self, port: int) -> int:
        """Returns a port that is a round trip away from `port`."""
        front, = free_ports(1)
        words = [BUILD / "delay_relay", str(front), str(port), str(int(self.round_trip_ms * 500))]
        self.callback(self.enter_context(subprocess.Popen(words, preexec_fn=die_with_parent)).kill)
        return front

    def separate(self, group: Sequence[Process], near: Process | None = None) -> None:
        """Puts the nodes of a group a round trip apart. Call it before they start.

        With `near`, proxies are in the zone of that node, because the other nodes announce distant client ports. Each
        node's own `port` stays without a delay.
        """
        ports, peer_ports = {}, {}
        for node in group:
            is_distant = near is not None and node is not near
            ports[node] = self.distant_port(node.port) if is_distant else node.port
            peer_ports[node] = self.distant_port(node.port + PEER_PORT_OFFSET)
            node.command += ["--cluster-announce-port", str(ports[node]),
                             "--cluster-announce-bus-port", str(peer_ports[node])]
            if is_distant and "--tls-port" in node.command:
                tls_port = int(node.command[node.command.index("--tls-port") + 1])
                node.command += ["--cluster-announce-tls-port", str(self.distant_port(tls_port))]
        for node in group:
            members = {other: f"{ports[other]}@{peer_ports[other]}" for other in group}
            members[node] = f"{node.port}@{node.port + PEER_PORT_OFFSET}"
            node.command[node.command.index("--initial-cluster") + 1] = ",".join(
                f"{i + 1}=127.0.0.1:{members[other]}" for i, other in enumerate(group))
