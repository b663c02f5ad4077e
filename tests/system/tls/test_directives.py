"""Every tls-* directive is in force at every port and on every outgoing connection: after CONFIG SET, after a restart
with a changed configuration file, and after a certificate file has changed."""

import contextlib
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from certificates import Authority, SecureCluster, SecureConnection, openssl  # noqa: E402
from cluster import PEER_PORT_OFFSET, SERVER, Process, RedisServer, free_ports, wait_for  # noqa: E402
from resp import Connection  # noqa: E402

REFUSED = "refused"
CHACHA, AES = "ECDHE-ECDSA-CHACHA20-POLY1305", "ECDHE-ECDSA-AES128-GCM-SHA256"
CHACHA_13 = "TLS_CHACHA20_POLY1305_SHA256"


def setUpModule():
    global directory, ours, theirs
    directory = Path(tempfile.mkdtemp(prefix="tls-"))
    unittest.addModuleCleanup(shutil.rmtree, directory, ignore_errors=True)
    ours, theirs = Authority(directory), Authority(directory, "other-ca")
    for name in ("server", "client", "renewed", "locked", "dialer"):
        ours.sign(name)
    ours.sign("rsa", key=("-newkey", "rsa:2048"))
    theirs.sign("foreign")
    for name in ("locked", "dialer"):
        ours.key(name).write_text(openssl("pkey", "-in", ours.key(name), "-aes128", "-passout", "pass:secret"))


def pair(name, prefix="tls"):
    return {f"{prefix}-cert-file": ours.certificate(name), f"{prefix}-key-file": ours.key(name)}


def ca_directory(authority):
    """A new directory for tls-ca-cert-dir, with this one CA."""
    path = Path(tempfile.mkdtemp(dir=directory))
    shutil.copy(authority.certificate(), path / "ca.pem")
    openssl("rehash", path)
    return path


def copy_of(*paths):
    """A new file with the content of all of them."""
    with tempfile.NamedTemporaryFile(dir=directory, delete=False) as file:
        file.write(b"".join(path.read_bytes() for path in paths))
    return Path(file.name)


def config_set(node, settings):
    with node.connect() as connection:
        connection.ask("CONFIG", "SET", *(word for item in settings.items() for word in item))


def common_name(connection):
    return dict(field[0] for field in connection.getpeercert()["subject"])["commonName"]


def client_context(certificate="client", version=ssl.TLSVersion.TLSv1_2):
    """TLS 1.2 by default, because its handshake tells the client whether its certificate was accepted."""
    context = ours.context(certificate)
    context.minimum_version = context.maximum_version = version
    return context


def open_tls(port, context, session=None):
    with socket.create_connection(("127.0.0.1", port), 20) as plain:
        return context.wrap_socket(plain, server_hostname="127.0.0.1", session=session)


def handshake(port, context, look=lambda connection: "accepted", session=None):
    try:
        with open_tls(port, context, session) as connection:
            return look(connection)
    except (ssl.SSLError, ConnectionError):
        return REFUSED


# Each of these observes one property of a port.

def with_certificate(name, version=ssl.TLSVersion.TLSv1_2):
    return lambda port: handshake(port, client_context(name, version))


def server_name(port):
    return handshake(port, client_context(), common_name)


def cipher_12(port):
    context = client_context()
    context.set_ciphers(f"{AES}:{CHACHA}")
    return handshake(port, context, lambda connection: connection.cipher()[0])


def cipher_13(port):
    return handshake(port, client_context(version=ssl.TLSVersion.TLSv1_3), lambda connection: connection.cipher()[0])


def resumes(port, tickets=True, others=0):
    """Whether a session is resumed after `others` more were made."""
    context = client_context()
    if not tickets:
        context.options |= ssl.OP_NO_TICKET
    with contextlib.ExitStack() as stack:
        first, *_ = [stack.enter_context(open_tls(port, context)) for _ in range(1 + others)]
        return handshake(port, context, lambda connection: connection.session_reused, first.session)


def session_lifetime(port):
    return handshake(port, client_context(), lambda connection: connection.session.ticket_lifetime_hint)


