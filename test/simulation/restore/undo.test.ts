import { expect, test } from 'vitest';
import { MINUTE } from '../../../src/base/units.ts';
import type { State } from '../../../src/mongodb/plan/core/types.ts';
import { markRestored } from '../../../src/mongodb/plan/repair/restoredState.ts';
import { objectsOf } from '../groundTruth.ts';
import { BAD_OPTION } from '../process.ts';
import { RestoreRun } from './run.ts';

const SUCCEEDED = { state: 'Succeeded' };
const failed = (text: string) => ({ state: 'Failed', message: expect.stringContaining(text) });
const machines = (run: RestoreRun) => [...run.sim.machines.values()];

const storedState = async ({ sim, database }: RestoreRun) =>
  (await sim.userStore.loadState(database.metadata.uid))!;

async function replaceState(run: RestoreRun, change: (state: State) => unknown): Promise<void> {
  run.sim.planes[0]?.kill('to replace the state');
  const { value, version } = await storedState(run);
  await run.sim.userStore.commit({
    state: { uid: run.database.metadata.uid, version, value: change(value as State) },
  });
}

test('later restores, failed or not, leave the data that the first one kept', async () => {
  const run = await new RestoreRun(1).setUp();
  await run.restored();
  await run.restored({ previousData: 'Discard' });
  run.pbm.result = 'failed';
  await run.restored({ previousData: 'Discard' });
  expect(await run.restored({ undo: 'restore-1' })).toMatchObject(failed('no data from before'));
  expect(await run.restored({ undo: 'restore-0' })).toMatchObject(SUCCEEDED);
  await run.ready();
  expect(run.pbm.live.data).toBe('current');
});

test('kept data expires with its Restore or in time, but not while the database has no primary', async () => {
  const run = await new RestoreRun(2).setUp();
  await run.restored();
  await run.restored({ keepFor: '5m' });
  expect(run.setAside).toBe(6);
  await run.sim.userStore.update(
    { kind: 'Restore', namespace: 'default', name: 'restore-0' },
    { delete: true },
  );
  await run.until(() => run.setAside === 3, MINUTE);
  for (const machine of machines(run).slice(1)) machine.crash();
  await run.idle(10 * MINUTE);
  expect(run.setAside).toBe(3);
  for (const machine of machines(run)) machine.boot();
  await run.until(() => run.setAside === 0);
});

test('a restore that cannot start expires', async () => {
  const run = await new RestoreRun(3).setUp();
  for (const machine of machines(run)) machine.crash();
  await run.idle(MINUTE);
  expect(await run.restored({ startWithin: '2m' })).toMatchObject(failed('no member of orders is reachable'));
  for (const machine of machines(run)) machine.boot();
  await run.ready();
  expect(run.steps).not.toContain('beginRestore');
});

test('a restore waits while a majority serves without its agents', async () => {
  const run = await new RestoreRun(3).setUp();
  for (const machine of machines(run).slice(1)) machine.crashAgent();
  await run.idle(MINUTE);
  expect(await run.restored({ startWithin: '2m' })).toMatchObject(failed('would keep serving the old data'));
});

test("a selective restore changes nothing if the source's storage cannot take its safety backup", async () => {
  const run = new RestoreRun(4);
  run.pbm.writable = false;
  await run.setUp({ spec: { members: 1 } });
  expect(await run.restored({ namespaces: ['shop.orders'] })).toMatchObject(
    failed('could not take a safety backup'),
  );
  await run.ready();
  expect(run.pbm.live).toMatchObject({ data: 'current', writesBlocked: false });
});

test.each(['succeeded', 'failed'] as const)(
  'an absent majority returns to a restore that %s',
  async (result) => {
    const run = await new RestoreRun(5).setUp();
    run.pbm.result = result;
    for (const machine of machines(run).slice(1)) machine.crash();
    const message = (await run.restored())?.message ?? '';
    expect(message.includes('did not take part')).toBe(result === 'succeeded');
    for (const machine of machines(run)) machine.boot();
    await run.ready();
    expect(run.status?.readyMembers).toBe(3);
    expect(run.pbm.live.data).toBe(result === 'failed' ? 'current' : 'restored');
  },
);

test('an undo works after a majority of the members has been replaced', async () => {
  const run = await new RestoreRun(6).setUp();
  await run.restored();
  for (const members of [1, 3]) {
    await run.change({ members });
    await run.ready();
  }
  expect(await run.restored({ undo: 'restore-0' })).toMatchObject(SUCCEEDED);
  await run.ready();
  expect([run.status?.readyMembers, run.pbm.live.data]).toEqual([3, 'current']);
});

test('an undo creates the shards that were added since', async () => {
  const run = await new RestoreRun(7).setUp({ sharded: true });
  await run.restored();
  await run.change({ shardCount: 2 });
  await run.ready();
  expect(await run.restored({ undo: 'restore-0' })).toMatchObject(SUCCEEDED);
  await run.ready();
  expect(run.steps.slice(run.steps.indexOf('reopenSet'))).toContain('addShard');
});

test('an undo to data that no member can open returns to the restored data', async () => {
  const run = await new RestoreRun(8).setUp();
  await run.restored();
  for (const { disk } of machines(run))
    for (const { setAside } of disk.volumes.values()) setAside!.get(0)!.fcv = '4.4';
  expect(await run.restored({ undo: 'restore-0' })).toMatchObject({ state: 'Failed', rolledBack: true });
  await run.ready();
  expect([run.pbm.live.data, run.setAside]).toEqual(['restored', 3]);
});

