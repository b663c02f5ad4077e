// A node-redis client with maintenance notifications. It writes consecutive numbers and prints each acknowledged one
// with the port that served it. A refused write did not run, so it is sent again.
import { createClient } from 'node-redis-5';

const client = createClient({
  RESP: 3,
  maintNotifications: 'enabled',
  socket: { host: '127.0.0.1', port: Number(process.argv[2]) },
});
client.on('error', (error) => console.log(`error ${error.message}`));
await client.connect();
for (;;) {
  try {
    const number = await client.incr('n');
    console.log(`${number} ${client.options.socket.port}`);
  } catch (error) {
    if (!/^(READONLY|MASTERDOWN)/.test(error.message)) throw error;
  }
}
