// @module-tag restore
/** Saving the oplog through a rollout, a new mount and a restore. The tests build on each other. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Backups, documentOf } from '../../support/backups.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  contents,
  insert,
  ONE_MEMBER,
  readAdmin,
  restore,
  startWithDisk,
  untilRestore,
} from '../../support/restores.ts';
import { commandOf, kill, type Stack } from '../../support/stack.ts';

type Member = { readonly serviceId?: string | undefined };

let stack: Stack;
let db: Database;
let backups: Backups;
let base: string;
let mount: string | undefined;

beforeAll(async () => {
  stack = await startWithDisk();
  const backup = { storage: 'disk', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '1h' } };
  db = await Database.create(stack, 'orders', { ...ONE_MEMBER, members: 3, backup });
  backups = new Backups(db);
  base = (await backups.untilSummary(({ pitr }) => pitr === 'Running')).lastSuccessful!.name;
});
afterAll(async () => {
  if (mount) execFileSync('umount', ['-l', mount]);
  await stack?.stop();
});

const slicers = async (): Promise<string[]> =>
  (await readAdmin(db, 'pbmLockOp', { type: 'pitr' })).map(({ _id }) => String(_id));

async function pbmAgentOf({ serviceId = '' }: Member): Promise<number> {
  return (await backups.agents()).find((pid) => commandOf(pid).join().includes(serviceId))!;
}

/** How often the pbm-agent of a member has logged the text. */
const logged = ({ serviceId = '' }: Member, text: string): number =>
  readFileSync(join(stack.agentDir('local'), 'services', serviceId, 'pbm/pbm-agent.log'), 'utf8').split(text)
    .length - 1;

test("slicing resumes without PBM's timeout when a member whose agent waits for a nomination is elected", async () => {
  const [previous] = await slicers();
  const secondaries = await db.members({ state: 'SECONDARY' });
  const waits = (): number[] =>
    secondaries.map((member) => logged(member, 'waiting for cluster ready status'));
  const before = waits();
  // As in a rollout of pods: the secondaries restart, and the primary is replaced before it nominates one of them.
  const leader = await pbmAgentOf(await db.member({ state: 'PRIMARY' }));
  kill(leader, 'SIGSTOP');
  for (const member of secondaries) kill(await pbmAgentOf(member));
  await stack.until(() => waits().every((count, i) => count > before[i]!), 'both secondaries wait');
  await db.operate({ type: 'Switchover', member: secondaries[0]!.name });
  kill(leader);
  await stack.until(async () => (await slicers()).some((id) => id !== previous), 'a new slicer');
  expect(logged(await db.member({ state: 'PRIMARY' }), 'timeout while waiting for ready status')).toBe(0);
});

test.runIf(process.getuid?.() === 0)(
  'a second storage may be named main, and mounted after pbm-agent started',
  async () => {
    const path = join(stack.dir, 'mounted');
    mkdirSync(path);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m,mode=700', 'tmpfs', path]);
    mount = path;
    await stack.apply(documentOf('BackupStorage', 'main', { type: 'Filesystem', path }));
    const { pbmName } = await backups.take('second', { storage: 'main' });
    expect(globSync(`${path}/**/${pbmName}.pbm.json`)).toHaveLength(1);
    // PBM 2.13 reserves the name.
    expect(await readAdmin(db, 'pbmConfig', { profile: true })).toMatchObject([{ name: 'belay_main' }]);
  },
);

test('a restore saves the rest of the oplog although the slicer has died', async () => {
  await insert(db, 'shop.orders', [1]);
  const time = Math.ceil(Date.now() / 1000) * 1000;
  await stack.until(() => Date.now() > time + 1000, 'the next second');
  await insert(db, 'shop.orders', [2]);
  for (const member of await db.members({ state: 'SECONDARY' })) kill(await pbmAgentOf(member));
  await restore(db, 'back', { backup: base });
  expect((await untilRestore(stack, 'back')).message).not.toContain('oplog');
  expect(await contents(db)).toEqual({});

  const pointInTime = new Date(time).toISOString();
  await untilSaved(db, base, pointInTime);
  await restore(db, 'forward', { backup: base, pointInTime });
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
});
