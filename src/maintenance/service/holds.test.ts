/** Belay's own lock requests. */
import { expect, test } from 'vitest';
import { fakeReplicaSet } from '../../../test/support/maintenance/fakeFleet.ts';
import { fullDisk, member, SETTLED, stage, states, task } from '../../../test/support/maintenance/stage.ts';
import { MINUTE } from '../../base/units.ts';

test('C3.2 S2 Belay’s own locks and users’ tasks block each other', async () => {
  const { another, clock } = stage();
  const maintenance = await another();
  await maintenance.create(task('t', ['h0']), undefined);
  const refused = await maintenance.acquire(member('a-1'));
  expect(refused).toMatchObject({ kind: 'refused', refusal: { reason: 'WouldLoseMajority' } });
  expect(refused.kind === 'refused' && refused.refusal.message).toContain('task t (owner eve)');
  await maintenance.drop('t');
  await clock.advance(SETTLED);
  expect((await maintenance.acquire(member('a-1'))).kind).toBe('granted');
  const reply = await maintenance.create(task('u', ['h0']), undefined);
  expect(reply.groups[0]?.[0]?.details).toContain('locked by belay-p-');
  expect(reply.groups[0]?.[0]?.details).toContain('task MongoDB default/a: restart (owner belay)');
  await maintenance.release('cluster/a-1');
  expect(states(await maintenance.refresh('u'))).toEqual(['h0 PERFORMED']);
});

test('C6.1 S13 a task is granted as soon as the step-down has released its lock', async () => {
  const { another, source } = stage();
  const [mine, other] = [await another(), await another()];
  source.setRole('a', 'default/a-0', 'PRIMARY');
  let shown = 0;
  other.onChange(() => shown++);
  const reply = await mine.create(task('t', ['h0'], { stepDown: true }), undefined);
  expect(reply.groups[0]?.[0]?.reason).toBe('PrimaryStepsDown');
  // The control plane that manages the database sees the request and steps the primary down.
  await expect.poll(() => other.stepDownRequests().map(({ node }) => node)).toEqual(['default/a-0']);
  expect((await other.acquire(member('a-0'))).kind).toBe('granted');
  source.setRole('a', 'default/a-0', 'SECONDARY');
  expect(states(await mine.refresh('t'))).toEqual(['h0 PENDING']);
  expect((await mine.get('t')).groups[0]?.[0]?.reason).toBe('PrimaryStepsDown');
  await other.release('cluster/a-0');
  await expect.poll(async () => states(await mine.get('t'))).toEqual(['h0 PERFORMED']);
  expect(other.stepDownRequests()).toEqual([]);
});

test('C6.1 a member that is briefly unavailable after the step-down only delays the grant', async () => {
  const { another, source } = stage();
  const maintenance = await another();
  source.setRole('a', 'default/a-0', 'PRIMARY');
  await maintenance.create(task('t', ['h0'], { stepDown: true }), undefined);
  source.setNode('a', 'default/a-1', 'down');
  source.setRole('a', 'default/a-0', 'SECONDARY');
  expect(states(await maintenance.get('t'))).toEqual(['h0 PENDING']);
  source.setNode('a', 'default/a-1', 'up');
  await expect.poll(async () => states(await maintenance.get('t'))).toEqual(['h0 PERFORMED']);
});

test('C3.2 Belay’s pending request is dropped unless it is repeated', async () => {
  const { another, clock } = stage();
  const maintenance = await another();
  await maintenance.create(task('t', ['h0']), undefined);
  await maintenance.acquire(member('a-1', { priority: -10 }));
  await maintenance.drop('t');
  expect(states(await maintenance.create(task('u', ['h1']), undefined))).toEqual(['h1 PENDING']);
  await clock.advance(3 * MINUTE);
  expect(states(await maintenance.refresh('u'))).toEqual(['h1 PERFORMED']);
});

test('S13 S2 dropping an abandoned request keeps Belay’s held locks', async () => {
  const { another, clock } = stage();
  const maintenance = await another();
  expect((await maintenance.acquire(member('a-0', { duration: 20 * MINUTE }))).kind).toBe('granted');
  expect((await maintenance.acquire(member('a-1'))).kind).toBe('refused');
  await clock.advance(3 * MINUTE);
  expect(maintenance.holds('cluster/')).toEqual(['cluster/a-0']);
  expect((await maintenance.mayTake(member('a-1'))).kind).toBe('refused');
});

