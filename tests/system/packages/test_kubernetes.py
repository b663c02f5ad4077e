"""Tests the Helm chart and the compose file without Kubernetes or a container engine. The real helm and docker-compose
render them, and the rendered command lines run as processes, each in a network namespace of its own.
tests/kubernetes runs both for real."""

import base64
import contextlib
import http.client
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import yaml

from admin.admin_tool import ask
from cluster import ROOT, SERVER, Cluster, Process, wait_for
from manual import pages
from membership.machines import Machines, OwnNetwork, permitted
from resp import Connection

CHART = ROOT / "packaging/helm"
PASSWORD = "with \"quotes\", $signs and \\ slashes"
DOMAIN = ".shop.svc.cluster.local"
PROGRAMS = {"PATH": f"{SERVER.parent}:{os.environ['PATH']}"}
needs_root = unittest.skipUnless(permitted(), "needs root for a network of its own")


def helm(verb, *words, **values):
    options = [word for name, value in values.items() for word in ("--set-json", f"{name}={json.dumps(value)}")]
    return subprocess.run(["helm", verb, *words, CHART, "--namespace", "shop", "--kube-version", "1.30", *options],
                          capture_output=True, text=True, timeout=60)


def render(**values):
    """Returns the objects by kind and name, without the hash that ends the names of some jobs."""
    rendered = helm("template", "db", **values)
    assert rendered.returncode == 0, rendered.stderr
    return {(one["kind"], re.sub("-[0-9a-f]{8}$", "", one["metadata"]["name"])): one
            for one in yaml.load_all(rendered.stdout, yaml.CSafeLoader) if one}


def pod_of(one):
    return one["spec"].get("jobTemplate", one)["spec"]["template"]


class Containers(Machines):
    """Three machines with names. A folder stands for the file system of each."""

    def __init__(self, names):
        super().__init__(len(names))
        self.host_names = names
        for node in self.nodes:
            node.port = 6379
        self.place(0)

    def start(self):
        for node in self.nodes:
            if not node.alive:
                node.start()

    def place(self, base):
        """Gives every machine an address, and publishes the addresses under the names."""
        places = {name: f"10.77.0.{base + number}" for number, name in enumerate(self.host_names, 1)}
        self.names.say(places)
        for node, address in zip(self.nodes, places.values()):
            self.move(node, address)

    def run(self, node, command, environment):
        node.command = self.machines[self.nodes.index(node)].command(self.names.command(command))
        node.environment = {**PROGRAMS, **environment}

    def execute(self, node, command, environment):
        """Runs a command to its end on the node's machine."""
        return subprocess.run(self.machines[self.nodes.index(node)].command(self.names.command(command)),
                              env={**os.environ, **PROGRAMS, **environment}, capture_output=True, text=True,
                              timeout=120)


