// node-redis.
import { nodes, require, work } from './work.mjs';

const { createClient, createCluster, createSentinel } = require('node-redis-6');
const socket = {
  connectTimeout: 500,
  socketTimeout: 500,
  reconnectStrategy: () => 50, // by itself it ends the client after a time-out
};
// After a notice of a hand-over a time-out is 10 s and ends the process.
const quiet = { socket, maintNotifications: 'disabled' };

function connected(client) {
  client.on('error', () => {}); // commands tell, too
  return client.connect();
}

await work({
  plain: () => connected(createClient({ socket: { ...nodes[0], ...socket } })),
  cluster: () => connected(createCluster({
    rootNodes: nodes.map((node) => ({ socket: node })),
    defaults: { socket },
    topologyRefreshOnReconnectionAttemptStrategy: () => 100, // by itself after 5 s
  })),
  sentinel: () => connected(createSentinel({
    name: 'mymaster',
    sentinelRootNodes: nodes,
    nodeClientOptions: quiet,
    // It listens to a Sentinel, and silence would be a time-out. Each one begins the search for the leader anew, which
    // takes as long beside a node that hangs, and then may never end.
    sentinelClientOptions: { ...quiet, pingInterval: 100 },
  })),
}, (client, key, number) => client.rPush(key, number));
