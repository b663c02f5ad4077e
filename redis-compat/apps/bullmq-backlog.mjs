// BullMQ promotes, drains and trims a backlog of JOBS jobs, each time with one script call.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';
import { nodes } from './common.mjs';

const count = Number(process.env.JOBS);
const connection = new Redis({ ...nodes[0], maxRetriesPerRequest: null });
const queue = new Queue('backlog', { connection });

// Adding the jobs one by one would take minutes, so the server copies a job that BullMQ has made.
const multiply = (job, set) => connection.eval(`
  local score = redis.call('ZSCORE', KEYS[2], ARGV[1])
  for i = 2, ARGV[2] do
    redis.call('COPY', KEYS[1], KEYS[1] .. '-' .. i)
    redis.call('ZADD', KEYS[2], score, ARGV[1] .. '-' .. i)
  end`, 2, queue.toKey(job.id), queue.toKey(set), job.id, count);

async function timed(name, work) {
  const begin = Date.now();
  await work();
  console.log(`${name}: ${Date.now() - begin} ms`);
}

async function complete(options) {
  const job = await queue.add('job', { n: 1 }, options);
  const worker = new Worker('backlog', async () => 'done', { connection, skipStalledCheck: true, skipLockRenewal: true });
  await once(worker, 'completed');
  await worker.close();
  return job;
}

await multiply(await queue.add('job', { n: 1 }, { delay: 3_600_000 }), 'delayed');
await timed('promote', () => queue.promoteJobs({ count }));
assert.deepEqual(await queue.getJobCounts('wait', 'delayed'), { wait: count, delayed: 0 });
await timed('drain', () => queue.drain());
assert.equal(await queue.getWaitingCount(), 0);
assert.ok(await connection.dbsize() < 10);

await multiply(await complete({}), 'completed');
assert.equal(await queue.getCompletedCount(), count);
await timed('trim', () => complete({ removeOnComplete: 1000 }));
assert.equal(await queue.getCompletedCount(), 1000);
assert.ok(await connection.dbsize() < 1010);
await queue.close();
connection.disconnect();
