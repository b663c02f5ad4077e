// The driver for valkey-glide, which has no Sentinel client. Its cluster client sticks to an unresponsive node, so the
// driver creates a new one. Only a lazily connecting client can start without that node.
import { nodes, require, work } from './work.mjs';

const { GlideClient, GlideClusterClient, Logger, TimeoutError } = require('@valkey/valkey-glide');
const options = { addresses: nodes, requestTimeout: 500, advancedConfiguration: { connectionTimeout: 250 } };

Logger.init('off');
await work({
  default: () => GlideClient.createClient({ addresses: nodes }),
  plain: () => GlideClient.createClient({ addresses: nodes, requestTimeout: 10000 }),
  cluster: () => GlideClusterClient.createClient({ ...options, lazyConnect: true }),
}, (client, key, number) => client.rpush(key, [number]), (client, error) => {
  const silent = client instanceof GlideClusterClient && error instanceof TimeoutError;
  if (silent) client.close();
  return silent;
});
