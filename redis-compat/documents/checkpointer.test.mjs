// LangGraph's conformance suite for checkpointers, run by vitest against the server in REDRAFT_SERVER_PORT.
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { validate } from '@langchain/langgraph-checkpoint-validation';

import { connect, parseServer } from './common.mjs';

const server = parseServer(process.env.REDRAFT_SERVER_PORT);
const CHECKPOINTERS = {
  RESP2: () => RedisSaver.fromUrl(server.url),
  RESP3: async () => new RedisSaver(await connect(server, 3)),
};

for (const [checkpointerName, createCheckpointer] of Object.entries(CHECKPOINTERS)) {
  validate({
    checkpointerName,
    createCheckpointer,
    async destroyCheckpointer(checkpointer) {
      await checkpointer.client.flushAll();
      await checkpointer.end();
    },
  });
}
