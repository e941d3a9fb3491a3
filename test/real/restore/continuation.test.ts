// @module-tag archive
// @module-tag restore
// @module-tag sharding
/** Restores, an undo and recoveries that follow each other while no further snapshot succeeds. */

import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { MINUTE } from '../../../src/base/units.ts';
import type { Backup } from '../../../src/model/kinds/backup.ts';
import { differences } from '../../../src/selftest/state.ts';
import { Workload } from '../../../src/selftest/workload.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { SEED, stateOf } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { untilIdle } from '../../support/idle.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION, resticProcesses } from '../../support/snapshots.ts';
import { kill } from '../../support/stack.ts';

const SHAPES = {
  'one member': { type: 'ReplicaSet', members: 1 },
  shards: {
    type: 'ShardedCluster',
    shardCount: 2,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
  },
};
const SPEC = {
  version: MONGODB,
  maintenance: { interruption: 'Allowed' },
  dataSource: { storage: 'disk', optional: true },
  ...windowPolicy('disk', { proof: { enabled: false } }),
};

async function hashesOf(db: Database) {
  const login = await db.login('backup');
  const primaries = await db.members({ state: 'PRIMARY' });
  return Promise.all(
    primaries.map(async (each) => (await db.commandOn(each, { dbHash: 1 }, login, 'live'))['md5']),
  );
}

test.each(Object.entries(SHAPES))(
  'with %s, each time has the data of its own history',
  { timeout: 30 * MINUTE },
  async (_, shape) => {
    const stack = await startWithoutPbm();
    onTestFinished(() => stack.stop());
    // The last recovery replays all earlier histories.
    stack.patience = 8 * MINUTE;
    const db = await Database.create(stack, 'shop', { ...shape, ...SPEC });
    const isSharded = shape.type === 'ShardedCluster';
    if (isSharded)
      await db.withClient(
        (client) => client.db('admin').command({ shardCollection: 'live.writes', key: { _id: 'hashed' } }),
        'backup',
      );
    const snapshot = await nextBackup(db);
    const killer = setInterval(() => resticProcesses(stack, '--tag=').map((pid) => kill(pid)), 100);
    onTestFinished(() => clearInterval(killer));

    let rounds = 0;
    /** Writes, and waits until a time after those writes is offered. */
    async function work() {
      const moment = await db.withClient(async (client) => {
        const workload = new Workload(client, SEED + ++rounds, undefined, rounds * 1_000_000);
        if (!isSharded && rounds === 1) await workload.round();
        const rows = range(20).map((n) => ({ n }));
        await client.withSession((session) =>
          session.withTransaction(() => client.db('live').collection('writes').insertMany(rows, { session })),
        );
        return workload.moment();
      }, 'backup');
      await new Backups(db).untilArchived(({ restorable }) => restorable.some(({ to }) => to >= moment.time));
      return { ...moment, hashes: await hashesOf(db), count: await db.countWrites() };
    }
    async function expectData({ state, hashes }: Awaited<ReturnType<typeof work>>) {
      await db.ready();
      expect(differences(state, await stateOf(db))).toEqual([]);
      expect(await hashesOf(db)).toEqual(hashes);
    }
    async function restoreTo(moment: Awaited<ReturnType<typeof work>>, name: string) {
      await insert(db, 'live.mistakes', [rounds]);
      await stack.run('restore', 'create', 'shop', '--time', moment.time, '--name', name, '--yes');
      await expectData(moment);
    }

    async function recover() {
      const last = await work();
      await stack.run('delete', 'mongodb', 'shop', '--accept-loss', 'writes', '--yes');
      await stack.untilGone('shop');
      await db.apply({});
      await expectData(last);
    }

    await restoreTo(await work(), 'first');
    if (!isSharded) {
      await restoreTo(await work(), 'second');
      const undone = await work();
      // A new client can write to the returned data before its term is raised.
      let isUndoing = true;
      const writing = (async () => {
        for (let id = 0; isUndoing; id++) await insert(db, 'live.meanwhile', [id]).catch(() => {});
      })();
      await stack.run('restore', 'undo', 'second', '--yes').finally(() => (isUndoing = false));
      await writing;
      await db.ready();
      const copy = `restore create shop --time ${undone.time} --collection live.writes --as other.copy --yes`;
      await stack.run(...copy.split(' '));
      expect(
        await db.withClient((client) => client.db('other').collection('copy').countDocuments(), 'backup'),
      ).toBe(undone.count);
      await recover();
    }
    await recover();

    const { items } = await stack.server.api.request<{ items: Backup[] }>(
      'GET',
      '/api/v1/namespaces/default/backups',
    );
    const withFiles = items.filter(({ status }) => status?.snapshot && !status.continues);
    expect(withFiles.map(({ metadata }) => metadata.name)).toEqual([snapshot]);
    expect((await stack.belay(['backup', 'delete', snapshot, '--yes'])).err).toContain('the last snapshot');
  },
);

