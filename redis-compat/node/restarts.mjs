// An ioredis client with a password and a database, which has a command queued while its node restarts. For each line
// on stdin it prints "ready" at once, and then the command's result.
import { createInterface } from 'node:readline';
import Redis from 'ioredis';

const client = new Redis({
  port: Number(process.argv[2]), password: 'secret', db: 3, retryStrategy: () => 1, maxRetriesPerRequest: null,
});
client.on('error', () => {});
for await (const key of createInterface({ input: process.stdin })) {
  const reply = client.set(key, 'v').catch((error) => error.message);
  console.log('ready');
  console.log(await reply);
}
client.disconnect();
