// A first program with ioredis (docs/develop/connect.md).

import Redis from 'ioredis';

const redis = new Redis({host: '127.0.0.1', port: 7000, commandTimeout: 10_000});
console.log('visits:', await redis.incr('visits'));
await redis.quit();