test('proofs, drills and checks follow the path to the current data', { timeout: 15 * MINUTE }, async () => {
  const stack = await startWithoutPbm();
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'shop', { ...SPEC, ...ONE_MEMBER, ...windowPolicy() });
  const backups = new Backups(db);
  const snapshot = await nextBackup(db);
  await insert(db, 'live.items', range(8));
  await db.withClient((client) => client.db('live').dropCollection('items'), 'backup');
  const found = async () =>
    JSON.parse((await stack.belay(['restore', 'find', 'shop', '-o', 'json'])).out || '{}');
  const POLL = { timeout: stack.patience, interval: 2_000 };
  await expect.poll(async () => (await found()).items, POLL).toMatchObject([{ history: 'current' }]);
  const [{ position }] = (await found()).items;
  await untilIdle(db);
  const killer = setInterval(() => resticProcesses(stack, '--tag=').map((pid) => kill(pid)), 100);
  onTestFinished(() => clearInterval(killer));

  const [key = ''] = globSync(`${stack.dir}/backups/*/*/restic/keys/*`);
  const intact = readFileSync(key);
  const cutKey = () => {
    rmSync(key);
    writeFileSync(key, intact.subarray(0, 100));
  };
  cutKey();
  await stack.run('restore', 'create', 'shop', '--position', position, '--yes');
  const restoredAt = Date.now();
  await stack.run('backup', 'drill', 'shop', '--collection', 'live.items', '--min-count', '8');
  const { proof, pitr } = await backups.untilSummary(
    (summary) => summary.proof?.state === 'Proven' && summary.proof.backup !== snapshot,
  );
  const { drills, problems = [] } = await db.status();
  expect([pitr, proof?.message]).toEqual(['Running', expect.stringContaining('across a restore')]);
  expect(drills?.lastProven?.backup).toBe(proof?.backup);
  expect(problems.map(({ code }) => code)).not.toContain('WaitingForBase');
  expect((await found()).items).toMatchObject([{ history: 'replaced', replaceCommands: [] }]);
  const described = await stack.run('describe', 'backup', proof?.backup ?? '');
  expect(described).toMatch(/Continues +snapshot-.*History +current/s);
  expect(described).not.toContain('restic ID');

  // Only a storage check can repair it now, because no restore or snapshot runs.
  clearInterval(killer);
  expect(await backups.take('later', { type: 'snapshot' })).toMatchObject({ state: 'Succeeded' });
  await untilIdle(db);
  cutKey();
  const storage = documentOf('BackupStorage', 'disk', {
    type: 'Filesystem',
    path: `${stack.dir}/backups`,
    ...ENCRYPTION,
  });
  await stack.apply({ ...storage, metadata: { name: 'disk', annotations: { check: 'now' } } });
  await expect.poll(() => readFileSync(key).equals(intact), POLL).toBe(true);

  const { err } = await stack.belay(['backup', 'delete', snapshot, '--yes']);
  // After a quick restore, the two ranges touch and are named as one.
  const [, lostUntil = ''] = /loses the restorable time from .* to (\S+), because/.exec(err) ?? [];
  expect(Date.parse(lostUntil), err).toBeGreaterThan(restoredAt);
  await stack.run('backup', 'delete', snapshot, '--yes', '--accept-loss', 'restorable-times');
  await backups.gone(proof?.backup ?? '');
});