def port_cases():
    """(directives, observation, its result without the directives, its result with them)"""
    return [
        ({"tls-auth-clients": "no"}, with_certificate(None), REFUSED, "accepted"),
        ({"tls-auth-clients": "optional"}, with_certificate(None), REFUSED, "accepted"),
        ({"tls-ca-cert-file": theirs.certificate()}, with_certificate("client"), "accepted", REFUSED),
        ({"tls-ca-cert-file": theirs.certificate()}, with_certificate("foreign"), REFUSED, "accepted"),
        ({"tls-ca-cert-dir": ca_directory(theirs)}, with_certificate("foreign"), REFUSED, "accepted"),
        ({**pair("locked"), "tls-key-file-pass": "secret"}, server_name, "server", "locked"),
        ({"tls-protocols": "TLSv1.3"}, with_certificate("client"), "accepted", REFUSED),
        ({"tls-ciphers": CHACHA}, cipher_12, AES, CHACHA),
        ({"tls-ciphersuites": CHACHA_13}, cipher_13, "TLS_AES_256_GCM_SHA384", CHACHA_13),
        ({"tls-prefer-server-ciphers": "yes"}, cipher_12, AES, CHACHA),
        ({"tls-session-caching": "no"}, resumes, True, False),
        ({"tls-session-cache-size": 1}, lambda port: resumes(port, tickets=False, others=2), True, False),
        ({"tls-session-cache-timeout": 77}, session_lifetime, 300, 77),
    ]


