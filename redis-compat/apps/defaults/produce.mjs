import { setTimeout as pause } from 'node:timers/promises';

export const address = { host: '127.0.0.1', port: Number(process.env.PROXY_PORT) };

// ioredis hides a lost connection by sending its commands again, so that is reported as an error too.
export function watched(client) {
  return client.on('error', console.error).on('reconnecting', () => console.error('Error: the connection was lost'));
}

// Calls add(0), add(1) and so on until the standard input ends. A rejection ends the process.
export async function produce(add) {
  let stopping = false;
  let jobs = 0;
  process.stdin.on('end', () => { stopping = true; }).resume();
  while (!stopping) {
    await add(jobs++);
    await pause(20);
  }
  console.log(`produced ${jobs}`);
}
