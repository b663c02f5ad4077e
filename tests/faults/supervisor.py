"""A service manager for the nodes of a test."""

import collections
import threading
from concurrent.futures import ThreadPoolExecutor

# A node dies with the thread that started it, so that thread must outlive the supervisor.
SPAWNER = ThreadPoolExecutor(1)


class Repeating(threading.Thread):
    """Calls step() until the `with` block ends."""

    def __init__(self):
        super().__init__(daemon=True)
        self.over = threading.Event()

    def run(self):
        while not self.over.wait(0.01):
            self.step()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        self.join()


class Supervisor(Repeating):
    """Starts each node again that has ended, and counts the exit statuses."""

    def __init__(self, nodes):
        super().__init__()
        self.nodes, self.statuses = nodes, collections.Counter()

    def step(self):
        for node in self.nodes:
            if not node.alive:
                self.statuses[node.process.returncode] += 1
                SPAWNER.submit(node.start).result()
