/** An agent in its own process, for kill tests. Arguments: data directory, URL, CA fingerprint and executables. */

import { runAgent } from '../../../src/agent/agent.ts';
import { secret } from '../../../src/base/secret.ts';
import { quiet } from '../channel/facts.ts';

const [dataDir = '', url = '', caFingerprint = '', binDir = ''] = process.argv.slice(2);
await runAgent({
  dataDir,
  name: 'host-a',
  address: 'localhost',
  urls: [url],
  joinToken: secret('belay_join_x'),
  caFingerprint,
  binDir,
  log: quiet,
});
setInterval(() => {}, 1 << 30);
