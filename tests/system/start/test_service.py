"""Tests startup with service managers, log rotation and operator mistakes."""

import contextlib
import os
import resource
import socket
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parent))

from cluster import Process, wait_for  # noqa: E402
from single import LIMIT_S, SingleNode  # noqa: E402


class Log(SingleNode):
    def test_log_rotation(self):
        path, moved = self.directory / "server.log", self.directory / "server.log.1"
        node = self.start("--logfile", path)
        with node.connect() as connection:
            def say(line):
                connection.ask("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, line)
            for turn in range(3):
                for i in range(20):
                    say(f"line {turn} {i}")
                path.rename(moved)
                size = moved.stat().st_size
                say(f"first {turn}")
                self.assertEqual(moved.stat().st_size, size)
                self.assertIn(f"first {turn}", path.read_text())
                self.assertIn(f"line {turn} 19", moved.read_text())
            path.unlink()
            say("after unlink")
            self.assertIn("after unlink", path.read_text())
            path.write_text("")  # logrotate's copytruncate
            say("after truncate")
            self.assertEqual(path.read_text().count("\n"), 1)

    def test_a_log_file_that_cannot_be_opened(self):
        self.assertIn("Can't open the log file: No such file or directory",
                      self.refused("--logfile", self.directory / "nowhere/server.log"))


class ServiceManager(SingleNode):
    """A socket stands in for systemd."""

    def setUp(self):
        super().setUp()
        self.path = self.directory / "notify"
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.manager.close)
        self.manager.settimeout(LIMIT_S)

    def hear(self, last):
        said = ""
        while last not in said:
            said += self.manager.recv(4096).decode()
        return said

    def test_systemd(self):
        for mode, name in (("systemd", str(self.path)), ("auto", f"\0redraft-test-{os.getpid()}")):
            with self.subTest(mode):
                self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
                self.addCleanup(self.manager.close)
                self.manager.settimeout(LIMIT_S)
                self.manager.bind(name)
                node = self.start("--supervised", mode, "--daemonize", "yes", ready=False,
                                  environment={"NOTIFY_SOCKET": name.replace("\0", "@")})
                self.assertIn("STATUS=", self.hear("READY=1"))
                node.wait_ready()  # the node did not daemonize, so this is still its process
                self.assertTrue(node.alive)
                node.process.terminate()
                self.hear("STOPPING=1")
                self.assertEqual(node.process.wait(LIMIT_S), 0)

    def test_missing_service_manager(self):
        node = self.start("--supervised", "systemd")
        self.assertIn("NOTIFY_SOCKET not found", node.log_tail())
        node.stop()
        node = self.start("--supervised", "auto")
        self.assertTrue(node.alive)

    def test_upstart(self):
        node = self.start("--supervised", "upstart", ready=False, environment={"UPSTART_JOB": "redraft"})

        def stopped():
            status = Path(f"/proc/{node.pid}/stat").read_text().rsplit(")", 1)[1].split()[0]
            return status == "T"
        wait_for(stopped, "stop that says ready")
        node.process.send_signal(18)  # SIGCONT
        node.wait_ready()


class StartupErrors(SingleNode):
    def test_port_in_use(self):
        self.start()
        output = self.refused("--dir", self.directory / "other")
        self.assertIn("Could not create server TCP listening socket", output)
        self.assertIn(f"Failed listening on port {self.port}", output)

    def test_directory_in_use(self):
        self.start()
        output = self.refused("--port", 0, "--unixsocket", self.directory / "other.sock", status=2)
        self.assertIn(str(self.directory / "data"), output)

    def test_directory_that_cannot_be_created(self):
        self.write("file", "")
        output = self.refused("--dir", self.directory / "file", status=5)
        self.assertIn(str(self.directory / "file"), output)

    def test_an_unwritable_pid_file_does_not_prevent_startup(self):
        node = self.start("--pidfile", self.directory / "nowhere/pid")
        self.assertIn("Failed to write PID file: No such file or directory", node.log_tail())


class FileDescriptors(SingleNode):
    def limited(self, soft, hard, *options):
        """Returns the command line and a function that lowers `ulimit -n`, as for a user who may not raise the
        limit."""
        command = self.command("--maxclients", 1000, *options)

        def limit():
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        return command, limit

    def test_limit_is_too_low(self):
        command, limit = self.limited(32, 32)
        if os.geteuid() == 0:
            command = ["setpriv", "--bounding-set=-sys_resource", "--inh-caps=-sys_resource", *command]
        done = subprocess.run(command, preexec_fn=limit, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=LIMIT_S)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn(b"Your current 'ulimit -n' of 32 is not enough for the server to start.", done.stdout)

    def test_io_threads_do_not_reduce_maxclients(self):
        command = ["prlimit", "--nofile=400:", *self.command("--io-threads", 128, "--maxclients", 300)]
        node = Process(self.directory / "data", self.port, command)
        node.start()
        self.addCleanup(node.kill)
        wait_for(lambda: self.judges(node), "an answer", LIMIT_S)
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(node.connect()) for _ in range(299)]
            self.assertEqual({client.call("PING").value for client in clients}, {b"PONG"})
