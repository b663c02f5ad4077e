// The administrative calls of BullMQ, with a hash tag in each queue's name. They run at one address that has no other
// data.
import assert from 'node:assert/strict';
import { Queue, Worker } from 'bullmq';
import Redis from 'ioredis';
import { nodes, until } from './common.mjs';

const count = 20;
const connection = new Redis({ ...nodes[0], maxRetriesPerRequest: null });
const add = (queue, opts) => queue.addBulk(Array.from({ length: count }, (_, n) => ({ name: 'job', data: { n }, opts })));

for (const name of ['{a}', '{b}', '{c}']) {
  const queue = new Queue(name, { connection });
  await add(queue);
  const worker = new Worker(name, async (job) => {
    if (job.data.n % 2) throw new Error('odd');
  }, { connection });
  await until(async () => await queue.getCompletedCount() + await queue.getFailedCount() === count, 'the jobs');
  await until(async () => (await queue.getWorkers()).length === 1, 'the worker in CLIENT LIST', 5000);
  await worker.close();
  await queue.pause();
  await queue.retryJobs();
  assert.deepEqual(await queue.getJobCounts('waiting', 'failed'), { waiting: count / 2, failed: 0 });
  await queue.resume();
  assert.equal((await queue.clean(0, 0, 'completed')).length, count / 2);
  const [delayed] = await add(queue, { delay: 3600000 });
  await delayed.log('a line');
  assert.equal((await queue.getJobLogs(delayed.id)).count, 1);
  await delayed.remove();
  await queue.promoteJobs();
  assert.equal(await queue.getWaitingCount(), count / 2 + count - 1);
  await queue.upsertJobScheduler('hourly', { every: 3600000 });
  assert.equal((await queue.getJobSchedulers()).length, 1);
  await queue.removeJobScheduler('hourly');
  await queue.trimEvents(1);
  await queue.drain(true);
  assert.equal(await queue.count(), 0);
  await queue.obliterate();
  assert.deepEqual(await connection.keys(`bull:${name}:*`), []);
  await queue.close();
}
connection.disconnect();
