// BullMQ's FlowProducer at one address of three shards, which serve the tags {a}, {b} and {c}. It adds all jobs of a
// call, or none of them.
import assert from 'node:assert/strict';
import { FlowProducer, Queue, Worker } from 'bullmq';
import Redis from 'ioredis';
import { nodes, until } from './common.mjs';

const connection = new Redis({ ...nodes[0], maxRetriesPerRequest: null });
const producer = new FlowProducer({ connection });
const names = ['{a}', '{b}', '{c}'];
const queues = names.map((name) => new Queue(name, { connection }));
const job = (queueName, children) => ({ name: 'job', queueName, children });
const counts = (...states) => Promise.all(queues.map((queue) => queue.getJobCountByTypes(...states)));

// A child's script uses keys of its parent without declaring them, so such a flow cannot work.
await assert.rejects(producer.add(job('{a}', [job('{b}'), job('{c}')])), /EXECABORT/);
assert.deepEqual(await counts('waiting', 'waiting-children'), [0, 0, 0]);

for (let round = 0; round < 3; round++) await producer.addBulk(names.map((name) => job(name, [job(name), job(name)])));
assert.deepEqual(await counts('waiting', 'waiting-children'), [9, 9, 9]);
const workers = names.map((name) => new Worker(name, async () => {}, { connection }));
await until(async () => (await counts('completed')).every((count) => count === 9), 'the jobs');
await Promise.all([...workers, ...queues, producer].map((one) => one.close()));
connection.disconnect();
