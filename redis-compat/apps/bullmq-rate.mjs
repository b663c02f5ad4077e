// For tests/bench/proxy: adds and processes jobs with bullmq at the same time, and prints the jobs per second.
import { Queue, Worker } from 'bullmq';
import { jobs, nodes } from './common.mjs';

const PRODUCERS = 20;
const queue = new Queue('rate', { connection: nodes[0], defaultJobOptions: { removeOnComplete: true } });
const worker = new Worker('rate', async () => {}, { connection: nodes[0], concurrency: 20 });
await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

let completed = 0;
const finished = new Promise((resolve) => worker.on('completed', () => ++completed === jobs && resolve()));
const begin = performance.now();
let added = 0;
await Promise.all(Array.from({ length: PRODUCERS }, async () => {
  while (added++ < jobs) await queue.add('nothing', { n: added });
}));
await finished;
console.log(jobs / (performance.now() - begin) * 1000);
process.exit(0);
