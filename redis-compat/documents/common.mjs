// What the applications in this directory share.
import { createClient, createCluster } from 'redis';

// The driver names the server as `PORT` for a plain client, or as `cluster:PORT` for a cluster client.
export function parseServer(text) {
  return { url: `redis://127.0.0.1:${text.split(':').at(-1)}`, isCluster: text.startsWith('cluster:') };
}

// Runs `work` with a connected client of the given library, which defaults to node-redis 4.
export async function withClient(server, work, library = { createClient, createCluster }, options = {}) {
  const client = server.isCluster
    ? library.createCluster({ rootNodes: [{ url: server.url }], ...options })
    : library.createClient({ url: server.url, ...options });
  await client.connect();
  try {
    await work(client);
  } finally {
    await (client.close ? client.close() : client.disconnect());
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
