// The driver for ioredis.
import { nodes, require, work } from './work.mjs';

const Redis = require('ioredis');
const limits = { socketTimeout: 500, connectTimeout: 500 };

let newest = 0;

// The socketTimeout of a closed connection keeps running and closes the next one, so commands in flight are resent.
function telling(client) {
  for (const event of ['error', 'node error']) client.on(event, (error) => console.log(newest, String(error)));
  return client;
}

await work({
  default: () => telling(new Redis(nodes[0])),
  plain: () => telling(new Redis({ ...nodes[0], socketTimeout: 10000 })),
  cluster: () => telling(new Redis.Cluster(nodes, { redisOptions: limits, slotsRefreshTimeout: 500 })),
  sentinel: () => telling(new Redis({ sentinels: nodes, name: 'mymaster', sentinelCommandTimeout: 500, ...limits })),
}, (client, key, number) => {
  newest = number;
  return client.rpush(key, number);
});
