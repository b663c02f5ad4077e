// A LangGraph graph with the Redis checkpointer, and LangGraph's store with semantic search.
import assert from 'node:assert/strict';

import { Annotation, END, START, StateGraph } from '@langchain/langgraph';
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { RedisStore } from '@langchain/langgraph-checkpoint-redis/store';

import { DIMENSIONS, embeddings, inBothProtocols } from './common.mjs';

const threadsOf = (name) => [`${name}@example.org`, `f81d4fae-7dec-${name}`, `third ${name}`];
const NOTES = { fruit: 'banana and papaya', buzz: 'fizzy jazz buzz', moon: 'moon room noon' };
const State = Annotation.Root({ steps: Annotation({ reducer: (old, more) => old.concat(more), default: () => [] }) });

const graphOn = (client) =>
  new StateGraph(State)
    .addNode('plan', () => ({ steps: ['plan'] }))
    .addNode('act', () => ({ steps: ['act'] }))
    .addEdge(START, 'plan')
    .addEdge('plan', 'act')
    .addEdge('act', END)
    .compile({ checkpointer: new RedisSaver(client) });
const storeOn = (client) => new RedisStore(client, { index: { dims: DIMENSIONS, embed: embeddings } });

export const write = (server) =>
  inBothProtocols(server, async (client, name) => {
    for (const input of ['first', 'second']) {
      for (const thread_id of threadsOf(name)) {
        await graphOn(client).invoke({ steps: [input] }, { configurable: { thread_id } });
      }
    }
    const store = storeOn(client);
    await store.setup();
    await store.put(['notes', 'ann'], 'fruit', { text: 'replaced' });
    await store.put(['notes', 'ann'], 'gone', { text: 'deleted' });
    for (const [key, text] of Object.entries(NOTES)) await store.put(['notes', 'ann'], key, { text });
    await store.put(['other', 'bob'], 'fruit', { text: 'banana' });
    await store.delete(['notes', 'ann'], 'gone');
  });

export const check = (server) =>
  inBothProtocols(server, async (client, name) => {
    const graph = graphOn(client);
    for (const thread_id of threadsOf(name)) {
      const config = { configurable: { thread_id } };
      assert.deepEqual((await graph.getState(config)).values.steps, ['first', 'plan', 'act', 'second', 'plan', 'act']);
      const steps = [];
      for await (const state of graph.getStateHistory(config)) steps.push(state.metadata.step);
      assert.deepEqual(steps.sort(), [-1, 0, 1, 2, 3, 4, 5, 6]);
    }
    const store = storeOn(client);
    const keys = (items) => items.map((item) => item.key);
    assert.deepEqual((await store.get(['notes', 'ann'], 'fruit')).value, { text: NOTES.fruit });
    assert.equal(await store.get(['notes', 'ann'], 'gone'), null);
    assert.deepEqual(keys(await store.search(['notes'])).sort(), Object.keys(NOTES).sort());
    assert.deepEqual(keys(await store.search(['notes'], { query: 'jazz quiz', limit: 1 })), ['buzz']);
    assert.deepEqual((await store.search([], { query: 'banana', limit: 1 }))[0].namespace, ['other', 'bob']);
    assert.deepEqual(await store.listNamespaces(), [['notes', 'ann'], ['other', 'bob']]);
    assert.equal((await store.getStatistics()).totalDocuments, 4);
  });
