/** `listDatabases` of a large catalog takes longer than a member gets to answer. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ExternalSets } from '../../../src/agent/features/external/externalSets.ts';
import { secret } from '../../../src/base/secret.ts';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import { systemClock } from '../../../src/system/clock.ts';
import { ExternalSet, ROOT } from '../../support/external/replicaSet.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';

let set: ExternalSet;

beforeAll(async () => {
  set = await ExternalSet.start({
    version: MONGODB_7,
    members: [{}],
    args: ['--setParameter', 'enableTestCommands=1'],
  });
});
afterAll(() => set?.stop());

const delayListing = (blockTimeMS: Millis): Promise<unknown> =>
  set.command({
    configureFailPoint: 'failCommand',
    mode: { times: 1 },
    data: { failCommands: ['listDatabases'], blockConnection: true, blockTimeMS },
  });

test('the primary stays reachable while an adoption measures its data', async () => {
  const sets = new ExternalSets(systemClock);
  onTestFinished(() => sets.close());
  const login = { user: ROOT.user, db: 'admin', password: secret(ROOT.pwd) };
  const inspect = async () =>
    (await sets.inspect({ hosts: [set.member(0).host], login, depth: 'details' }))[0];
  await delayListing(10 * SECOND);
  expect(await inspect()).toMatchObject({ database: { kind: 'reachable' }, measuring: true });
  await expect.poll(async () => (await inspect())?.details?.dataBytes).toBeGreaterThan(0);
});
