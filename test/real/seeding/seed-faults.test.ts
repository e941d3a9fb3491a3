/** A non-voting member is seeded again and again, and each time something else goes wrong. */
import { randomBytes } from 'node:crypto';
import { globSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { oplogEdge } from '../../../src/driver/oplog.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { crashControlPlane, killChild } from '../../support/hosts.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { expectEqualMembers, expectMethod, SEEDED } from '../../support/seeding.ts';
import { spareDirectories } from '../../support/snapshotRestores.ts';
import { fillOplog, SNAPSHOT, suspendRestic } from '../../support/snapshots.ts';
import { kill, type Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    ...SEEDED,
    // A proof runs restic too, which the tests would suspend in place of the download.
    ...windowPolicy('disk', { proof: { enabled: false } }),
    version: MONGODB_7,
    additionalMongodConfig: { replication: { oplogSizeMB: 20 } },
  });
  await new Backups(db).take('first', SNAPSHOT);
});
afterEach(async () => {
  await expectEqualMembers(db);
  await stack.until(() => spareDirectories(stack).length === 0, 'the unused directories are deleted');
});
afterAll(() => stack?.stop());

/** Runs `work` while restic is suspended. */
async function resync(work: (restic: number) => Promise<unknown>): Promise<void> {
  const operation = await stack.operate({ type: 'Resync', member: 'shop-1', discardData: true }, db.name);
  await work(await suspendRestic(stack, 'restore'));
  await db.succeeded(operation);
}

/** Runs `work` after the files have been checked, and before the member starts on them. */
const resyncWithFiles = (work: (turtle: string) => unknown): Promise<void> =>
  resync(async (restic) => {
    await db.apply({ paused: true });
    await db.blocked('Paused');
    kill(restic, 'SIGCONT');
    const turtle = (): string | undefined => spareDirectories(stack).find((path) => path.includes('/kept/'));
    await stack.until(() => turtle() !== undefined, 'the files are ready');
    await work(turtle()!);
    await db.apply({ paused: false });
  });

const overwriteOplog = (): Promise<void> =>
  db.withClient(async (client) => {
    const newest = await oplogEdge(client, 'newest');
    await fillOplog(db, async () => {
      await client.db('admin').command({ fsync: 1 });
      return (await oplogEdge(client, 'oldest'))!.ts.greaterThan(newest!.ts);
    });
  }, 'backup');

test('a download is repeated after the agent and the control plane are killed', async () => {
  await db.apply({ members: 2, memberConfig: [{}, { votes: 0, priority: 0 }] });
  const restic = await suspendRestic(stack, 'restore');
  await killChild(stack.agents.get('local'));
  kill(restic);
  await crashControlPlane(stack);
  await stack.startAgent('local');
  await db.ready();
  await expectMethod(db, 'shop-1', 'Snapshot');
  expect((await db.replicaSetConfig()).members[1]).toMatchObject({ votes: 0, hidden: false });
});

test('a member that exits on the files falls back', async () => {
  await resyncWithFiles((turtle) => writeFileSync(turtle, 'damaged'));
  await expectMethod(db, 'shop-1', 'Logical', "mongod failed on the snapshot's files");
  expect(await stack.run('events')).toContain('SeedingFailed');
});

test('a member that is too stale when it joins falls back', async () => {
  await resyncWithFiles(overwriteOplog);
  await expectMethod(db, 'shop-1', 'Logical', "the oplog no longer reaches back to the snapshot's files");
});

test('a download that outlasts the oplog is ended', async () => {
  await new Backups(db).take('second', SNAPSHOT);
  await resync(overwriteOplog);
  await expectMethod(db, 'shop-1', 'Logical', "the primary's oplog no longer reaches back");
});

test('a damaged snapshot falls back', async () => {
  const { destination } = await new Backups(db).take('third', SNAPSHOT);
  await resync(async (restic) => {
    for (const pack of globSync(`${destination}/restic/data/*/*`)) {
      const { size } = statSync(pack);
      rmSync(pack);
      writeFileSync(pack, randomBytes(size));
    }
    kill(restic, 'SIGCONT');
  });
  await expectMethod(db, 'shop-1', 'Logical', 'missing or damaged');
  await new Backups(db).until('third', ({ problem }) => problem !== undefined);
});
