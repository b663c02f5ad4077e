// A socket.io server on the port in its argument. Between a client's "start" and "stop", it broadcasts the numbers
// 0, 1, 2 and so on. The adapter does not catch a failed PUBLISH, so an error reply ends the process.
import { createServer } from 'node:http';
import { createAdapter } from '@socket.io/redis-adapter';
import Redis from 'ioredis';
import { Server } from 'socket.io';
import { address, watched } from './produce.mjs';

const [publisher, subscriber] = [1, 2].map(() => watched(new Redis(address)));
const http = createServer();
const io = new Server(http, { adapter: createAdapter(publisher, subscriber) });

io.on('connection', (socket) => socket.on('start', () => {
  let count = 0;
  const timer = setInterval(() => io.emit('number', count++), 5);
  socket.on('stop', () => {
    clearInterval(timer);
    io.emit('end', count);
  });
}));

await subscriber.ping(); // The reply follows those to the adapter's subscriptions.
http.listen(Number(process.argv[2]), '127.0.0.1', () => console.log('listening'));
