// Sends INCRs over TLS through the named library until a line arrives on stdin. Prints "acknowledged" after the first
// 100, and their total number at the end.
import { createRequire } from 'node:module';
import { readFileSync } from 'node:fs';

const require = createRequire(new URL('../../../redis-compat/node/package.json', import.meta.url));
const [library, directory, ...ports] = process.argv.slice(2);
const tls = {
  ca: readFileSync(`${directory}/ca.crt`),
  cert: readFileSync(`${directory}/client.crt`),
  key: readFileSync(`${directory}/client.key`),
};

async function connectIoredis() {
  const { Cluster } = require('ioredis');
  const nodes = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
  const cluster = new Cluster(nodes, { clusterRetryStrategy: () => 50, redisOptions: { tls } });
  cluster.on('error', () => {});
  return cluster;
}

async function connectNodeRedis() {
  const { createCluster } = require('redis');
  const cluster = createCluster({
    rootNodes: ports.map((port) => ({ socket: { host: '127.0.0.1', port: Number(port), tls: true, ...tls } })),
    defaults: { socket: { tls: true, ...tls, reconnectStrategy: 50 } },
  });
  cluster.on('error', () => {});
  await cluster.connect();
  return cluster;
}

const cluster = await (library === 'ioredis' ? connectIoredis() : connectNodeRedis());
let acknowledged = 0;
let stopping = false;
process.stdin.once('data', () => { stopping = true; });
while (!stopping) {
  try {
    await cluster.incr(library);
    acknowledged += 1;
    if (acknowledged === 100) console.log('acknowledged');
  } catch {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}
console.log(acknowledged);
process.exit(0);
