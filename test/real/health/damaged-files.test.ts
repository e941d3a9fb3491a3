// @module-tag seeding
/** An index file with a wrong checksum. The tests of the replica set build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MINUTE } from '../../../src/base/units.ts';
import type { Backup } from '../../../src/model/index.ts';
import type { MemberStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { addReceiver, alertsOf } from '../../support/alerts.ts';
import { startWithoutPbm } from '../../support/archive.ts';
import { Backups, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { crashControlPlane, killHost } from '../../support/hosts.ts';
import { damageIndex, fillIndexed, problemsWith, readIndex } from '../../support/integrity.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { expectMethod, SEEDED } from '../../support/seeding.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';

type BackupStatus = NonNullable<Backup['status']>;

let stack: Stack;
let db: Database;
let damaged: MemberStatus;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB_7,
    ...SEEDED,
  });
}, 5 * MINUTE);
afterAll(() => stack?.stop());

const untilBackup = (name: string, reached: (status: BackupStatus) => boolean): Promise<BackupStatus> =>
  untilStatus(stack, 'backups', name, reached);

/** The arguments of the first remedy of a problem. */
async function remedyOf(database: Database, code: string): Promise<readonly string[]> {
  const [remedy] = problemsWith(await database.status(), code)[0]?.remedies ?? [];
  expect(remedy).toMatchObject({ losesData: false });
  return remedy?.command?.split(' ').slice(1) ?? [];
}

test(
  'S22 a member that crashed on a checksum error stays damaged, and is kept from serving',
  async () => {
    const backups = new Backups(db);
    await db.withClient((client) => fillIndexed(client, 'events'));
    damaged = await db.member({ name: (await backups.take('intact', SNAPSHOT)).snapshot!.member });
    await damageIndex(db, damaged, 'events');
    // Until Belay has seen the new process, the status is Ready from before, and a snapshot would use another member.
    await stack.until(async () => {
      const { startedAt, health } = await db.member({ name: damaged.name });
      return startedAt !== damaged.startedAt && health === 'healthy';
    }, `the restart of ${damaged.name}`);
    await db.ready();
    expect((await backups.take('tainted', SNAPSHOT)).snapshot?.member).toBe(damaged.name);

    const receiver = await addReceiver(stack);
    await expect(readIndex(db, damaged, 'events')).rejects.toThrow();
    await db.member({ name: damaged.name, state: 'SECONDARY', hidden: true, priority: 0, votes: 1 });
    await expect
      .poll(() => db.blocked('MemberDamaged'), { timeout: stack.patience })
      .toContain(`${damaged.name} has damaged data files: index at_1 of live.events (index-`);
    const alerts = (): string => ['Degraded', 'Blocked'].flatMap((type) => alertsOf(receiver, type)).join();
    await stack.until(() => alerts().includes('has damaged data files'), alerts);
  },
  8 * MINUTE,
);

test('the damage outlasts restarts of mongod, the agent and the control plane', async () => {
  await killHost(stack, 'local');
  await crashControlPlane(stack);
  await db.member({ health: 'unknown' });
  await stack.startAgent('local');
  await stack.until(async () => (await db.members({ health: 'healthy' })).length === 3, 'healthy members');
  expect(await db.blocked('MemberDamaged')).toContain('index at_1 of live.events');
  expect((await db.status()).phase).toBe('Degraded');
});

test('the damaged member does not become primary, and the majority does not come to depend on it', async () => {
  const other = await db.member({ state: 'SECONDARY', hidden: false });
  expect((await stack.belay(['switchover', 'shop', damaged.name])).err).toContain(
    'it has damaged data files',
  );
  expect((await stack.belay(['resync', 'shop', other.name])).err).toContain(
    `the damaged files of ${damaged.name}`,
  );
});

test(
  'S22 its snapshots are suspect, and the advised resync seeds it from a new snapshot of another member',
  async () => {
    for (const name of ['intact', 'tainted'])
      await untilBackup(name, ({ suspect }) => suspect?.member === damaged.name);
    const newest = async (): Promise<string> => (await db.status()).backup?.lastSuccessful?.name ?? 'tainted';
    await stack.until(async () => (await newest()) !== 'tainted', 'a new snapshot');
    const fresh = await newest();
    expect((await untilBackup(fresh, () => true)).snapshot?.member).not.toBe(damaged.name);

    await db.underWrites(async () => stack.run(...(await remedyOf(db, 'MemberDamaged'))));
    await db.ready();
    await expectMethod(db, damaged.name, 'Snapshot');
    expect(await db.member({ name: damaged.name })).toMatchObject({
      hidden: false,
      priority: 1,
      initialSync: { backup: fresh },
    });
    expect(await readIndex(db, damaged, 'events')).toMatchObject({ n: 12_000 });
  },
  8 * MINUTE,
);

test(
  'the advised drills find the damaged snapshot, and clear the ones before it',
  async () => {
    expect((await stack.belay(await remedyOf(db, 'SnapshotsSuspect'))).code).toBe(1);
    await untilBackup('tainted', ({ problem }) => problem?.reason === 'DrillFailed');
    await expect.poll(() => remedyOf(db, 'SnapshotsSuspect'), { timeout: MINUTE }).toContain('intact');
    await stack.run(...(await remedyOf(db, 'SnapshotsSuspect')));
    await untilBackup('intact', ({ suspect }) => suspect === undefined);
    expect(problemsWith(await db.status(), 'SnapshotsSuspect')).toEqual([]);
    await db.delete();
  },
  8 * MINUTE,
);

test(
  'the only member crashes at each pass of a damaged TTL index, and is repaired as advised',
  async () => {
    const additionalMongodConfig = { setParameter: { ttlMonitorSleepSecs: 15 } };
    const spec = { type: 'ReplicaSet', members: 1, version: MONGODB_7, additionalMongodConfig };
    const single = await Database.create(stack, 'single', spec);
    const member = await single.member({ state: 'PRIMARY' });
    // The documents expire when the damage is in place. A restart turns the TTL monitor on again.
    await single.command({ setParameter: 1, ttlMonitorEnabled: false });
    await single.withClient((client) => fillIndexed(client, 'sessions', { expireAfterSeconds: 1 }));
    await damageIndex(single, member, 'sessions');

    await expect
      .poll(() => single.blocked('MemberDamaged'), { timeout: stack.patience })
      .toContain('drop index at_1 of live.sessions, and create it again');
    const login = await single.login('databaseAdmin');
    const run = (command: object): Promise<unknown> => single.commandOn(member, command, login, 'live');
    await stack.until(
      () =>
        run({ dropIndexes: 'sessions', index: 'at_1' }).then(
          Boolean,
          ({ codeName }) => codeName === 'IndexNotFound',
        ),
      'the drop between two crashes',
    );
    await run({
      createIndexes: 'sessions',
      indexes: [{ key: { at: 1 }, name: 'at_1', expireAfterSeconds: 1 }],
    });
    await single.ready();
    await expect
      .poll(() => readIndex(single, member, 'sessions'), { timeout: stack.patience })
      .toMatchObject({ n: 0 });
  },
  8 * MINUTE,
);
