// The driver for node-redis.
import { nodes, require, work } from './work.mjs';

const { createClient, createCluster, createSentinel } = require('node-redis-6');
const socket = {
  connectTimeout: 500,
  socketTimeout: 500,
  reconnectStrategy: () => 50, // by default the client gives up after a timeout
};
// After a notification of a leadership transfer, the timeout becomes 10 s and ends the process when it fires.
const quiet = { socket, maintNotifications: 'disabled' };

function connected(client) {
  client.on('error', () => {}); // commands report the errors too
  return client.connect();
}

await work({
  default: () => connected(createClient({ socket: nodes[0] })),
  plain: () => connected(createClient({ socket: { ...nodes[0], ...socket, socketTimeout: 10000 } })),
  cluster: () => connected(createCluster({
    rootNodes: nodes.map((node) => ({ socket: node })),
    defaults: { socket },
    topologyRefreshOnReconnectionAttemptStrategy: () => 100, // the default is 5 s
  })),
  sentinel: () => connected(createSentinel({
    name: 'mymaster',
    sentinelRootNodes: nodes,
    nodeClientOptions: quiet,
    // The client subscribes to a Sentinel, and without pings an idle connection would time out. Each timeout restarts
    // the search for the leader, which takes just as long if a node hangs, so the search might never finish.
    sentinelClientOptions: { ...quiet, pingInterval: 100 },
  })),
}, (client, key, number) => client.rPush(key, number));
