// Shared by the Node.js drivers: the location of the packages, and the main loop.
import { createRequire } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';

export const require = createRequire(new URL('../../node/package.json', import.meta.url));
const [way, key, ...ports] = process.argv.slice(2);
export const nodes = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));

// connect[way]() returns a client, and push(client, key, number) appends a number. If closed(client, error) is true, a
// new client is created.
export async function work(connect, push, closed = () => false) {
  let client;
  for (let number = 1; ; number += 1) {
    try {
      client ??= await connect[way]();
      await push(client, key, String(number));
      console.log(number);
    } catch (error) {
      console.log(number, String(error).split('\n', 1)[0]);
      if (client && closed(client, error)) client = undefined;
    }
    await pause(20);
  }
}
