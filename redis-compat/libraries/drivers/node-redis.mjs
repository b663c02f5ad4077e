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

let newest;

// Rarely it waits for a node that hangs for as long as that does, whoever leads. Then it takes a new client.
class StandsStill extends Error {}
function inTime(promise) {
  let timer;
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => {
      reject(new StandsStill('no answer'));
      Promise.resolve().then(() => newest.destroy()).catch(() => {});
    }, 5000);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

function connected(client) {
  newest = client;
  client.on('error', () => {}); // commands tell, too
  return inTime(client.connect());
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
    sentinelRootNodes: [...nodes],
    nodeClientOptions: quiet,
    sentinelClientOptions: quiet,
  })),
}, (client, key, number) => inTime(client.rPush(key, number)), (_, error) => error instanceof StandsStill);
