// @module-tag restore
// @module-tag sharding
// @builds 7.0 6.0 8.3
/** Swaps and undos under the scenarios' application, with elections and killed jobs. `BELAY_SWAPS` sets their number. */
import { Db } from 'mongodb';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { recoveryKey } from '../../../src/agent/jobs/store.ts';
import { makeRng } from '../../../src/base/rng.ts';
import { MINUTE } from '../../../src/base/units.ts';
import { Ledger } from '../../life/judge/ledger.ts';
import { Application, NAMESPACE, readIds } from '../../life/site/application.ts';
import { admin, client, Job, servers, startServers, stopServers } from '../../support/collectionJobs.ts';
import { WRITER } from '../../support/migration/source.ts';

const SWAPS = Number(process.env['BELAY_SWAPS'] ?? 6);
const [KILL_EVERY, ELECTION_EVERY] = [3, 20];

afterEach(async () => {
  vi.restoreAllMocks();
  await stopServers();
});

test.each([
  ['three members', undefined, 3],
  ['shards', 'sharded', 1],
] as const)(
  'with %s, no answer is empty, no counter starts again and no write is lost',
  { timeout: (5 + SWAPS) * MINUTE },
  async (_, topology, members) => {
    await startServers(topology, members);
    if (topology) await admin({ shardCollection: NAMESPACE, key: { _id: 'hashed' } });
    const ledger = new Ledger();
    const application = new Application(() => servers.connect(WRITER), ledger);
    const { record } = application.habits;
    onTestFinished(() => application.stop());
    await application.start(100, 1_000);

    const rng = makeRng(SWAPS);
    const { command } = Db.prototype;
    let interruption: { afterRenames: number; cause: () => Promise<void> } | undefined;
    vi.spyOn(Db.prototype, 'command').mockImplementation(async function (this: Db, sent, options) {
      const reply = await command.call(this, sent, options);
      if (sent['dropTarget'] && interruption && --interruption.afterRenames === 0) await interruption.cause();
      return reply;
    });

    let floor = record.counterAt(Date.now());
    let replacedIds: readonly number[] = [];
    const swap = async (index: number): Promise<void> => {
      const fields =
        index === 0
          ? { to: '*.*', replace: { keepsExpiry: true } }
          : { kind: 'replaced', action: 'undo', by: `swap ${index - 1}` };
      const run = (): Promise<string> => new Job(['live.*'], fields, recoveryKey(`swap ${index}`)).run();
      await run().catch((error) => (error.message === 'killed' ? run() : Promise.reject(error)));
      const found = new Set(await readIds(client));
      expect(replacedIds.filter((id) => !found.has(id))).toEqual([]);
    };
    for (let index = 0; index < SWAPS; index++) {
      const afterRenames = 1 + rng.below(2);
      if (index % KILL_EVERY === 1)
        interruption = { afterRenames, cause: () => Promise.reject(new Error('killed')) };
      if (index % ELECTION_EVERY === 3) interruption = { afterRenames, cause: () => servers.killPrimary() };
      const [from, replacedCounter] = [Date.now(), record.numbers.at(-1)!.value];
      await swap(index);
      const until = Date.now();
      record.rewinds.push({ from, until, floor });
      floor = replacedCounter;
      await expect.poll(() => record.numbers.at(-1)!.sentAt, { timeout: MINUTE }).toBeGreaterThan(until);
      // The data alternates between two histories, so the next undo must return every write that is missing now.
      const acknowledged = ledger.acknowledged().map(({ id }) => id);
      const present = new Set(await readIds(client));
      replacedIds = acknowledged.filter((id) => !present.has(id));
      expect(record.problems([])).toEqual([]);
    }
  },
);