test('the option that a rollout is stuck on does not reach the other members', async () => {
  const run = await new RestoreRun(9).setUp();
  await run.change({ additionalMongodConfig: { setParameter: { [BAD_OPTION]: 1 } } });
  await run.idle(2 * MINUTE);
  expect(await run.restored()).toMatchObject(SUCCEEDED);
  await run.change({ additionalMongodConfig: {} });
  await run.ready();
});

test('a state from before a restore follows the members, and deletes nothing', async () => {
  const run = await new RestoreRun(10).setUp();
  const before = (await storedState(run)).value as State;
  await run.restored();
  await replaceState(run, () => markRestored(before, run.sim.timeline.now));
  await run.change({ members: 5 });
  await run.ready();
  expect([run.status?.readyMembers, run.pbm.live.data, run.setAside]).toEqual([5, 'restored', 3]);
});

test('with a state from before a restore, a member that missed that restore joins again', async () => {
  const run = await new RestoreRun(11).setUp();
  const before = (await storedState(run)).value as State;
  const [absent] = machines(run).slice(-1);
  absent?.crash();
  await run.idle(2 * MINUTE);
  expect(await run.restored()).toMatchObject(SUCCEEDED);
  await replaceState(run, () => markRestored(before, run.sim.timeline.now));
  await run.idle(2 * MINUTE);
  absent?.boot();
  await run.until(() => run.setAside === 3);
  await run.ready();
  expect([run.status?.readyMembers, run.pbm.live.data]).toEqual([3, 'restored']);
});

/** Replaces the state by a recovered one, in a store without Restores. */
async function recover(run: RestoreRun, state: unknown): Promise<void> {
  await replaceState(run, () => markRestored(state as State, run.sim.timeline.now));
  for (const { kind, metadata } of objectsOf(run.sim, 'Restore'))
    await run.sim.userStore.update({ ...metadata, kind }, { delete: true });
}

const restoreNames = ({ sim }: RestoreRun) => objectsOf(sim, 'Restore').map(({ metadata }) => metadata.name);

test.each(['after', 'before'])(
  'with a state from %s two restores, both keep their data for as long as they promised, and the first is undone',
  async (when) => {
    const run = await new RestoreRun(12).setUp();
    const before = (await storedState(run)).value;
    const hasPromises = [await run.restored({ keepFor: '3d' }), await run.restored({ keepFor: '30h' })];
    await run.ready();
    await recover(run, when === 'before' ? before : (await storedState(run)).value);
    await run.idle(5 * MINUTE);
    expect([run.setAside, restoreNames(run)]).toEqual([6, ['restore-0', 'restore-1']]);
    for (const [i, status] of run.restores.entries()) {
      const extension = Date.parse(status?.undoUntil ?? '') - Date.parse(hasPromises[i]?.undoUntil ?? '');
      expect(Math.floor(extension / (10 * MINUTE))).toBe(0);
    }
    expect(await run.restored({ undo: 'restore-0' })).toMatchObject(SUCCEEDED);
    await run.ready();
    expect(run.pbm.live.data).toBe('current');
  },
);

test('data that members keep without a note gets a Restore, whose deletion frees it', async () => {
  const run = await new RestoreRun(13).setUp();
  const before = (await storedState(run)).value;
  await run.restored();
  for (const machine of machines(run)) {
    machine.crashAgent();
    for (const { inUse } of machine.disk.volumes.values()) delete (inUse as { kept?: unknown }).kept;
    machine.startAgent();
  }
  await recover(run, before);
  await run.idle(5 * MINUTE);
  expect([run.setAside, restoreNames(run)]).toEqual([3, ['orders-kept-0']]);
  expect(run.status?.remedies?.map(({ command }) => command).join()).toContain(
    'belay restore undo orders-kept-0',
  );
  await run.sim.userStore.update(
    { kind: 'Restore', namespace: 'default', name: 'orders-kept-0' },
    { delete: true },
  );
  await run.until(() => run.setAside === 0);
});

test('a Restore stops promising an undo when its kept data has expired', async () => {
  const run = await new RestoreRun(15).setUp();
  expect(await run.restored({ keepFor: '10m' })).toHaveProperty('undoUntil');
  await run.until(() => run.setAside === 0);
  expect(run.restores[0]).toMatchObject({
    ...SUCCEEDED,
    message: expect.stringContaining('no longer be undone'),
  });
  expect(run.restores[0]).not.toHaveProperty('undoUntil');
});

test('a restore of a cluster that has lost a shard promises no undo', async () => {
  const run = await new RestoreRun(14).setUp({ sharded: true });
  for (const machine of machines(run))
    for (const { id, volumeId, owner } of machine.disk.services.values())
      if (owner.member.includes('-s0-')) {
        machine.disk.volumes.delete(volumeId);
        machine.runs.get(id)?.process.kill();
      }
  await run.idle(2 * MINUTE);
  const status = await run.restored();
  expect(status).toMatchObject(SUCCEEDED);
  expect(status?.message).toContain('healthy shards lose their later writes too; it cannot be undone');
  expect(status).not.toHaveProperty('undoUntil');
});
