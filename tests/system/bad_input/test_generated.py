"""Commands from redraft-generate, sent to three real nodes: all survive, agree, and restart from their logs."""

import subprocess
import threading
import unittest

from cluster import BUILD, SANITIZED, Cluster
from resp import command

END = b"end of the generated commands"


class Generated(unittest.TestCase):
    @unittest.skipIf(SANITIZED, "the state machine fuzzer runs the same commands under the sanitizers")
    def test_nodes_survive_and_agree(self):
        requests = subprocess.run([BUILD / "redraft-generate", "--seeds", "2", "--resp"], check=True,
                                  capture_output=True).stdout
        with Cluster(3) as cluster, cluster.connect(timeout=120) as client:
            sender = threading.Thread(target=client.send_raw, args=(requests + command("ECHO", END),))
            sender.start()
            replies = []
            while (reply := client.read()).value != END:
                replies.append(reply)
            sender.join()
            self.assertGreater(sum(not reply.is_error for reply in replies), 2500)
            cluster.wait_equal()

            for follower in cluster.followers():
                follower.kill()
                follower.start()
                follower.wait_ready()
                cluster.wait_equal()
