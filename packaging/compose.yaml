# Three nodes on one machine, for development, and a proxy that serves them as one plain Redis:
#
#     export REDRAFT_PASSWORD=$(openssl rand -hex 16) REDRAFT_CLUSTER_SECRET=$(openssl rand -hex 32)
#     docker compose -f packaging/compose.yaml up
#     redis-cli -p 7000 -a "$REDRAFT_PASSWORD"
name: redraft

x-node: &node
  image: redraft
  restart: unless-stopped
  stop_grace_period: 30s
  configs:
    - source: redraft
      target: /etc/redraft/redraft.conf
  environment:
    REDISCLI_AUTH: ${REDRAFT_PASSWORD:?choose a password}
  healthcheck:
    # Status 1 means that the cluster is degraded but serves clients.
    test: [CMD-SHELL, "redraft-admin status; [ $$? -le 1 ]"]
    interval: 10s
    timeout: 10s

services:
  redraft-1:
    <<: *node
    build:
      context: ..
      dockerfile: Containerfile
    command: [/etc/redraft/redraft.conf, --node-id, "1"]
    ports: ["127.0.0.1:6379:6380", "127.0.0.1:8001:8379"]
    volumes: [data-1:/data]
  redraft-2:
    <<: *node
    pull_policy: never
    depends_on: [redraft-1]
    command: [/etc/redraft/redraft.conf, --node-id, "2"]
    ports: ["127.0.0.1:6380:6380", "127.0.0.1:8002:8379"]
    volumes: [data-2:/data]
  redraft-3:
    <<: *node
    pull_policy: never
    depends_on: [redraft-1]
    command: [/etc/redraft/redraft.conf, --node-id, "3"]
    ports: ["127.0.0.1:6381:6380", "127.0.0.1:8003:8379"]
    volumes: [data-3:/data]
  # The other services of this file reach it at proxy:6379.
  proxy:
    image: redraft
    pull_policy: never
    depends_on: [redraft-1]
    restart: unless-stopped
    stop_grace_period: 30s
    command: [proxy, /etc/redraft/proxy.conf]
    configs:
      - source: proxy
        target: /etc/redraft/proxy.conf
    ports: ["127.0.0.1:7000:6379"]

configs:
  proxy:
    content: |
      bind * -::*
      nodes redraft-1:6379,redraft-2:6379,redraft-3:6379
      proxy-secret "${REDRAFT_PROXY_SECRET:-proxy of ${REDRAFT_PASSWORD}}"
  redraft:
    content: |
      bind * -::*
      proxy-port 6380
      http-port 8379
      http-bind * -::*
      initial-cluster 1=redraft-1:6379,2=redraft-2:6379,3=redraft-3:6379
      requirepass "${REDRAFT_PASSWORD:?choose a password}"
      cluster-secret "${REDRAFT_CLUSTER_SECRET:?choose a secret for the nodes}"
      proxy-secret "${REDRAFT_PROXY_SECRET:-proxy of ${REDRAFT_PASSWORD}}"

volumes:
  data-1:
  data-2:
  data-3:
