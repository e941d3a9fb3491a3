/** Rewinds the application's database with `--replace` and undoes that, while another tenant keeps writing. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { SECOND } from '../../src/base/units.ts';
import { NoEffect } from './event.ts';
import { offeredPosition } from './judge/exact.ts';
import { Violation } from './judge/violation.ts';
import { create, replaceData } from './requests.ts';
import type { Scenario } from './scenario.ts';
import { readIds } from './site/application.ts';

/** MongoDB aborts a transaction after a minute. */
const HOLD_LIMIT = 40 * SECOND;

/** Runs `work` while `neighbour.NAME` is written to, and requires every acknowledged write afterwards. */
async function besideNeighbour(
  scenario: Scenario,
  client: MongoClient,
  work: () => Promise<void>,
): Promise<void> {
  const name = scenario.newName('writes');
  const collection = client.db('neighbour').collection<{ _id: number }>(name);
  const acknowledged: number[] = [];
  let isWriting = true;
  const writer = (async (): Promise<void> => {
    for (let _id = 0; isWriting; _id++) {
      const inserted = collection.insertOne({ _id }, { writeConcern: { w: 'majority' } });
      await inserted.then(() => acknowledged.push(_id)).catch(() => {});
      await sleep(SECOND / 5);
    }
  })();
  await work().finally(() => {
    isWriting = false;
  });
  await writer;
  const found = new Set(await readIds(client, name, 'neighbour'));
  const lost = acknowledged.filter((id) => !found.has(id));
  if (lost.length > 0) throw new Violation('Exact', `another tenant has lost ${lost.length} writes`);
  scenario.say(`another tenant has kept its ${acknowledged.length} writes`);
}

/** An open transaction holds the swap up. Returns false if the restore ended first. */
async function interruptSwap(
  scenario: Scenario,
  client: MongoClient,
  hasEnded: () => boolean,
  interrupt: () => Promise<void>,
): Promise<boolean> {
  const later = await client.db('live').createCollection(scenario.newName('later'));
  const isSwapping = async (): Promise<boolean> =>
    /swapCollections|waiting for transaction/.test(
      await scenario.site.belay('restore', 'list', 'shop', '-o', 'json'),
    );
  while (!hasEnded()) {
    const session = client.startSession();
    try {
      session.startTransaction();
      await later.insertOne({}, { session });
      await scenario.within(HOLD_LIMIT, async () => hasEnded() || sleep(2 * SECOND).then(isSwapping));
      if (!(await isSwapping())) continue;
      await interrupt();
      return true;
    } finally {
      await session.endSession();
    }
  }
  return false;
}

export async function rewind(scenario: Scenario, interrupt?: () => Promise<void>): Promise<void> {
  const { ledger } = scenario.shop;
  const replaced = ledger.currentHistory;
  const { flags, expected } = offeredPosition(scenario, { inPlace: true });
  const restore = (...args: string[]): Promise<string> => {
    const from = Date.now();
    return create(scenario, 'restores', 'restore', ...args, '--yes').finally(() =>
      scenario.shop.replacements.push({ from, to: Date.now() }),
    );
  };
  const client = await (scenario.owner?.set.connect() ??
    scenario.site.inTurn(() => scenario.site.stack.connect('shop', 'databaseAdmin')));
  await besideNeighbour(scenario, client, async () => {
    let [name, hasEnded, isInterrupted] = ['', false, false];
    await replaceData(scenario, `the tenant with ${flags.join(' ')}`, expected, async () => {
      const interruption = interrupt && interruptSwap(scenario, client, () => hasEnded, interrupt);
      const result = restore('create', 'shop', ...flags, '--collection', 'live.*', '--replace').finally(
        () => {
          hasEnded = true;
        },
      );
      [name, isInterrupted = true] = await Promise.all([result, interruption]);
    });
    await replaceData(
      scenario,
      `the undo of ${name}`,
      () => [ledger.through(replaced)],
      () => restore('undo', name),
    );
    if (!isInterrupted) throw new NoEffect('the swap ended before it was interrupted');
  }).finally(() => client.close());
}
