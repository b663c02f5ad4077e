// The JSON, search and Bloom calls of node-redis 6, in RESP2 and RESP3.
import assert from 'node:assert/strict';

import * as library from 'node-redis-6';

import { inBothProtocols } from './common.mjs';

const COLORS = ['red', 'green', 'dark blue'];
const item = (i) => ({ title: `item number${i}`, color: COLORS[i % 3], price: i, at: [i, 1] });
const ITEMS = Array.from({ length: 30 }, (_, i) => item(i));
const WORDS = Array.from({ length: 300 }, (_, i) => `word${i}`);
const plain = (value) => JSON.parse(JSON.stringify(value));

async function editDocument({ json }, key) {
  const path = '$.list';
  assert.equal(await json.set(key, '$', { text: 'a', count: 1, on: false, list: [1], old: { x: 1 }, gone: 0 }), 'OK');
  assert.equal(await json.set(key, '$.text', 'b', { condition: 'NX' }), null);
  assert.deepEqual(await json.strAppend(key, 'é', { path: '$.text' }), [3]);
  assert.deepEqual(await json.numIncrBy(key, '$.count', 2), [3]);
  assert.deepEqual(await json.numMultBy(key, '$.count', 1.5), [4.5]);
  assert.deepEqual(await json.toggle(key, '$.on'), [1]);
  assert.deepEqual(await json.arrAppend(key, path, 2, 3, 4), [4]);
  assert.deepEqual(await json.arrInsert(key, path, 0, { deep: null }), [5]);
  assert.deepEqual(await json.arrPop(key, { path }), [4]);
  assert.deepEqual(await json.arrTrim(key, path, 0, 2), [3]);
  assert.equal(await json.clear(key, { path: '$.old' }), 1);
  assert.equal(await json.del(key, { path: '$.gone' }), 1);
  assert.equal(await json.merge(key, '$', { added: { y: 2 } }), 'OK');
}

async function checkDocument({ json }, key) {
  const expected = { text: 'aé', count: 4.5, on: true, list: [{ deep: null }, 1, 2], old: {}, added: { y: 2 } };
  assert.deepEqual(await json.get(key), expected);
  assert.deepEqual(await json.get(key, { path: '$.list[?(@ > 1)]' }), [2]);
  assert.deepEqual(await json.objKeys(key), Object.keys(expected));
  assert.deepEqual(await json.objLen(key, { path: '$.added' }), [1]);
  assert.deepEqual(await json.arrLen(key, { path: '$.list' }), [3]);
  assert.deepEqual(await json.arrIndex(key, '$.list', 2), [2]);
  assert.deepEqual(await json.type(key, { path: '$.count' }), ['number']);
  assert.deepEqual(await json.mGet([key, `{${key}}missing`], '$.on'), [[true], null]);
}

async function checkSearch({ ft }, name) {
  const ids = (reply) => reply.documents.map((document) => Number(document.id.split(':').at(-1)));
  assert.ok((await ft._list()).includes(name));
  assert.equal(Number((await ft.info(name)).num_docs), ITEMS.length);
  assert.deepEqual([...(await ft.tagVals(name, 'color'))].sort(), [...COLORS].sort());

  const page = await ft.search(`${name}-alias`, '@color:{dark blue} @price:[(5 +inf]', {
    SORTBY: { BY: 'price', DIRECTION: 'DESC' },
    LIMIT: { from: 1, size: 3 },
  });
  assert.deepEqual([page.total, ids(page)], [8, [26, 23, 20]]);
  const one = await ft.search(name, 'items number7', { RETURN: ['title', 'price'] });
  assert.deepEqual(plain(one.documents), [{ id: `${name}:7`, value: { title: 'item number7', price: '7' } }]);
  assert.deepEqual(plain((await ft.search(name, '%numbr12%')).documents[0].value), ITEMS[12]);
  const nearest = await ft.search(name, '(@color:{red})=>[KNN 3 @at $point AS distance]', {
    PARAMS: { point: Buffer.from(new Float32Array([10, 1]).buffer) },
    SORTBY: 'distance',
    RETURN: 'distance',
  });
  assert.deepEqual(ids(nearest), [9, 12, 6]);
  assert.deepEqual(nearest.documents.map(({ value }) => value.distance), ['1', '4', '16']);

  const reducers = [{ type: 'COUNT', AS: 'n' }, { type: 'SUM', property: '@price', AS: 'sum' }];
  const groups = await ft.aggregate(name, '*', {
    STEPS: [
      { type: 'GROUPBY', properties: '@color', REDUCE: reducers },
      { type: 'APPLY', expression: '@sum / @n', AS: 'mean' },
      { type: 'FILTER', expression: '@mean > 14' },
      { type: 'SORTBY', BY: '@mean' },
    ],
  });
  assert.deepEqual(plain(groups.results), [
    { color: 'green', n: '10', sum: '145', mean: '14.5' },
    { color: 'dark blue', n: '10', sum: '155', mean: '15.5' },
  ]);
  let rows = await ft.aggregateWithCursor(name, '*', { LOAD: '@__key', COUNT: 7 });
  const keys = rows.results.map((row) => row.__key);
  while (rows.cursor !== 0) {
    rows = await ft.cursorRead(name, rows.cursor);
    keys.push(...rows.results.map((row) => row.__key));
  }
  assert.deepEqual(keys.sort(), ITEMS.map((_, i) => `${name}:${i}`).sort());
}

async function copyFilter(client, from, to) {
  const { bf } = client.withTypeMapping({ [library.RESP_TYPES.BLOB_STRING]: Buffer });
  for (let part = await bf.scanDump(from, 0); part.iterator !== 0; part = await bf.scanDump(from, part.iterator)) {
    await bf.loadChunk(to, part.iterator, part.chunk);
  }
}

export const write = (server) =>
  inBothProtocols(server, async (client, name) => {
    await editDocument(client, `${name}-document`);

    const schema = {
      '$.title': { type: 'TEXT', AS: 'title' },
      '$.color': { type: 'TAG', AS: 'color' },
      '$.at': { type: 'VECTOR', AS: 'at', ALGORITHM: 'HNSW', TYPE: 'FLOAT32', DIM: 2, DISTANCE_METRIC: 'L2' },
    };
    const create = () => client.ft.create(name, schema, { ON: 'JSON', PREFIX: `${name}:` });
    await create();
    await assert.rejects(create(), /Index already exists/);
    await Promise.all(ITEMS.map((one, i) => client.json.set(`${name}:${i}`, '$', one)));
    await client.ft.alter(name, { '$.price': { type: 'NUMERIC', AS: 'price', SORTABLE: true } });
    await client.ft.aliasAdd(`${name}-alias`, name);

    await client.bf.reserve(`${name}-filter`, 0.0001, 100);
    for (const isNew of [true, false]) assert.equal(await client.bf.add(`${name}-filter`, 'a'), isNew);
    await client.bf.mAdd(`${name}-filter`, WORDS);
    await copyFilter(client, `${name}-filter`, `${name}-copy`);
  }, library);

export const check = (server) =>
  inBothProtocols(server, async (client, name) => {
    await checkDocument(client, `${name}-document`);
    await checkSearch(client, name);
    await assert.rejects(client.ft.search('absent', '*'), /no such index/);
    for (const key of [`${name}-filter`, `${name}-copy`]) {
      assert.deepEqual(await client.bf.mExists(key, [...WORDS, 'absent']), [...WORDS.map(() => true), false]);
      assert.equal(await client.bf.card(key), WORDS.length + 1);
      assert.equal((await client.bf.info(key))['Number of filters'], 3);
    }
  }, library);