test('L2 repeating a pending request rarely writes to the store', async () => {
  const { another, store, clock } = stage();
  const maintenance = await another();
  await maintenance.create(task('t', ['h0']), undefined);
  await maintenance.acquire(member('a-1'));
  const writes = store.writes;
  for (let i = 0; i < 15; i++) {
    await clock.advance(1_000);
    await maintenance.acquire(member('a-1'));
  }
  expect(store.writes).toBe(writes);
});

test('S14 S13 a lock whose release failed stays listed, so the release is repeated', async () => {
  const { another, store, source } = stage();
  source.set('c', fakeReplicaSet('c', ['h1', 'h2', 'h3']));
  const disk = fullDisk(store);
  const maintenance = await another(disk.store);
  const ask = {
    id: 'c/m',
    node: 'default/c-0',
    holder: 'c',
    why: 'restarts',
    priority: 100,
    mode: 'strong',
  } as const;
  expect((await maintenance.acquire({ ...ask, duration: MINUTE })).kind).toBe('granted');
  expect(maintenance.holds('c/')).toEqual(['c/m']);
  disk.full = true;
  await expect(maintenance.release('c/m')).rejects.toThrow('disk full');
  expect(maintenance.holds('c/')).toEqual(['c/m']);
  disk.full = false;
  await maintenance.release('c/m');
  expect(maintenance.holds('c/')).toEqual([]);
});

test('C6.4 Belay’s pending request is named by its purpose', async () => {
  const { another } = stage();
  const maintenance = await another();
  await maintenance.create(task('t', ['h0']), undefined);
  await maintenance.acquire(member('a-1'));
  const h1 = (await maintenance.hosts()).find(({ host: name }) => name === 'h1');
  expect(h1?.waiting).toMatchObject([{ task: 'MongoDB default/a: restart', owner: 'belay' }]);
});

test('C3.2 C1.5 Belay’s own requests are not listed as users’ tasks', async () => {
  const { another, clock } = stage();
  const maintenance = await another();
  expect((await maintenance.acquire(member('a-0'))).kind).toBe('granted');
  expect((await maintenance.acquire(member('a-1'))).kind).toBe('refused');
  expect((await maintenance.acquire(member('b-1', { id: 'other/b-1' }))).kind).toBe('granted');
  await maintenance.create(task('t', ['h2'], { mode: 'force' }), undefined);
  expect(await maintenance.list('')).toEqual(['t']);
  expect([...maintenance.holds('cluster/')].sort()).toEqual(['cluster/a-0', 'cluster/a-1']);
  expect(maintenance.holds('other/')).toEqual(['other/b-1']);
  expect(['default/a-0', 'default/nobody'].map((key) => maintenance.holderOf(key))).toEqual([null, null]);
  const held = { task: 't', owner: 'eve', until: clock.now() + 10 * MINUTE };
  expect(maintenance.holderOf('default/a-2')).toEqual(held);
  // A dry run stores nothing.
  expect((await maintenance.mayTake(member('b-2'))).kind).toBe('refused');
  expect(maintenance.holds('cluster/b')).toEqual([]);
  await maintenance.release('cluster/a-0');
  expect(maintenance.holds('cluster/')).toEqual(['cluster/a-1']);
});

test('C3.1 C3.2 a request with another priority or mode replaces the pending one', async () => {
  const { another, clock } = stage();
  const maintenance = await another();
  await maintenance.create(task('t', ['h0']), undefined);
  const rows = async () => {
    const views = await maintenance.hosts();
    return views.flatMap((h) => h.waiting.map((w) => `${h.host} ${w.task} ${w.priority}`));
  };
  await maintenance.acquire(member('a-1', { priority: 5 }));
  expect(await rows()).toEqual(['h1 MongoDB default/a: restart 5']);
  await maintenance.acquire(member('a-1', { priority: -5 }));
  expect(await rows()).toEqual(['h1 MongoDB default/a: restart -5']);
  await maintenance.acquire(member('a-2', { id: 'cluster/a-1', priority: -5 }));
  expect(await rows()).toEqual(['h2 MongoDB default/a: restart -5']);
  // The new mode applies, not that of the earlier request.
  const weak = member('b-2', { id: 'cluster/b', mode: 'weak', priority: -5 });
  expect((await maintenance.acquire({ ...weak, mode: 'strong' })).kind).toBe('refused');
  await maintenance.drop('t');
  await clock.advance(SETTLED);
  expect((await maintenance.acquire(weak)).kind).toBe('granted');
});
