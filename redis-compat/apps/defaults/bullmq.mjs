// BullMQ: the jobs have no ids of their own, so an `add` that ran twice would make two jobs.
import { Queue, Worker } from 'bullmq';
import { address, produce, watched } from './produce.mjs';

const options = { connection: address, prefix: process.env.BULL_PREFIX ?? 'bull' };
const queue = new Queue('work', options).on('error', console.error);
const client = watched(await queue.getBackend().client);
const worker = new Worker('work', (job) => client.hincrby('runs:bullmq', job.data.number, 1), options);
worker.on('error', console.error).on('failed', (job, error) => console.error(error));
worker.on('stalled', (id) => console.error(`Error: job ${id} has stalled`));
watched(await worker.getBackend().client);
watched(await worker.getBackend().blockingClient);

await produce((number) => queue.add('record', { number }));