class Ports(unittest.TestCase):
    """One node with all three kinds of TLS port."""

    def setUp(self):
        port, self.tls_port, self.proxy_port = free_ports(3)
        self.peer_port = port + PEER_PORT_OFFSET
        self.ports = {"tls-port": self.tls_port, "tls-proxy-port": self.proxy_port, "peer port": self.peer_port}
        self.file = directory / f"{port}.conf"
        self.node = Process(directory / f"node{port}", port, [SERVER, self.file])
        self.base = {"port": port, "bind": "127.0.0.1", "dir": self.node.directory, "tls-port": self.tls_port,
                     "tls-proxy-port": self.proxy_port, "tls-cluster": "yes", **pair("server"),
                     "tls-ca-cert-file": ours.certificate()}
        self.addCleanup(self.node.stop)
        self.restart({})

    def restart(self, settings):
        self.node.kill()
        self.file.write_text("".join(f'{name} "{value}"\n' for name, value in {**self.base, **settings}.items()))
        self.node.start()
        self.node.wait_ready()

    def assert_everywhere(self, observe, expected, at_peer_port=None):
        wanted = dict.fromkeys(self.ports, expected)
        if at_peer_port:
            wanted["peer port"] = at_peer_port
        self.assertEqual({name: observe(port) for name, port in self.ports.items()}, wanted)

    def assert_in_force(self, settings, observe, expected):
        # Peers must show a certificate whatever tls-auth-clients says.
        self.assert_everywhere(observe, expected, REFUSED if "tls-auth-clients" in settings else None)

    def test_config_set(self):
        for settings, observe, before, after in port_cases():
            with self.node.connect() as connection:
                old = {name: connection.ask("CONFIG", "GET", name)[1] for name in settings}
            with self.subTest(settings):
                config_set(self.node, settings)
                self.assert_in_force(settings, observe, after)
            with self.subTest(old):
                config_set(self.node, old)
                self.assert_everywhere(observe, before)

    def test_changed_configuration_file(self):
        for settings, observe, _, after in port_cases():
            with self.subTest(settings):
                self.restart(settings)
                self.assert_in_force(settings, observe, after)

    def test_every_directive_has_a_case(self):
        tested = {name for case in port_cases() + outgoing_cases() for name in case[0]}
        tested |= {"tls-port", "tls-proxy-port", "tls-cluster", "tls-replication", "tls-auto-reload-interval",
                   "tls-auth-clients-user", "tls-dh-params-file"}  # by the other tests of this file
        with self.node.connect() as connection:
            self.assertEqual({name.decode() for name in connection.ask("CONFIG", "GET", "tls-*")[::2]}, tested)

    def test_changed_certificate_files(self):
        files = {"tls-cert-file": copy_of(ours.certificate("server")), "tls-key-file": copy_of(ours.key("server")),
                 "tls-ca-cert-file": copy_of(ours.certificate(), theirs.certificate())}
        self.restart({**files, "tls-auto-reload-interval": 1})
        self.assert_everywhere(with_certificate("foreign"), "accepted")
        for name, source in (("tls-ca-cert-file", ours.certificate()), ("tls-cert-file", ours.certificate("rsa")),
                             ("tls-key-file", ours.key("rsa"))):
            shutil.copy(source, files[name])
        wait_for(lambda: server_name(self.tls_port) == "rsa", "reload")
        self.assert_everywhere(server_name, "rsa")
        self.assert_everywhere(with_certificate("foreign"), REFUSED)

    def test_ca_overwritten_inside_its_directory(self):
        authorities = ca_directory(theirs)
        self.restart({"tls-ca-cert-dir": authorities, "tls-auto-reload-interval": 1})
        self.assert_everywhere(with_certificate("foreign"), "accepted")
        shutil.copy(ours.certificate(), authorities / "ca.pem")
        wait_for(lambda: "Reloaded the TLS certificates" in self.node.log_tail(), "reload")
        self.assert_everywhere(with_certificate("foreign"), REFUSED)

    def test_certificate_that_becomes_valid_later(self):
        both = copy_of(ours.certificate("server"), ours.key("server"))
        self.restart({"tls-cert-file": both, "tls-key-file": both, "tls-auto-reload-interval": 1})
        ours.sign_for_period("early", time.time() + 4, time.time() + 3600)
        copy_of(ours.certificate("early"), ours.key("early")).rename(both)
        wait_for(lambda: server_name(self.tls_port) == "early", "the new certificate")
        self.assert_everywhere(server_name, "early")
        self.assertLessEqual(self.node.log_tail().count("not valid yet"), 1)

    def test_another_directive_does_not_load_an_invalid_certificate(self):
        both = copy_of(ours.certificate("server"), ours.key("server"))
        self.restart({"tls-cert-file": both, "tls-key-file": both})
        ours.sign("expired", days=-1)
        copy_of(ours.certificate("expired"), ours.key("expired")).rename(both)
        with self.assertRaisesRegex(RuntimeError, "has expired"):
            config_set(self.node, {"tls-ciphers": CHACHA})
        self.assert_everywhere(server_name, "server")

    def test_key_of_another_algorithm_is_refused(self):
        with self.assertRaisesRegex(RuntimeError, "does not match"):
            config_set(self.node, {"tls-key-file": ours.key("rsa")})
        self.assert_everywhere(server_name, "server")

    def test_dh_parameters_are_loaded(self):
        """Checks only the loading: not every build of OpenSSL has the DHE cipher suites that use them."""
        parameters = directory / "dh.pem"
        openssl("genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt", "group:ffdhe3072", "-out", parameters)
        config_set(self.node, {"tls-dh-params-file": parameters})
        with self.assertRaisesRegex(RuntimeError, "Failed to load DH params"):
            config_set(self.node, {"tls-dh-params-file": ours.certificate()})
        self.assert_everywhere(server_name, "server")

    def session_without_certificate(self, port, context):
        with SecureConnection(port, context) as connection:
            connection.ask("PING")  # TLS 1.3 sends its ticket after the handshake
            return connection.socket.session

    def test_session_is_resumed_only_at_its_port_and_under_its_rules(self):
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            for origin in (self.tls_port, self.proxy_port):
                with self.subTest(version=version, origin=origin):
                    config_set(self.node, {"tls-auth-clients": "optional"})
                    context = client_context(None, version)
                    session = self.session_without_certificate(origin, context)

                    def resumed(port):
                        return handshake(port, context, lambda connection: connection.session_reused, session) is True
                    self.assertEqual([port for port in self.ports.values() if resumed(port)], [origin])
                    config_set(self.node, {"tls-auth-clients": "yes"})
                    self.assert_everywhere(resumed, False)

    def test_certificate_logs_a_user_in_only_at_the_tls_port(self):
        with self.node.connect() as connection:
            wait_for(lambda: connection.ask("ACL", "SETUSER", "client", "on", "+@all"), "user")
        config_set(self.node, {"tls-auth-clients-user": "CN"})
        for port, user in ((self.tls_port, b"client"), (self.proxy_port, b"default")):
            with SecureConnection(port, client_context()) as connection:
                self.assertEqual(connection.ask("ACL", "WHOAMI"), user)
        self.assertIn("does not apply to proxied clients", self.node.log_tail())

    def test_maxclients_reaches_the_proxy_port(self):
        self.restart({"maxclients": 4})
        config_set(self.node, {"maxclients": 100})
        for _ in range(10):
            connection = self.enterContext(SecureConnection(self.proxy_port, client_context()))
            self.assertEqual(connection.ask("PING"), b"PONG")

    def test_migrate_does_not_reuse_a_connection_of_a_removed_ca(self):
        port = free_ports(1)[0]
        with RedisServer("--tls-port", port, *ours.server_options()), self.node.connect() as connection:
            migrate = ("MIGRATE", "127.0.0.1", port, "key", 0, 20000, "COPY", "REPLACE")
            wait_for(lambda: connection.ask("SET", "key", "value"), "write")
            self.assertEqual(connection.ask(*migrate), b"OK")
            config_set(self.node, {"tls-ca-cert-file": theirs.certificate()})
            self.assertTrue(connection.call(*migrate).is_error)

    def test_tools_check_the_host_name_against_the_system_cas(self):
        ours.sign("elsewhere", alternatives="DNS:elsewhere.invalid")
        ours.sign("by-name", alternatives="DNS:localhost")
        dump = directory / "empty.rdb"
        dump.write_bytes(b"REDIS0009\0\x01k\x01v\xff" + bytes(8))
        with self.node.connect() as connection:
            wait_for(lambda: connection.ask("SET", "key", "value"), "write")
        for certificate, host, options, accepted in (
                ("elsewhere", "127.0.0.1", (), False), ("elsewhere", "localhost", (), False),
                ("by-name", "127.0.0.1", (), False), ("by-name", "localhost", (), True),
                ("server", "127.0.0.1", (), True), ("elsewhere", "127.0.0.1", ("--cacert", ours.certificate()), True)):
            config_set(self.node, {**pair(certificate), "tls-auth-clients": "no"})
            address = f"{host}:{self.tls_port}"
            tools = [("--export", address, directory / "out.rdb")]
            if not accepted:
                tools += [("--backup", address, directory / "out.backup"), ("--import", dump, address)]
            for tool in tools:
                with self.subTest(certificate=certificate, host=host, options=options, tool=tool[0]):
                    done = subprocess.run([SERVER, *tool, "--tls", *options], capture_output=True, text=True,
                                          env={**os.environ, "SSL_CERT_FILE": str(ours.certificate())}, timeout=60)
                    self.assertEqual(done.returncode == 0, accepted, done.stderr)
                    self.assertEqual("mismatch" in done.stderr, not accepted, done.stderr)


