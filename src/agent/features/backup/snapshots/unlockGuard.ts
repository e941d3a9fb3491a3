/**
 * A process that unlocks a member if its agent dies or hangs under `fsyncLock`. The first line of its input is the member's
 * config. The second comes just before the lock, and is the lock's limit in milliseconds. The agent kills it after the unlock.
 */
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { decode } from '../../../../channel/wire.ts';
import { memberGoalConfig } from '../../../../protocol/goalConfig.ts';
import { SnapshotServer } from './server.ts';

const RETRY: Millis = SECOND / 4;
/** A lock that the agent has requested may not have reached mongod yet. */
const ATTEMPTS_AFTER_AGENT = 3;

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const config = decode(memberGoalConfig, JSON.parse((await lines.next()).value ?? ''), 'config');
const client = new SnapshotServer(() => config);
await client.connect();
process.stdout.write('ready\n');

const limit = await lines.next();
if (limit.done !== true) {
  let agentEnded = false;
  await Promise.race([sleep(Number(limit.value)), lines.next().then(() => (agentEnded = true))]);
  for (let left = ATTEMPTS_AFTER_AGENT; left > 0; left -= Number(agentEnded)) {
    await client.unlock('all').catch(() => {});
    await sleep(RETRY);
  }
}
process.exit();
