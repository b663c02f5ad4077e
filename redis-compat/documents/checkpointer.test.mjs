// LangGraph's conformance suite for checkpointers, run by vitest against the server in REDRAFT_SERVER_PORT.
import { RedisSaver } from '@langchain/langgraph-checkpoint-redis';
import { validate } from '@langchain/langgraph-checkpoint-validation';

import { parseServer } from './common.mjs';

validate({
  checkpointerName: '@langchain/langgraph-checkpoint-redis',
  createCheckpointer: () => RedisSaver.fromUrl(parseServer(process.env.REDRAFT_SERVER_PORT).url),
  async destroyCheckpointer(checkpointer) {
    await checkpointer.client.flushAll();
    await checkpointer.end();
  },
});