def probe(node, path, port=8379):
    with contextlib.closing(http.client.HTTPConnection(node.host, port, timeout=5)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status


@unittest.skipUnless(shutil.which("helm"), "helm is not installed")
class Chart(unittest.TestCase):
    def test_helm_accepts_the_chart_and_refuses_an_even_number_of_nodes(self):
        for values in ({}, {"monitoring.enabled": True, "backup.enabled": True, "tls.existingSecret": "certs"},
                       {"shards": 3, "archive.enabled": True, "restore.from": "/archive", "commonLabels.a": "b"}):
            linted = helm("lint", "--strict", **values)
            self.assertEqual(linted.returncode, 0, linted.stdout + linted.stderr)
        self.assertIn("replicas must be", helm("template", "db", replicas=2).stderr)

    def test_secrets_are_never_made_from_values_that_are_not_text(self):
        self.assertNotEqual(helm("template", "db", **{"auth.password": 123456789}).returncode, 0)
        secrets = render(**{"auth.password": None, "auth.clusterSecret": None})["Secret", "db-redraft"]["data"]
        self.assertEqual([len(base64.b64decode(secret)) for secret in set(secrets.values())], [48] * 3)

    def test_the_objects_fit_together(self):
        objects = render(**{"monitoring.enabled": True, "backup.enabled": True})
        nodes = objects["StatefulSet", "db-redraft"]["spec"]
        labels, pod = nodes["template"]["metadata"]["labels"], nodes["template"]["spec"]
        spread, = pod["topologySpreadConstraints"]
        apart, = pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
        self.assertEqual(apart["topologyKey"], "kubernetes.io/hostname")
        self.assertEqual((spread["topologyKey"], spread["minDomains"], spread["whenUnsatisfiable"]),
                         ("topology.kubernetes.io/zone", 3, "DoNotSchedule"))
        services = [objects["Service", name] for name in ("db-redraft", nodes["serviceName"])]
        for selector in (nodes["selector"], spread["labelSelector"], apart["labelSelector"],
                         objects["PodDisruptionBudget", "db-redraft"]["spec"]["selector"]):
            self.assertEqual(selector, {"matchLabels": labels})
        ports = {port["name"] for port in pod["containers"][0]["ports"]}
        self.assertLessEqual({port["targetPort"] for service in services for port in service["spec"]["ports"]}, ports)
        monitored = objects["ServiceMonitor", "db-redraft"]["spec"]["selector"]["matchLabels"].items()
        self.assertEqual([monitored <= service["metadata"]["labels"].items() for service in services], [False, True])

    def test_the_first_shard_keeps_its_released_selector_and_the_services_select_all_nodes(self):
        released = {"app.kubernetes.io/name": "redraft", "app.kubernetes.io/instance": "db",
                    "app.kubernetes.io/component": "node"}
        objects = render(shards=3, **{"backup.enabled": True})
        pods = {name: pod_of(one)["metadata"]["labels"]
                for (kind, name), one in objects.items() if kind in ("StatefulSet", "Job", "CronJob")}
        self.assertEqual((len(pods), pods["db-redraft"]), (8, released))

        def selected(selector):
            return {name for name, labels in pods.items() if selector.items() <= labels.items()}
        shards = {"db-redraft", "db-redraft-shard2", "db-redraft-shard3"}
        for kind in ("StatefulSet", "PodDisruptionBudget"):
            self.assertEqual(objects[kind, "db-redraft"]["spec"]["selector"], {"matchLabels": released})
            for name in shards:
                self.assertEqual(selected(objects[kind, name]["spec"]["selector"]["matchLabels"]), {name})
        for name in ("db-redraft", "db-redraft-nodes"):
            self.assertEqual(selected(objects["Service", name]["spec"]["selector"]), shards)

    def test_no_pod_needs_another_to_be_ready_first(self):
        objects = render(shards=2)
        self.assertTrue(objects["Service", "db-redraft-nodes"]["spec"]["publishNotReadyAddresses"])
        for name in ("db-redraft", "db-redraft-shard2"):
            nodes = objects["StatefulSet", name]["spec"]
            self.assertEqual((nodes["podManagementPolicy"], nodes["serviceName"]), ("Parallel", "db-redraft-nodes"))

    def test_values_that_earlier_charts_lacked_may_be_missing(self):
        values = {"auth.existingSecret": "own", "backup.enabled": True, "monitoring.enabled": True}
        first = {"image", "replicas", "clusterDomain", "auth", "tls", "configuration", "resources", "persistence",
                 "placement", "service", "monitoring", "backup"}
        later = yaml.safe_load((CHART / "values.yaml").read_text()).keys() - first
        self.assertEqual(render(**dict.fromkeys(later), **values), render(**values))

    def test_the_extras_change_no_immutable_field(self):
        labels = {"team": "shop", "app.kubernetes.io/name": "other"}
        plain, extended = render(), render(
            commonLabels=labels, podLabels=labels, priorityClassName="high", sidecars=[{"name": "beside"}], replicas=5,
            zoneFrom="label", **{"archive.enabled": True, "restore.from": "/backup"})
        before, after = (objects["StatefulSet", "db-redraft"]["spec"] for objects in (plain, extended))
        self.assertEqual({field for field in before if before[field] != after[field]}, {"replicas", "template"})
        self.assertEqual(after["template"]["metadata"]["labels"], {**before["selector"]["matchLabels"], "team": "shop"})
        self.assertEqual(after["template"]["metadata"]["annotations"], before["template"]["metadata"]["annotations"])
        self.assertEqual([name for name, one in extended.items() if "team" not in one["metadata"]["labels"]], [])
        self.assertEqual({name for kind, name in plain.keys() - extended.keys() if kind in ("Job", "Role")},
                         {"db-redraft-bootstrap", "db-redraft-zone"})

    def test_only_a_server_that_knows_machine_name_gets_it(self):
        objects = render()
        pod = objects["StatefulSet", "db-redraft"]["spec"]["template"]["spec"]
        for usage, expected in ((f"{SERVER} --help", ["--machine-name", "1"]), ("echo Usage:", [])):
            with tempfile.TemporaryDirectory() as directory:
                server = Path(directory, "redraft-server")
                server.write_text(f'#!/bin/sh\nif [ "$1" = --help ]; then {usage}; else echo "$@"; fi\n')
                server.chmod(0o755)
                command, environment = self.container(objects, pod, Path(directory, "pod"), 1)
                words = subprocess.check_output(command, text=True, timeout=60,
                                                env={**environment, "PATH": f"{directory}:{os.environ['PATH']}"})
                self.assertEqual(words.split()[3:], expected)

    def test_more_shards_leave_the_existing_objects_unchanged(self):
        one, two, three = (render(shards=count, **{"auth.existingSecret": "own"}) for count in (1, 2, 3))
        for fewer, more in ((one, two), (two, three)):
            self.assertEqual({kind for kind, name in fewer if fewer[kind, name] != more[kind, name]}, {"Job"})
        self.assertEqual(three.keys() - two.keys(),
                         {(kind, "db-redraft-shard3") for kind in ("ConfigMap", "PodDisruptionBudget", "StatefulSet")})
        self.assertNotEqual(helm("template", "db", shards=0).returncode, 0)

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed")
    def test_the_rules_are_valid_and_see_only_this_release(self):
        rules = render(**{"monitoring.enabled": True})["PrometheusRule", "db-redraft"]["spec"]
        with tempfile.NamedTemporaryFile("w") as file:
            yaml.dump(rules, file)
            subprocess.run(["promtool", "check", "rules", file.name], check=True, stdout=subprocess.DEVNULL)
        selectors = [found for rule in rules["groups"][0]["rules"]
                     for found in re.findall(r"\b(?:redis_\w+|redraft_\w+|up)\b(\{[^}]*\})?", rule["expr"])]
        self.assertGreater(len(selectors), 30)
        self.assertEqual([one for one in selectors if 'job="shop/db-redraft"' not in one], [])

    def container(self, objects, pod, root, number=None):
        """Fills the pod's volumes below `root`, and returns its container's command and environment."""
        container, = pod["containers"]
        mounts = "|".join(mount["mountPath"] for mount in container["volumeMounts"])

        def localize(text):
            return re.sub(rf"(?<![\w/])({mounts})\b", rf"{root}\1", text) if mounts else text
        volumes = {volume["name"]: volume for volume in pod["volumes"]}
        for mount in container["volumeMounts"]:
            folder, volume = Path(localize(mount["mountPath"])), volumes.get(mount["name"], {})
            folder.mkdir(parents=True)
            if "configMap" in volume:
                for name, text in objects["ConfigMap", volume["configMap"]["name"]]["data"].items():
                    (folder / name).write_text(localize(text))
            if "secret" in volume:
                for ours, theirs in (("ca.crt", "ca.crt"), ("node.crt", "tls.crt"), ("node.key", "tls.key")):
                    shutil.copy(root.parent / volume["secret"]["secretName"] / ours, folder / theirs)
        environment = {}
        for variable in container["env"]:
            source = variable.get("valueFrom", {})
            if key := source.get("secretKeyRef"):
                value = base64.b64decode(objects["Secret", key["name"]]["data"][key["key"]]).decode()
            else:
                value = str(number) if "fieldRef" in source else localize(variable.get("value", ""))
            environment[variable["name"]] = value
        return [localize(word) for word in container["command"]], environment

    def run_job(self, objects, name, pods):
        wait_for(lambda: all(probe(node, "/livez") == 200 for node in pods.nodes), "live pods")
        job = pod_of(objects["Job", f"db-redraft-{name}"])["spec"]
        done = pods.execute(pods.nodes[0], *self.container(objects, job, pods.directory / name))
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def run_sidecar(self, objects, pods):
        """Runs the manual's sidecar on the last pod's machine, and kills the first node under it."""
        text = pages.find("kubernetes.md", "initContainers:").replace(".redraft-nodes", ".db-redraft-nodes" + DOMAIN)
        sidecar, = yaml.safe_load(re.sub(r"(?<=[ ,])redraft(?=-\d|,)", "db-redraft", text))["initContainers"]
        self.assertEqual(sidecar["restartPolicy"], "Always")
        pod = {"containers": [{**sidecar, "volumeMounts": []}], "volumes": []}
        command, environment = self.container(objects, pod, pods.directory / "sidecar")
        # The node on the same machine has the default ports.
        command[-1] = command[-1].replace("8379", "8380").replace("--nodes", "--port 7000 --nodes")
        machine = pods.machines[-1]
        proxy = Process(pods.directory / "sidecar", 7000, machine.command(pods.names.command(command)),
                        {**PROGRAMS, **environment})
        proxy.start()
        self.addCleanup(proxy.kill)
        ready = sidecar["startupProbe"]["httpGet"]["path"]
        wait_for(lambda: probe(pods.nodes[-1], ready, 8380) == 200, "ready sidecar")
        pods.nodes[0].kill()
        done = pods.execute(pods.nodes[-1], ["redis-cli", "-p", "7000", "GET", "k"], {"REDISCLI_AUTH": PASSWORD})
        self.assertEqual((done.stdout, proxy.stop()), ("v\n", 0), proxy.log_tail())

    def run_release(self, tls):
        sizes = "\n".join(f"{name[2:]} {value}" for name, value in zip(Cluster.sizes[::2], Cluster.sizes[1::2]))
        objects = render(**{"auth.password": PASSWORD, "backup.enabled": True, "configuration": sizes,
                            "tls.existingSecret": "certs" if tls else ""})
        nodes = objects["StatefulSet", "db-redraft"]["spec"]
        pod = nodes["template"]["spec"]
        live, ready = (pod["containers"][0][name]["httpGet"]["path"] for name in ("livenessProbe", "readinessProbe"))
        numbers = range(nodes["ordinals"]["start"], nodes["ordinals"]["start"] + nodes["replicas"])
        pods = Containers([f"db-redraft-{number}.{nodes['serviceName']}.shop.svc.cluster.local" for number in numbers])
        ask("cert", "create", "--dir", pods.directory / "certs", "node")
        for number, node in zip(numbers, pods.nodes):
            pods.run(node, *self.container(objects, pod, pods.directory / f"pod{number}", number))

        def through_the_service(*words):
            options = ["--tls", "--cacert", pods.directory / "certs/ca.crt"] if tls else []
            return subprocess.run(["redis-cli", "-h", pods.nodes[2].host, "-p", "6380", *options, *words], timeout=60,
                                  env={**os.environ, "REDISCLI_AUTH": PASSWORD}, capture_output=True, text=True).stdout
        with pods:
            wait_for(lambda: "'bootstrap no'" in through_the_service("-p", "6379", "GET", "k"), "waiting pod")
            self.run_job(objects, "bootstrap", pods)
            wait_for(lambda: all(probe(node, ready) == 200 for node in pods.nodes), "ready pods")
            self.assertEqual(through_the_service("SET", "k", "v"), "OK\n")
            if not tls:
                self.run_sidecar(objects, pods)
            for node in pods.nodes:
                node.kill()
            pods.place(100)
            pods.nodes[0].start()
            # A node on its own is live but not ready, so it is not restarted and gets no clients.
            wait_for(lambda: probe(pods.nodes[0], live) == 200, "a live pod")
            self.assertNotEqual(probe(pods.nodes[0], ready), 200)
            pods.start()
            wait_for(lambda: all(probe(node, ready) == 200 for node in pods.nodes), "ready pods")
            self.assertEqual(through_the_service("GET", "k"), "v\n")

            pods.nodes[2].stop()  # the job asks this node first
            job = objects["CronJob", "db-redraft-backup"]["spec"]["jobTemplate"]["spec"]["template"]["spec"]
            command, environment = self.container(objects, job, pods.directory / "job")
            old = pods.directory / "job/backup/redraft-old"
            old.touch()
            os.utime(old, (0, 0))
            self.assertNotEqual(pods.execute(pods.nodes[0], command, {"REDISCLI_AUTH": "wrong"}).returncode, 0)
            self.assertTrue(old.exists(), "a failed job deletes no backup")
            done = pods.execute(pods.nodes[0], command, environment)
            self.assertEqual(done.returncode, 0, done.stderr)
            backup, = old.parent.iterdir()
            self.assertEqual(ask("verify", "--restore", backup)["keys"], 1)

    @needs_root
    def test_the_pods_keep_their_data_at_new_addresses_and_the_job_backs_it_up(self):
        for tls in (False, True):
            with self.subTest(tls=tls), OwnNetwork():
                self.run_release(tls)

    @needs_root
    def test_the_shards_meet_and_the_job_divides_the_slots(self):
        sizes = "\n".join(f"{name[2:]} {value}" for name, value in zip(Cluster.sizes[::2], Cluster.sizes[1::2]))
        objects = render(shards=3, replicas=1, configuration=sizes, **{"tls.existingSecret": "certs"})
        sets = {name: one["spec"] for (kind, name), one in objects.items() if kind == "StatefulSet"}
        with OwnNetwork():
            pods = Containers([f"{name}-1.{spec['serviceName']}.shop.svc.cluster.local" for name, spec in sets.items()])
            ask("cert", "create", "--dir", pods.directory / "certs", "node")
            for (name, spec), node in zip(sets.items(), pods.nodes):
                pods.run(node, *self.container(objects, spec["template"]["spec"], pods.directory / name, 1))
            with pods:
                self.run_job(objects, "bootstrap", pods)
                wait_for(lambda: all(probe(node, "/readyz") == 200 for node in pods.nodes), "ready pods")
                shards = self.run_job(objects, "rebalance", pods)
                self.assertEqual(sorted(re.findall(r" 1 of 1 +(\d+)", shards)), ["5461", "5461", "5462"])


@unittest.skipUnless(shutil.which("docker-compose"), "docker-compose is not installed")
@needs_root
class Compose(unittest.TestCase):
    def test_the_services_form_a_cluster(self):
        rendered = subprocess.run(["docker-compose", "-f", ROOT / "packaging/compose.yaml", "config"], check=True,
                                  env={**os.environ, "REDRAFT_PASSWORD": "a b", "REDRAFT_CLUSTER_SECRET": "c"},
                                  capture_output=True, text=True, timeout=60).stdout
        project = yaml.safe_load(rendered)
        with OwnNetwork():
            containers = Containers(list(project["services"]))
            for node, service in zip(containers.nodes, project["services"].values()):
                mount, = service["configs"]
                file = containers.directory / f"{mount['source']}.conf"
                file.write_text(project["configs"][mount["source"]]["content"])
                words = [str(file) if word == mount["target"] else word for word in service["command"]]
                if mount["source"] != "proxy":
                    words += ["--dir", str(node.directory), *Cluster.sizes]
                containers.run(node, [str(ROOT / "packaging/entrypoint"), *words], {"SKIP_DROP_PRIVS": "1"})
            by_name = dict(zip(project["services"], containers.nodes))
            node, service = by_name["redraft-3"], project["services"]["redraft-3"]
            check = ["sh", "-c", service["healthcheck"]["test"][1].replace("$$", "$")]
            self.assertNotEqual(containers.execute(node, check, service["environment"]).returncode, 0)
            with containers:
                wait_for(lambda: containers.execute(node, check, service["environment"]).returncode == 0, "health")
                with Connection(service["ports"][0]["target"], node.host) as connection:
                    connection.ask("AUTH", "a b")
                    self.assertEqual(connection.ask("INCR", "n"), 1)
                port = project["services"]["proxy"]["ports"][0]["target"]
                with Connection(port, by_name["proxy"].host) as connection:
                    connection.ask("AUTH", "a b")
                    by_name["redraft-1"].kill()
                    self.assertEqual(connection.ask("INCR", "n"), 2)
