// ioredis with a password and a database, which has a command waiting while its node starts again. For each line on
// stdin it says "ready" at once, and then what that command came to.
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
