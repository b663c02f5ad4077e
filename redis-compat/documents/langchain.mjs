// LangChain's vector store, which keeps hashes with an HNSW field.
import assert from 'node:assert/strict';

import { RedisVectorStore } from '@langchain/redis';

import { embeddings, inBothProtocols } from './common.mjs';

const TEXTS = ['banana and papaya', 'fizzy jazz buzz', 'moon room noon', 'crisp strips', 'bandana cabana'];
// The store escapes quotes in its metadata text, so only the inner words of a value can be searched for.
const metadataOf = (rank) => ({ rank, kind: rank % 2 ? 'odd' : 'even', note: rank % 2 ? 'an odd one' : 'none' });
const documents = TEXTS.map((pageContent, rank) => ({ pageContent, metadata: metadataOf(rank) }));
const storeOn = (redisClient, indexName) =>
  new RedisVectorStore(embeddings, {
    redisClient,
    indexName,
    customSchema: { rank: { type: 'NUMERIC', SORTABLE: true }, kind: { type: 'TAG' } },
  });

export const write = (server) =>
  inBothProtocols(server, async (client, name) => {
    // The store numbers the second batch from FT.INFO's count of documents.
    await storeOn(client, `${name}-texts`).addDocuments(documents.slice(0, 3));
    await storeOn(client, `${name}-texts`).addDocuments(documents.slice(3));
    await storeOn(client, `${name}-dropped`).addDocuments(documents);
    await storeOn(client, `${name}-dropped`).delete({ deleteAll: true });
  });

export const check = (server) =>
  inBothProtocols(server, async (client, name) => {
    const store = storeOn(client, `${name}-texts`);
    const ranks = (found) => found.map((document) => document.metadata.rank);
    for (const { pageContent, metadata } of documents) {
      const [[nearest, distance]] = await store.similaritySearchWithScore(pageContent, 1);
      assert.deepEqual([nearest.pageContent, nearest.metadata], [pageContent, metadata]);
      assert.ok(Math.abs(distance) < 1e-6, `distance ${distance}`);
    }
    assert.deepEqual(ranks(await store.similaritySearch('bandana', 2)), [4, 0]);
    assert.deepEqual(ranks(await store.similaritySearch('jazz', 5, ['odd'])), [1, 3]);
    const query = await embeddings.embedQuery('jazz');
    const filter = { kind: 'even', rank: { min: 1 } };
    const filtered = await store.similaritySearchVectorWithScoreAndMetadata(query, 5, filter);
    assert.deepEqual(filtered.map(([document]) => document.pageContent), [TEXTS[4], TEXTS[2]]);
    assert.equal(await storeOn(client, `${name}-dropped`).checkIndexExists(), false);
    assert.deepEqual(await client.keys(`doc:${name}-dropped:*`), []);
  });
