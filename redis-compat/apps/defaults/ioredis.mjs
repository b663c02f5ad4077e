// ioredis: a producer pushes jobs in transactions, and a worker moves them to a list of active jobs and removes them.
import assert from 'node:assert';
import Redis from 'ioredis';
import { address, produce, watched } from './produce.mjs';

const [producer, worker] = [1, 2].map(() => watched(new Redis(address)));

async function work() {
  for (;;) {
    const job = await worker.blmove('ioredis:queue', 'ioredis:active', 'LEFT', 'RIGHT', 0);
    const replies = await Promise.all([worker.hincrby('runs:ioredis', job, 1), worker.lrem('ioredis:active', 0, job)]);
    assert.deepEqual(replies, [1, 1]);
  }
}

work();
await produce(async (job) => {
  const [[error], count] = await producer.multi().rpush('ioredis:queue', job).incr('ioredis:count').exec();
  assert.deepEqual([error, count], [null, [null, job + 1]]);
});
