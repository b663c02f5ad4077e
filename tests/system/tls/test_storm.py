"""Tests thousands of simultaneous TLS handshakes: 2,000, or 10,000 with `--long`."""

import os
import select
import shutil
import socket
import ssl
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from certificates import Authority, SecureCluster, SecureConnection  # noqa: E402
from cluster import wait_for  # noqa: E402

CLIENTS = 10_000 if os.environ.get("REDRAFT_LONG") else 2_000


def first_flight(context):
    """Returns a ClientHello. All clients can send the same one, so that the test itself uses little CPU time."""
    context.set_ecdh_curve("prime256v1")  # regardless of this machine's default
    outgoing = ssl.MemoryBIO()
    client = context.wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="127.0.0.1")
    try:
        client.do_handshake()
    except ssl.SSLWantReadError:
        pass
    return outgoing.read()


class Storm(unittest.TestCase):
    def test_causes_no_election(self):
        directory = Path(tempfile.mkdtemp(prefix="tls-"))
        self.addCleanup(shutil.rmtree, directory, ignore_errors=True)
        authority = Authority(directory)
        authority.sign("server", key=("-newkey", "rsa:2048"))
        with SecureCluster(authority, options=["--tls-auth-clients", "no"], short_timeout=True) as cluster:
            leader, before = cluster.wait_leader(), cluster.term_and_leader()
            hello = first_flight(authority.context())
            clients = [socket.socket() for _ in range(CLIENTS)]
            unanswered = {}
            for client in clients:
                self.addCleanup(client.close)
                client.settimeout(60)
                client.connect(("127.0.0.1", leader.tls_port))
                client.sendall(hello)
                unanswered[client.fileno()] = client
            # A client that arrives last is admitted too.
            with leader.connect() as plain, SecureConnection(leader.tls_port, authority.context(), 300) as late:
                self.assertEqual(plain.ask("SET", "in the", "storm"), b"OK")
                self.assertEqual(late.ask("GET", "in the"), b"storm")
            poll = select.poll()
            for number in unanswered:
                poll.register(number, select.POLLIN)

            def all_answered():
                for number, _ in poll.poll(100):
                    self.assertEqual(unanswered.pop(number).recv(1), b"\x16")
                    poll.unregister(number)
                return not unanswered
            wait_for(all_answered, "answer to every handshake", 300)
            self.assertEqual(cluster.term_and_leader(), before)
