"""Secrets and rights reach only those who need them, and a mistake with them is refused."""

import re
import shutil
import ssl
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from admin import admin_tool
from cluster import ROOT, SERVER, Cluster, Proxied, free_ports, wait_for
from settings.configured import Configured
from shards.sharded import Sharded
from tls.certificates import CURVE, Authority, SecureCluster, openssl

SECRETS = ("cluster-secret", "cluster-secret-also", "proxy-secret", "proxy-secret-also")


class InFolder(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check(self, *lines):
        """Returns the exit status and the output of `config check`."""
        (self.folder / "conf").write_text("".join(f"{line}\n" for line in (f"dir {self.folder}", *lines)))
        return admin_tool.run("config", "check", self.folder / "conf")


class Replies(unittest.TestCase):
    def test_config_get_has_no_secret_and_a_tool_can_send_it_back(self):
        names = (*SECRETS, "requirepass", "masterauth", "tls-key-file-pass")
        with Configured(1, [f"{name} plain-{name}" for name in names], [("plain-requirepass",)]) as cluster:
            node, = cluster.nodes
            for kind in ("main", "proxy"):
                with node.connect(kind) as client:
                    for patterns in (("*",), ("*secret*", "*pass*", "m?sterauth"), SECRETS, ("PROXY-SECRET",)):
                        self.assertNotIn("plain-", str(client.ask("CONFIG", "GET", *patterns)))
                    self.assertNotIn(b"plain-", client.ask("INFO", "everything"))
                    for name in names:
                        client.ask("CONFIG", "SET", *client.ask("CONFIG", "GET", f"{name[:-1]}?"))
            self.assertEqual(len({node.value(name) for name in SECRETS}), len(SECRETS))
            self.assertEqual(node.value("masterauth"), "plain-masterauth")
            with node.connect() as client:
                self.assertTrue(client.call("CONFIG", "SET", "cluster-secret", node.value("proxy-secret")).is_error)
            node.ask("CONFIG", "REWRITE")
            for name in names:
                self.assertRegex(node.file.read_text(), rf'{name} "?plain-{name}"?\n')


class Placeholders(InFolder):
    def test_each_one_in_the_manual_and_the_samples_is_refused(self):
        files = (*ROOT.glob("docs/*/*.md"), *ROOT.glob("packaging/*.conf"), ROOT / "README.md")
        pattern = r'(?m)(?:^ {4,}|^# |CONFIG SET )(requirepass|\w+-secret(?:-also)?) "?([$\w-]+)"?$'
        found = {match for file in files for match in re.findall(pattern, file.read_text())}
        self.assertLessEqual({("requirepass", "PASSWORD"), ("proxy-secret", "CHANGE-ME")}, found)
        for name, value in (*found, ("cluster-secret", "OLD"), ("user app on", ">PASSWORD")):
            status, output = self.check(f"{name} {value}")
            self.assertEqual((status, "placeholder" in output), (1, True), output)

    def test_a_start_and_config_set_refuse_one(self):
        proxy = ("proxy", "--nodes", f"127.0.0.1:{free_ports(1)[0]}")
        for words in (("--requirepass", "PASSWORD"), (*proxy, "--proxy-secret", "CHANGE-ME")):
            done = subprocess.run([SERVER, *words, "--port", str(free_ports(1)[0]), "--dir", self.folder],
                                  capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual((done.returncode, "placeholder" in done.stdout + done.stderr), (1, True), done)
        with Cluster(1, ["--cluster-secret", "word"]) as cluster, cluster.connect() as client:
            for name in ("requirepass", "cluster-secret-also"):
                self.assertIn(b"placeholder", client.call("CONFIG", "SET", name, "NEW").value)


class SecretFiles(InFolder):
    SAVED = (b"two words", b"two words \n", b"two words\r\n", b"\xef\xbb\xbftwo words\t\r\n\r\n", b" two words\n")

    def test_every_reader_gets_the_same_secret(self):
        setup = self.folder / "setup"
        admin_tool.ask("init", "127.0.0.2", "--dir", setup)
        (setup / "password").write_bytes(self.SAVED[0])
        with Configured(1, [f"requirepass-file {setup}/password"], [("two words",)]) as cluster:
            node, = cluster.nodes
            for number, saved in enumerate(self.SAVED):
                (setup / "password").write_bytes(saved)
                admin_tool.ask("init", f"127.0.1.{number + 1}", "--join", "127.0.0.2", "--dir", setup)
                for folder in (setup, setup / "127.0.0.2", setup / f"127.0.1.{number + 1}"):
                    self.assertEqual(admin_tool.ask("config", "secret", folder / "password")["secret"], "two words")
                node.stop()
                shutil.rmtree(node.directory)
                cluster.start()
                self.assertTrue(node.admits("two words"), saved)
            node.ask("CONFIG", "REWRITE")
            self.assertNotIn("two words", node.file.read_text())

    def test_a_file_without_one_secret_is_named(self):
        for saved, reason in ((b" \n", "is empty"), (b"one\ntwo\n", "more than one line"),
                              ("word".encode("utf-16"), "UTF-16")):
            (self.folder / "secret").write_bytes(saved)
            status, output = self.check(f"cluster-secret-file {self.folder}/secret")
            self.assertEqual((status, reason in output), (1, True), output)


class Certificates(InFolder):
    def test_only_a_node_of_init_can_pass_for_a_server(self):
        setup = self.folder / "setup"
        admin_tool.ask("init", "127.0.0.2", "--dir", setup)
        admin_tool.ask("cert", "create", "--dir", setup, "client", "app")
        for stem in ("127.0.0.2/tls/node", "proxy/tls/proxy", "admin", "client", "app"):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(setup / f"{stem}.crt", setup / f"{stem}.key")
            self.assertEqual(b"the-password" in self.sent_to_mock(context, setup), stem.endswith("node"), stem)

    @staticmethod
    def sent_to_mock(context, setup):
        received = []

        def serve():
            try:
                with listener.accept()[0] as connection:
                    received.append(connection.recv(4096))
            except OSError as error:
                received.append(str(error).encode())
            listener.close()
        with context.wrap_socket(ssl.socket(), server_side=True) as listener:
            listener.bind(("127.0.0.1", 0))
            listener.listen()
            port = listener.getsockname()[1]
            (thread := threading.Thread(target=serve, daemon=True)).start()
            admin_tool.run("-p", port, "--tls", "--cacert", setup / "ca.crt", "-a", "the-password", "status")
            thread.join(60)
        return received[0]

    def sign_for(self, authority, name, usage):
        request = self.folder / "request"
        openssl("req", "-new", *CURVE, "-nodes", "-subj", f"/CN={name}", "-addext", f"extendedKeyUsage={usage}",
                "-keyout", authority.key(name), "-out", request)
        openssl("x509", "-req", "-in", request, "-CA", authority.certificate(), "-CAkey", authority.key("ca"),
                "-copy_extensions", "copy", "-out", authority.certificate(name))

    def test_a_certificate_that_fails_in_one_role_is_not_used(self):
        authority = Authority(self.folder)
        authority.sign("server")
        with SecureCluster(authority, options=["--tls-cluster", "yes"]) as cluster, cluster.connect() as admin:
            serial = admin.info("tls")["tls_server_cert_serial"]
            for usage, lacking in (("serverAuth", "clientAuth"), ("clientAuth", "serverAuth")):
                self.sign_for(authority, usage, usage)
                files = ("tls-cert-file", authority.certificate(usage), "tls-key-file", authority.key(usage))
                self.assertTrue(admin.call("CONFIG", "SET", *map(str, files)).is_error)
                shutil.copy(authority.key(usage), authority.key("server"))
                shutil.copy(authority.certificate(usage), authority.certificate("server"))
                wait_for(lambda: str(admin_tool.ask("status", at=cluster.nodes[0], status=None)).count(lacking) >= 3,
                         "a problem of each node")
                self.assertEqual(admin.info("tls")["tls_server_cert_serial"], serial)
                status, output = self.check(
                    "{} {}\n{} {}".format(*files), f"tls-ca-cert-file {authority.certificate()}", "tls-cluster yes",
                    "node-id 1", f"initial-cluster {cluster.members}", f"port {admin.port}", "bind 127.0.0.1")
                self.assertEqual((status, lacking in output), (1, True), output)
            for_each_role = ("tls-cert-file", authority.certificate("serverAuth"),
                             "tls-key-file", authority.key("serverAuth"),
                             "tls-client-cert-file", authority.certificate("clientAuth"),
                             "tls-client-key-file", authority.key("clientAuth"))
            admin.ask("CONFIG", "SET", *map(str, for_each_role))


class RenamedCommands(unittest.TestCase):
    OPTIONS = ("--rename-command", "FLUSHALL", "", "--rename-command", "INCR", "bump",
               "--rename-command", "GET", "fetch")

    def assert_renamed(self, client):
        client.ask("SET", "n", 0)
        client.ask("FUNCTION", "LOAD", "REPLACE",
                   "#!lua name=lib\nredis.register_function('run', function(k, a) return redis.call(unpack(a)) end)")
        script = "return redis.call(unpack(ARGV))"
        for number, runner in enumerate((("EVAL", script, 1, "n"), ("FCALL", "run", 1, "n")), 1):
            for words in (("flushall",), ("INCR", "n"), ("get", "n")):
                self.assertIn(b"Unknown Redis command", client.call(*runner, *words).value)
            self.assertEqual(client.ask(*runner, "BUMP", "n"), number)
        self.assertIn(b"Unknown Redis command", client.call("EVAL_RO", script, 1, "n", "get", "n").value)
        self.assertEqual(client.ask("EVAL_RO", script, 1, "n", "fetch", "n"), b"2")

    def test_all_nodes_apply_the_names_of_the_leader(self):
        with Proxied(options=self.OPTIONS) as cluster:
            for node in cluster.followers():
                node.stop()
                node.command = [word for word in node.command if word not in self.OPTIONS]
                cluster.start()
            with cluster.connect() as client:
                self.assert_renamed(client)
                client.ask("SAVE")
            digest = cluster.wait_equal()
            for node in cluster.followers():
                node.kill()
                cluster.start()
            self.assertEqual(cluster.wait_equal(), digest)
            with cluster.hand_over().connect() as client:
                self.assertEqual(client.ask("EVAL", "return redis.call('incr', 'n')", 0), 3)

    def test_shards(self):
        with Sharded(2, options=self.OPTIONS) as cluster, cluster.owner("n").connect() as client:
            self.assert_renamed(client)
