// What the applications in this directory share.
import assert from 'node:assert/strict';

import * as nodeRedis6 from 'node-redis-6';
import * as nodeRedis4 from 'redis';

// The driver names the server as `PORT` for a plain client, or as `cluster:PORT` for a cluster client.
export function parseServer(text) {
  return { url: `redis://127.0.0.1:${text.split(':').at(-1)}`, isCluster: text.startsWith('cluster:') };
}

// Returns a connected client for one protocol. The libraries depend on node-redis 4, which has no RESP3. They accept
// any client though, so they get node-redis 6 for RESP3.
export async function connect(server, RESP, library = RESP === 2 ? nodeRedis4 : nodeRedis6) {
  const client = server.isCluster
    ? library.createCluster({ rootNodes: [{ url: server.url }], RESP })
    : library.createClient({ url: server.url, RESP });
  await client.connect();
  return client;
}

// Runs `work` with a client and a name for its keys, first in RESP2 and then in RESP3.
export async function inBothProtocols(server, work, library) {
  for (const RESP of [2, 3]) {
    const client = await connect(server, RESP, library);
    try {
      if (!server.isCluster) assert.match(await client.sendCommand(['CLIENT', 'INFO']), new RegExp(` resp=${RESP}`));
      await work(client, `resp${RESP}`);
    } finally {
      await (client.close ? client.close() : client.disconnect());
    }
  }
}

// Embeds a text as the counts of its letters, so that texts with similar words are close.
export const DIMENSIONS = 26;
const embed = (text) =>
  Array.from({ length: DIMENSIONS }, (_, i) => text.toLowerCase().split(String.fromCharCode(97 + i)).length - 1);
export const embeddings = {
  embedDocuments: async (texts) => texts.map(embed),
  embedQuery: async (text) => embed(text),
};
