// Two socket.io clients for each port in the arguments. The first server broadcasts until the standard input ends, and
// every client must get every number once and in order. Only the clients of the other servers depend on pub/sub.
import assert from 'node:assert';
import { once } from 'node:events';
import { io } from 'socket.io-client';

const ports = process.argv.slice(2).flatMap((port) => [port, port]);
const clients = ports.map((port) => io(`http://127.0.0.1:${port}`, { forceNew: true }));
const received = clients.map(() => 0);

function expect(index, number) {
  assert.equal(number, received[index], `client ${index} got ${number} instead of ${received[index]}`);
}

clients.forEach((client, index) => {
  client.on('disconnect', (reason) => assert.fail(`client ${index} was disconnected: ${reason}`));
  client.on('end', (count) => expect(index, count));
  client.on('number', (number) => {
    expect(index, number);
    received[index]++;
    if (number % 20 === 0 && Math.min(...received) > number) console.log(`received ${number}`);
  });
});

await Promise.all(clients.map((client) => once(client, 'connect')));
clients[0].emit('start');
await once(process.stdin.resume(), 'end');
clients[0].emit('stop');
await Promise.all(clients.map((client) => once(client, 'end')));
console.log(`produced ${received[0]}`);
