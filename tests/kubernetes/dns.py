#!/usr/bin/python3
"""Stands in for the cluster's DNS. Serves A records of Services and of the pods of headless Services.

Like CoreDNS in its default configuration, it caches every answer for 30 s, also that a name does not exist.
"""

import collections
import socket
import struct
import threading
import time

import api

CACHE_S = 30
DOMAIN = "svc.cluster.local"
FOUND, NO_SUCH_NAME = 0x8580, 0x8583
TYPE_A = b"\0\1"
# A pointer to the question's name, type A, class IN, a TTL of 5 s, and the length of an address.
RECORD_HEAD = b"\xc0\x0c" + TYPE_A + struct.pack(">HIH", 1, 5, 4)


def load_names():
    names, headless = collections.defaultdict(list), set()
    for service in api.get("/api/v1/services")["items"]:
        name = "{name}.{namespace}.{}".format(DOMAIN, **service["metadata"])
        if service["spec"]["clusterIP"] == "None":
            headless.add(name)
        else:
            names[name].append(service["spec"]["clusterIP"])
    for part in api.get("/apis/discovery.k8s.io/v1/endpointslices")["items"]:
        metadata = part["metadata"]
        name = f"{metadata['labels']['kubernetes.io/service-name']}.{metadata['namespace']}.{DOMAIN}"
        for endpoint in part.get("endpoints") or []:
            if name in headless and endpoint["conditions"].get("ready"):
                names[name] += endpoint["addresses"]
                if "hostname" in endpoint:
                    names[f"{endpoint['hostname']}.{name}"] += endpoint["addresses"]
    return names


class Records:
    """A thread reloads the names every second, so that a slow API server delays no answer."""

    def __init__(self):
        self.names, self.cache = {}, {}
        threading.Thread(target=self.reload, daemon=True).start()

    def reload(self):
        while True:
            try:
                self.names = load_names()
            except OSError as error:
                print(error, flush=True)
            time.sleep(1)

    def find(self, name):
        """Returns the addresses, or None if the name does not exist."""
        now = time.monotonic()
        if name not in self.cache or self.cache[name][0] < now:
            self.cache[name] = now + CACHE_S, self.names.get(name)
        return self.cache[name][1]


def answer(query, records):
    end, labels = 12, []
    while length := query[end]:
        labels.append(query[end + 1:end + 1 + length].decode().lower())
        end += 1 + length
    found = records.find(".".join(labels))
    addresses = found if found and query[end + 1:end + 3] == TYPE_A else []
    header = query[:2] + struct.pack(">5H", FOUND if found else NO_SUCH_NAME, 1, len(addresses), 0, 0)
    return header + query[12:end + 5] + b"".join(RECORD_HEAD + socket.inet_aton(address) for address in addresses)


def main():
    records = Records()
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((api.ADDRESS, 53))
        while True:
            query, client = server.recvfrom(512)
            server.sendto(answer(query, records), client)


if __name__ == "__main__":
    main()
