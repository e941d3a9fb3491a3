/** Makes a majority write while a snapshot holds Belay's member under fsyncLock. The frozen agent cannot end that lock. */
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient, MongoWriteConcernError } from 'mongodb';
import { MINUTE, SECOND } from '../../../../src/base/units.ts';
import { ROOT } from '../../../support/external/replicaSet.ts';
import type { Change } from '../../event.ts';
import { Refusal, Violation } from '../../judge/violation.ts';
import { create } from '../../requests.ts';
import type { Scenario } from '../../scenario.ts';

const SNAPSHOTS = 3;
const MAJORITY = { writeConcern: { w: 'majority', wtimeoutMS: MINUTE / 2 } } as const;

/** Takes one snapshot. Returns whether a write began and was acknowledged within its lock. */
async function writesUnderLock(scenario: Scenario, member: MongoClient): Promise<boolean> {
  const isLocked = (): Promise<boolean> =>
    member
      .db('admin')
      .command({ currentOp: 1, op: 'none' })
      .then(
        ({ fsyncLock }) => fsyncLock === true,
        () => false,
      );
  let hasEnded = false;
  const write = async (): Promise<boolean> => {
    while (!hasEnded && !(await isLocked())) await sleep(SECOND / 200);
    if (hasEnded) return false;
    return scenario.site.whileAgentsFrozen(async () => {
      const client = await scenario.owner!.set.connect();
      try {
        await client.db('live').collection('locked').insertOne({}, MAJORITY);
      } catch (error) {
        if (!(error instanceof MongoWriteConcernError)) throw error;
        throw new Violation('Owner in charge', 'a snapshot has stalled a majority write');
      } finally {
        await client.close();
      }
      return isLocked();
    });
  };
  // Its connection must exist before the lock.
  await isLocked();
  const snapshot = create(scenario, 'backups', 'backup', 'create', 'shop').finally(() => {
    hasEnded = true;
  });
  const [hasWritten] = await Promise.all([write(), snapshot]);
  return hasWritten;
}

export default {
  async run(scenario) {
    const [entry] = (await scenario.owner!.additions()).members;
    const auth = { username: ROOT.user, password: ROOT.pwd };
    const member = new MongoClient(`mongodb://${entry?.['host']}/`, { auth, directConnection: true });
    try {
      for (let count = 0; count < SNAPSHOTS; count++)
        if (await writesUnderLock(scenario, member))
          return scenario.say("a majority write was acknowledged while Belay's member was locked");
      throw new Refusal(`none of ${SNAPSHOTS} snapshots was seen to lock the member`);
    } finally {
      await member.close();
    }
  },
} satisfies Change;