class Observer:
    """A TLS server that records the last handshake in `seen`, and closes the connection."""

    def __init__(self, port):
        self.port, self.seen = port, None
        self.context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=ours.certificate())
        self.context.load_cert_chain(ours.certificate("server"), ours.key("server"))
        self.context.verify_mode = ssl.CERT_REQUIRED
        self.listener = socket.create_server(("127.0.0.1", port))
        self.thread = threading.Thread(target=self.serve)
        self.thread.start()

    def serve(self):
        while True:
            try:
                plain, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.shake_hands, args=(plain,), daemon=True).start()

    def shake_hands(self, plain):
        """Runs on its own thread, so that a silent connection does not hold up the others."""
        plain.settimeout(20)
        try:
            with plain, self.context.wrap_socket(plain, server_side=True) as connection:
                self.seen = {common_name(connection), connection.version(), connection.cipher()[0]}
        except TimeoutError:
            return  # says nothing about the node's settings
        except OSError:
            self.seen = {REFUSED}

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.listener.close()


def outgoing_cases():
    """(directives, what the other end then sees). Each case keeps the directives of those before it."""
    return [
        ({**pair("locked"), "tls-key-file-pass": "secret", "tls-ciphersuites": CHACHA_13}, {"locked", CHACHA_13}),
        ({**pair("dialer", "tls-client"), "tls-client-key-file-pass": "secret"}, {"dialer"}),
        ({"tls-ca-cert-file": theirs.certificate()}, {REFUSED}),
        ({"tls-ca-cert-dir": ca_directory(ours), "tls-protocols": "TLSv1.2", "tls-ciphers": AES}, {"TLSv1.2", AES}),
    ]


def proxied_cluster(port_option, *options):
    cluster = SecureCluster(ours, options=options)
    for node, port in zip(cluster.nodes, free_ports(3)):
        node.proxy_port = port
        node.command += [port_option, str(port)]
    return cluster


