"""Tests the manifest of docs/operate/kubernetes.md without Kubernetes. Its parts must be consistent, and three nodes
with its configuration and arguments must keep their data across restarts with new addresses."""

import contextlib
import http.client
import re
import unittest

import yaml

from cluster import ROOT, SERVER, wait_for
from membership.machines import Machines, OwnNetwork, permitted

PAGE = (ROOT / "docs/operate/kubernetes.md").read_text()
MANIFEST = {(part["kind"], part["metadata"]["name"]): part
            for part in yaml.safe_load_all(re.search("```yaml\n(.*?)```", PAGE, re.DOTALL)[1])}
CLUSTER = MANIFEST["StatefulSet", "redraft"]["spec"]
POD = CLUSTER["template"]["spec"]
CONFIGURATION = MANIFEST["Secret", "redraft"]["stringData"]["redraft.conf"]
NUMBERS = range(CLUSTER["ordinals"]["start"], CLUSTER["ordinals"]["start"] + CLUSTER["replicas"])


class Parts(unittest.TestCase):
    def test_the_parts_of_the_manifest_are_consistent(self):
        labels = CLUSTER["template"]["metadata"]["labels"]
        for kind, name, selector in (("Service", "redraft", ("selector",)),
                                     ("Service", "redraft-ready", ("selector",)),
                                     ("PodDisruptionBudget", "redraft", ("selector", "matchLabels")),
                                     ("StatefulSet", "redraft", ("selector", "matchLabels"))):
            selected = MANIFEST[kind, name]["spec"]
            for word in selector:
                selected = selected[word]
            self.assertEqual(selected, labels)
        container = POD["containers"][0]
        mounts = {mount["name"] for mount in container["volumeMounts"]}
        self.assertEqual(mounts, {volume["name"] for volume in POD["volumes"]} |
                         {claim["metadata"]["name"] for claim in CLUSTER["volumeClaimTemplates"]})
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        self.assertIn(f"http-port {ports['http']}\n", CONFIGURATION)
        for probe in ("livenessProbe", "readinessProbe"):
            self.assertIn(container[probe]["httpGet"]["port"], ports)
        for port in MANIFEST["Service", "redraft"]["spec"]["ports"]:
            self.assertEqual(port["port"], ports[port["name"]])


class Pods(Machines):
    """Each simulated machine stands for a pod."""

    def __init__(self):
        super().__init__(CLUSTER["replicas"])
        configuration = self.directory / "redraft.conf"
        # The tests do not authenticate.
        configuration.write_text(re.sub("(?m)^requirepass.*", "protected-mode no", CONFIGURATION))
        container = POD["containers"][0]
        for number, node, machine in zip(NUMBERS, self.nodes, self.machines):
            words = [str(configuration) if word.endswith(".conf") else word.replace("$(NODE_ID)", str(number))
                     for word in container["args"]]
            node.command = machine.command(self.names.command([str(SERVER), *words, "--dir", str(node.directory)]))
            node.port = 6379

    def place(self, base):
        """Gives every pod an address, and publishes the addresses as the headless service would."""
        places = {f"redraft-{number}.{CLUSTER['serviceName']}": f"10.77.0.{base + number}" for number in NUMBERS}
        self.names.say(places)
        for node, address in zip(self.nodes, places.values()):
            self.move(node, address)

    def probe(self, node, name):
        path = POD["containers"][0][name]["httpGet"]["path"]
        with contextlib.closing(http.client.HTTPConnection(node.host, 8379, timeout=5)) as connection:
            connection.request("GET", path)
            return connection.getresponse().status


@unittest.skipUnless(permitted(), "needs root for a network of its own")
class Restarts(unittest.TestCase):
    def test_new_addresses_and_the_same_data(self):
        with OwnNetwork():
            pods = Pods()
            pods.place(0)
            with pods:
                with pods.connect() as connection:
                    connection.ask("SET", "k", "v")
                for node in pods.nodes:
                    node.stop()
                pods.place(100)
                pods.nodes[0].start()
                # A node on its own is live but not ready, so it is not restarted and gets no clients.
                wait_for(lambda: pods.probe(pods.nodes[0], "livenessProbe") == 200, "live node")
                self.assertNotEqual(pods.probe(pods.nodes[0], "readinessProbe"), 200)
                pods.start()
                with pods.connect() as connection:
                    self.assertEqual(connection.ask("GET", "k"), b"v")
                for node in pods.nodes:
                    wait_for(lambda: pods.probe(node, "readinessProbe") == 200, "ready node")
                with pods.followers()[0].connect() as connection:
                    redirect = connection.call("SET", "k", "w").value.decode()
                self.assertRegex(redirect, r"^MOVED \d+ redraft-\d\.redraft:6379$")
