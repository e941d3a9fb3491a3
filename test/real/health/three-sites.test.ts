/** A replica set in three sites under a majority writer, while its first site is cut off or another is exchanged. The tests build on each other. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { CONTROL, createNetwork, isolated, onHost } from '../../support/namespaces.ts';
import { silence } from '../../support/network/faults.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION, SNAPSHOT } from '../../support/snapshots.ts';
import { LONG, PATIENCE, Stack } from '../../support/stack.ts';

const ZONES = { a: ['db1'], b: ['db2'], c: ['db3'], d: ['db4'] };
const FIRST_SETTINGS = { electionTimeoutMillis: 8000, getLastErrorModes: { everywhere: { site: 3 } } };
const SETTINGS = { ...FIRST_SETTINGS, electionTimeoutMillis: 9000 };

const SERVER = {
  args: ['--agent-listen', '0.0.0.0:7718', '--public-url', `https://${CONTROL}:7718`, '--site', 'office'],
};

let stack: Stack;
let orders: Database;

const sites = (...names: readonly string[]) => ({ sites: names.map((name) => ({ name })) });
const startHost = (host: string): Promise<unknown> =>
  stack.startAgent(host, { address: host, prefix: onHost(host) });

async function addSite(site: keyof typeof ZONES): Promise<void> {
  for (const host of ZONES[site]) {
    await startHost(host);
    await stack.run('patch', 'host', host, '-p', JSON.stringify({ spec: { failureDomains: { site } } }));
  }
}

const untilPrimaryIn = (site: string): Promise<void> =>
  stack.until(
    async () => (await orders.members({ state: 'PRIMARY', site })).length === 1,
    `a primary in ${site}`,
  );

const layout = async (): Promise<readonly string[]> =>
  (await orders.replicaSetConfig()).members
    .map(({ host, priority, tags }) => `${host.split(':')[0]} ${tags.site} ${priority}`)
    .sort();

isolated('a replica set survives the loss of one of three sites', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork({ zones: ZONES });
    stack = await Stack.start({ agents: [], env: await resticEnvironment(), server: SERVER });
    await Promise.all((['a', 'b', 'c'] as const).map(addSite));
    await applyPassword(stack);
    await stack.apply(
      documentOf('BackupStorage', 'disk', {
        type: 'Filesystem',
        path: `${stack.dir}/backups`,
        ...ENCRYPTION,
      }),
    );
    orders = await Database.create(stack, 'orders', {
      type: 'ReplicaSet',
      members: 3,
      version: MONGODB,
      ...windowPolicy(),
    });
    await nextBackup(orders);
  }, LONG);
  afterAll(() => stack?.stop());

  test('a running database takes the sites and their settings without a restart', { timeout: LONG }, () =>
    orders.underWrites(async () => {
      const processes = stack.mongods();
      await orders.change({ ...sites('b', 'a', 'c'), replicaSetSettings: FIRST_SETTINGS });
      await untilPrimaryIn('b');
      expect(await layout()).toEqual(['db1 a 2', 'db2 b 3', 'db3 c 1']);
      expect((await orders.replicaSetConfig()).settings).toMatchObject(FIRST_SETTINGS);
      expect(processes).toEqual(
        expect.arrayContaining((await orders.members()).map((member) => orders.pidOf(member))),
      );
      expect(JSON.stringify((await orders.ready()).problems)).not.toContain('SettingsChanged');
    }),
  );

  test('while the first site is cut off, users, snapshots and settings work, and a renewal names its host', {
    timeout: LONG,
  }, async () => {
    await orders.underWrites(async (writer) => {
      const reconnect = silence('b');
      await untilPrimaryIn('a');
      await writer.proceeds();
      await stack.apply(user('orders', 'reports'));
      await stack.untilPhase('orders-reports', 'Ready', 'default', 'mongodbusers');
      const { snapshot } = await new Backups(orders).take('silent', SNAPSHOT);
      expect(snapshot?.lockedMillis).toBeLessThan(5_000);
      const renewal = await stack.operate({ type: 'RotateTLS' }, 'orders');
      await orders.untilOperation(renewal, ({ message = '' }) => /(host|on) db2\b/.test(message));
      await stack.run('cancel', renewal);
      // MongoDB's reconfiguration waits ten seconds for the silent host.
      await orders.apply({ replicaSetSettings: SETTINGS });
      await expect
        .poll(async () => (await orders.replicaSetConfig()).settings, { timeout: PATIENCE, interval: 1_000 })
        .toMatchObject(SETTINGS);
      reconnect();
      await untilPrimaryIn('b');
      await orders.ready();
    });
  });

  test('a site is exchanged for another, which gets its vote first', { timeout: LONG }, () =>
    orders.underWrites(async () => {
      await addSite('d');
      await orders.change(sites('a', 'b', 'd'));
      await untilPrimaryIn('a');
      expect(await layout()).toEqual(['db1 a 3', 'db2 b 2', 'db4 d 1']);
      expect(JSON.stringify(await orders.journal())).toContain('votes 3 → 4');
      expect((await stack.belay(['doctor', '--production'])).out).toContain(
        'if site a is lost, writes continue',
      );
    }),
  );

  test('the only member of a site is resynced, although a write concern needs its tag', {
    timeout: LONG,
  }, async () => {
    await orders.operate({ type: 'Resync', member: (await orders.member({ site: 'd' })).name });
    await orders.ready();
    expect((await orders.replicaSetConfig()).settings).toMatchObject(SETTINGS);
  });

  test('the archive has every write across those changes', { timeout: LONG }, async () => {
    const [count, end] = [await orders.countWrites(), Date.now()];
    const { restorable } = await new Backups(orders).untilSummary(({ restorable }) =>
      restorable.some(({ to }) => Date.parse(to) > end),
    );
    expect(restorable).toHaveLength(1);
    await stack.run('restore', 'create', 'orders', '--time', 'latest', '--yes');
    await orders.ready();
    expect([await orders.countWrites(), await layout()]).toEqual([count, ['db1 a 3', 'db2 b 2', 'db4 d 1']]);
  });
});