class Outgoing(unittest.TestCase):
    def test_every_connection_that_a_node_opens(self):
        """Observers stand in for a peer, the leader's TLS port, the source of REPLICAOF and the target of MIGRATE."""
        cluster = self.enterContext(proxied_cluster("--proxy-port", "--tls-auto-reload-interval", "1"))
        migrating = self.enterContext(SecureCluster(ours, 1, ["--tls-auto-reload-interval", "1"])).nodes[0]
        leader, (follower, dead) = cluster.wait_leader(), cluster.followers()
        dead.kill()
        observers = {name: Observer(port) for name, port in zip(
            ("peer", "proxy", "REPLICAOF", "MIGRATE"), (dead.port + PEER_PORT_OFFSET, *free_ports(3)))}
        for observer in observers.values():
            self.addCleanup(observer.close)
        with migrating.connect() as connection:
            connection.ask("SET", "key", "value")

        def set_on_all(settings):
            for node in (leader, follower, migrating):
                config_set(node, settings)

        def expect(facts):
            for observer in observers.values():
                observer.seen = None

            def all_see_them():
                with migrating.connect() as client, socket.create_connection(("127.0.0.1", follower.proxy_port)) as new:
                    new.sendall(b"PING\r\n")
                    client.call("MIGRATE", "127.0.0.1", observers["MIGRATE"].port, "key", 0, 20000)
                    return all(facts <= (observer.seen or set()) for observer in observers.values())
            try:
                wait_for(all_see_them, "handshakes", step=0.1)
            except TimeoutError:
                self.fail(f"expected {facts}: { {name: observer.seen for name, observer in observers.items()} }")

        config_set(leader, {"cluster-announce-tls-port": observers["proxy"].port})
        set_on_all({"tls-cluster": "yes", "tls-replication": "yes"})
        with cluster.connect() as connection:
            connection.ask("REPLICAOF", "127.0.0.1", observers["REPLICAOF"].port)
        expect({"server", "TLSv1.3"})
        for settings, facts in outgoing_cases():
            set_on_all(settings)
            expect(facts)
        both, authority = copy_of(ours.certificate("client"), ours.key("client")), copy_of(ours.certificate())
        set_on_all({"tls-client-cert-file": both, "tls-client-key-file": both, "tls-ca-cert-file": authority,
                    "tls-ca-cert-dir": ""})
        copy_of(ours.certificate("renewed"), ours.key("renewed")).rename(both)
        expect({"renewed"})
        authority = copy_of(theirs.certificate())
        set_on_all({"tls-ca-cert-file": authority})
        expect({REFUSED})
        copy_of(ours.certificate()).rename(authority)
        expect({"renewed"})


class Addresses(unittest.TestCase):
    def test_new_ca_and_switch_master(self):
        cluster = self.enterContext(proxied_cluster("--tls-proxy-port", "--tls-cluster", "yes"))
        old, (new, watcher) = cluster.wait_leader(), cluster.followers()
        for node in cluster.nodes:
            config_set(node, {**pair("foreign"), "tls-ca-cert-file": theirs.certificate()})
        context = theirs.context("foreign")
        with self.subTest("the proxy ports work with the new CA"):
            for node in cluster.nodes:
                with SecureConnection(node.proxy_port, context) as connection:
                    wait_for(lambda: connection.ask("SET", "key", "value"), "write")
        with watcher.connect() as plain, SecureConnection(watcher.tls_port, context) as secure, \
                SecureConnection(watcher.tls_port, context, protocol=3) as by_pattern:
            wait_for(lambda: {node.tls_port for node in cluster.nodes} == {
                int(port) for port in re.findall(rb":(\d+)@", secure.ask("CLUSTER", "NODES"))}, "all TLS ports")
            plain.ask("SUBSCRIBE", "+switch-master")
            secure.ask("SUBSCRIBE", "+switch-master")
            by_pattern.ask("PSUBSCRIBE", "+*")
            cluster.hand_over(new)
            for subscriber, ports in ((plain, (old.port, new.port)), (secure, (old.tls_port, new.tls_port)),
                                      (by_pattern, (old.tls_port, new.tls_port))):
                self.assertEqual(subscriber.read().plain()[-1], b"mymaster 127.0.0.1 %d 127.0.0.1 %d" % ports)

    def test_proxied_clients_are_told_ports_of_their_own_kind(self):
        """Whatever the proxy uses toward the leader, and while that changes under a blocked client."""
        cluster = proxied_cluster("--tls-proxy-port")
        for node, port in zip(cluster.nodes, free_ports(3)):
            node.plain_proxy_port = port
            node.command += ["--proxy-port", str(port)]
        self.enterContext(cluster)
        leader, follower = cluster.wait_leader(), cluster.followers()[0]
        question = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        blocked = self.enterContext(Connection(follower.plain_proxy_port))
        blocked.ask("PING")
        blocked.send("BLPOP", "list", 0)
        for value in ("no", "yes"):
            for node in cluster.nodes:
                config_set(node, {"tls-cluster": value})
            for node in (leader, follower):
                with self.subTest(tls_cluster=value, at_leader=node is leader), \
                        Connection(node.plain_proxy_port) as plain, \
                        SecureConnection(node.proxy_port, client_context()) as secure:
                    self.assertEqual([int(client.ask(*question)[1]) for client in (plain, secure)],
                                     [leader.port, leader.tls_port])
        with cluster.connect() as connection:
            connection.ask("RPUSH", "list", "element")
        self.assertEqual(blocked.read().plain(), [b"list", b"element"])


if __name__ == "__main__":
    unittest.main()
