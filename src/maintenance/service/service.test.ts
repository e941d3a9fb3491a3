import { expect, test } from 'vitest';
import { FakeFleet, fakeReplicaSet, quiet } from '../../../test/support/maintenance/fakeFleet.ts';
import {
  fullDisk,
  HOSTS,
  member,
  SETTLED,
  stage,
  states,
  task,
} from '../../../test/support/maintenance/stage.ts';
import { makeRng } from '../../base/rng.ts';
import { MINUTE } from '../../base/units.ts';
import type { TaskReply } from '../availability/index.ts';
import { MaintenanceService } from './service.ts';

test('C1.6 tasks, locks and their order survive a restart of the maintenance service', async () => {
  const { another, store } = stage();
  const first = await another();
  await first.create(task('t', ['h0', 'h1']), undefined);
  await first.create(task('u', ['h2'], { owner: 'bob' }), undefined);
  const before = [await first.get('t'), await first.get('u'), await first.list('')];
  await first.close();
  const second = await another();
  // A refusal's short form only decides what is stored.
  const stored = (replies: unknown) =>
    JSON.stringify(replies, (key, value) => (key === 'brief' ? undefined : value));
  const after = [await second.get('t'), await second.get('u'), await second.list('')];
  expect(JSON.parse(stored(after))).toEqual(JSON.parse(stored(before)));
  expect(states(await second.get('t'))).toEqual(['h0 PERFORMED', 'h1 PENDING']);
  const { items } = await store.list({ kind: 'MaintenanceTask' });
  expect(items.map((o) => [o.metadata.name, (o.status as { phase: string }).phase])).toEqual([
    ['t', 'Reconciling'],
    ['u', 'Pending'],
  ]);
});

test('C1.6 S13 two maintenance services on one store never both grant', async () => {
  const { another, clock } = stage();
  const [one, two] = [await another(), await another()];
  const replies = await Promise.all([
    one.create(task('t', ['h0']), undefined),
    two.create(task('u', ['h1']), undefined),
    one.create(task('v', ['h2']), undefined),
  ]);
  expect(replies.flatMap(states).filter((s) => s.endsWith('PERFORMED'))).toHaveLength(1);
  const requests = await Promise.all([
    one.acquire(member('a-0')),
    two.acquire(member('a-1')),
    two.acquire(member('a-2')),
  ]);
  expect(requests.filter((w) => w.kind === 'granted')).toEqual([]);
  await Promise.all(['t', 'u', 'v'].map((uid, i) => (i === 1 ? two : one).drop(uid)));
  await clock.advance(SETTLED);
  const again = await Promise.all([
    one.acquire(member('a-0')),
    two.acquire(member('a-1')),
    two.acquire(member('a-2')),
  ]);
  expect(again.filter((w) => w.kind === 'granted')).toHaveLength(1);
});

test('C1.6 the same uid sent to two maintenance services at once creates one task', async () => {
  const { another } = stage();
  const [one, two] = [await another(), await another()];
  const replies = await Promise.all([
    one.create(task('t', ['h0']), undefined),
    two.create(task('t', ['h1']), undefined),
  ]);
  expect(replies.map((r) => r.status).sort()).toEqual(['BAD_REQUEST', 'SUCCESS']);
  expect(await one.list('')).toEqual(['t']);
});

test('C1.5 a rejected task is not stored, and its uid stays free', async () => {
  const { another, store } = stage();
  const maintenance = await another();
  const bad = await maintenance.create(task('t', ['nowhere']), undefined);
  expect([bad.status, bad.issues]).toEqual(['BAD_REQUEST', ['host nowhere does not exist']]);
  expect((await store.list({ kind: 'MaintenanceTask' })).items).toEqual([]);
  expect((await maintenance.create(task('t', ['h0']), undefined)).status).toBe('SUCCESS');
});

test('C1.3 an expired lock is released automatically, and the pending actions remain', async () => {
  const { another, clock } = stage();
  const maintenance = await another();
  await maintenance.create(task('t', ['h0', 'h1']), undefined);
  await clock.advance(11 * MINUTE);
  expect(states(await maintenance.get('t'))).toEqual(['h1 PENDING']);
  expect(states(await maintenance.refresh('t'))).toEqual(['h1 PERFORMED']);
  await maintenance.complete((await maintenance.get('t')).groups.flat().map((a) => a.id ?? ''));
  expect(await maintenance.list('')).toEqual([]);
});

test('C5.3 health changes affect the next decision', async () => {
  const { another, source } = stage();
  const maintenance = await another();
  source.setNode('a', 'default/a-2', 'down');
  expect(states(await maintenance.create(task('t', ['h0']), undefined))).toEqual(['h0 PENDING']);
  source.setNode('a', 'default/a-2', 'up');
  expect(states(await maintenance.refresh('t'))).toEqual(['h0 PERFORMED']);
});

test('MNT-28 adding or removing a database keeps the other locks', async () => {
  const { another, source } = stage();
  const maintenance = await another();
  await maintenance.create(task('t', ['h0']), undefined);
  source.set('c', fakeReplicaSet('c', HOSTS));
  expect(states(await maintenance.create(task('u', ['h1']), undefined))).toEqual(['h1 PENDING']);
  source.set('a', { nodes: [] });
  source.set('b', { nodes: [] });
  source.set('c', { nodes: [], hosts: HOSTS });
  expect(states(await maintenance.refresh('u'))).toEqual(['h1 PERFORMED']);
});

test('C1 an applied document is evaluated, and deleting it releases its locks', async () => {
  const { another, store, clock } = stage();
  const maintenance = await another();
  const spec = {
    mode: 'strong',
    priority: 0,
    reason: '',
    maxInFlight: 0,
    owner: 'carol',
    groups: [{ actions: [{ type: 'lock', scope: { host: 'h0' }, duration: '10m' }] }],
  };
  const key = { kind: 'MaintenanceTask', namespace: 'default', name: 'by-hand' };
  await store.create({ ...key, spec });
  await clock.advance(1);
  expect(states(await maintenance.get('by-hand'))).toEqual(['h0 PERFORMED']);
  expect(states(await maintenance.create(task('u', ['h1']), undefined))).toEqual(['h1 PENDING']);
  await store.update(key, { delete: true });
  await clock.advance(1);
  expect(states(await maintenance.refresh('u'))).toEqual(['h1 PERFORMED']);
  await store.create({
    ...key,
    name: 'hopeless',
    spec: { ...spec, groups: [{ actions: [{ type: 'lock', scope: { host: 'x' }, duration: '1m' }] }] },
  });
  await clock.advance(1);
  expect((await store.get({ ...key, name: 'hopeless' }))?.status).toMatchObject({
    phase: 'Failed',
    message: 'host x does not exist',
  });
});

test('C1.5 S10 a task whose creation was interrupted can be refreshed or dropped', async () => {
  const { another, store } = stage();
  const maintenance = await another();
  const document = async (name: string): Promise<void> => {
    const groups = [{ actions: [{ type: 'lock', scope: { host: 'h0' }, duration: '5m' }] }];
    const spec = { mode: 'strong', priority: 0, owner: 'eve', reason: '', maxInFlight: 0, groups };
    await store.create({ kind: 'MaintenanceTask', namespace: 'default', name, spec });
  };
  await document('lost');
  expect((await maintenance.create(task('lost', ['h1']), undefined)).issues[0]).toContain('already exists');
  expect((await maintenance.create(task('lost', ['h9']), undefined)).issues[0]).toContain('already exists');
  expect(states(await maintenance.refresh('lost'))).toEqual(['h0 PERFORMED']);
  await document('unwanted');
  expect((await maintenance.drop('unwanted')).status).toBe('SUCCESS');
  expect(await store.get({ kind: 'MaintenanceTask', namespace: 'default', name: 'unwanted' })).toBeNull();
  expect((await maintenance.drop('unwanted')).status).toBe('BAD_REQUEST');
});

test('C1.3 S14 an ended task’s object is deleted even if the first attempt fails', async () => {
  const { another, store, clock } = stage();
  let failing = true;
  const torn = new Proxy(store, {
    get: (target, name) => {
      const value = Reflect.get(target, name, target) as unknown;
      if (name === 'update' && failing) return () => Promise.reject(new Error('no answer'));
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  const maintenance = await another(torn);
  await maintenance.create(task('t', ['h0']), undefined);
  expect((await maintenance.complete(['eve-p-1'])).status).toBe('SUCCESS');
  const key = { kind: 'MaintenanceTask', namespace: 'default', name: 't' };
  expect((await store.get(key))?.status).toMatchObject({ actions: [] });
  failing = false;
  await clock.advance(10_000);
  expect(await store.get(key)).toBeNull();
  // An object left by another control plane is found at the next start.
  await maintenance.create(task('u', ['h1']), undefined);
  failing = true;
  await maintenance.drop('u');
  await maintenance.close();
  await another();
  await expect.poll(() => store.get({ ...key, name: 'u' })).toBeNull();
});

test('MNT-01 S16 a forced grant is recorded with its owner and reason', async () => {
  const { another, store } = stage();
  const maintenance = await another();
  await maintenance.create(
    task('t', ['h0', 'h1'], { mode: 'force', description: 'fire in the rack' }),
    undefined,
  );
  const events = await store.events({ limit: 10 });
  expect(events.map((e) => [e.type, e.reason, e.message])).toEqual([
    ['Warning', 'MaintenanceForced', 'eve acquired host h0, host h1 in mode force (fire in the rack)'],
  ]);
});

test('S10 S13 a decision that cannot be stored is rolled back', async () => {
  const { another, store } = stage();
  const disk = fullDisk(store);
  disk.full = true;
  const maintenance = await another(disk.store);
  await expect(maintenance.create(task('t', ['h0']), undefined)).rejects.toThrow('disk full');
  disk.full = false;
  expect(states(await maintenance.create(task('u', ['h1']), undefined))).not.toEqual([]);
  const granted = (await maintenance.hosts()).flatMap((h) => h.holders.map((x) => `${h.host} ${x.task}`));
  expect(new Set(granted.map((g) => g.split(' ')[1])).size).toBe(1);
});

test('C6.4 hosts show their state, holders, deadlines, pending tasks and warnings', async () => {
  const { another, source, clock } = stage();
  source.set('c', fakeReplicaSet('c', ['h1', 'h1', 'h2']));
  const maintenance = await another();
  await maintenance.create(task('t', ['h0']), undefined);
  await maintenance.create(task('u', ['h0'], { owner: 'bob', priority: 3 }), undefined);
  source.setNode('a', 'default/a-0', 'down');
  const [h0, h1] = await maintenance.hosts();
  expect(h0).toMatchObject({
    host: 'h0',
    state: 'Maintenance',
    holders: [{ task: 't', owner: 'eve', until: 10 * MINUTE }],
    waiting: [{ task: 'u', owner: 'bob', priority: 3, stale: false }],
    warnings: [],
  });
  expect(h0?.nodes.map((n) => [n.node.name, n.state])).toEqual([
    ['a-0', 'Maintenance'],
    ['b-0', 'Up'],
  ]);
  expect(h1?.warnings).toEqual([
    'c-0 and c-1 of default/c share a host and would be unavailable at the same time',
  ]);
  const holder = { task: 't', owner: 'eve', until: 10 * MINUTE };
  expect(maintenance.holderOf('default/a-0')).toEqual(holder);
  expect(['h0', 'h1'].map((name) => maintenance.hostHolderOf(name))).toEqual([holder, null]);
  await maintenance.setDisabled(true);
  await clock.advance(25 * 60 * MINUTE);
  const [later] = await maintenance.hosts();
  expect(later?.warnings).toEqual([
    'task u (owner bob) is stale (last refreshed 1 d ago) and does not block other tasks until it is refreshed',
  ]);
  expect(later?.waiting).toMatchObject([{ task: 'u', stale: true }]);
});

test('C3.1 C3.2 C6.4 an abandoned task becomes stale on all control planes, with an event', async () => {
  const { another, clock, store } = stage();
  const [one, two] = [await another(), await another()];
  await one.create(task('other', ['h0'], { owner: 'bob' }), undefined);
  await one.create(task('dead', ['h1']), undefined);
  await one.drop('other');
  await clock.advance(MINUTE);
  const request = member('a-2', { priority: 100 });
  expect(await two.acquire(request)).toMatchObject({
    kind: 'refused',
    refusal: { reason: 'WouldLoseMajority' },
  });
  for (let i = 0; i < 15; i++) {
    await clock.advance(MINUTE);
    await two.acquire(request);
  }
  expect(await two.acquire(request)).toMatchObject({ kind: 'granted' });
  expect((await two.get('dead')).entry).toMatchObject({ stale: true });
  const events = await store.events({ limit: 100 });
  expect(events.map((e) => e.reason)).toContain('MaintenanceForgotten');
  await two.release(request.id);
  await clock.advance(MINUTE);
  expect(states(await one.refresh('dead'))).toEqual(['h1 PERFORMED']);
});

test('C1.5 the switch disables new locks on all control planes; completing and dropping still work', async () => {
  const { another } = stage();
  const [one, two] = [await another(), await another()];
  await one.create(task('t', ['h0']), undefined);
  await one.setDisabled(true);
  expect((await two.create(task('u', ['h1']), undefined)).status).toBe('UNAVAILABLE');
  expect((await two.refresh('t')).status).toBe('UNAVAILABLE');
  expect(await two.acquire(member('a-1'))).toMatchObject({
    kind: 'refused',
    refusal: { reason: 'Disabled' },
  });
  expect((await two.drop('t')).status).toBe('SUCCESS');
  await two.setDisabled(false);
  expect((await one.create(task('u', ['h1']), undefined)).status).toBe('SUCCESS');
});

test('C1.5 S10 a recreated document is not evaluated with its predecessor’s spec', async () => {
  const { another, store } = stage();
  const maintenance = await another();
  await maintenance.setDisabled(true);
  const key = { kind: 'MaintenanceTask', namespace: 'default', name: 'doc' };
  const of = (host: string) => {
    const groups = [{ actions: [{ type: 'lock', scope: { host }, duration: '5m' }] }];
    return { mode: 'strong', priority: 0, owner: 'eve', reason: '', maxInFlight: 0, groups };
  };
  const old = await store.create({ ...key, kind: 'MaintenanceTask', spec: of('h0') });
  await store.update(key, { delete: true });
  await store.create({ ...key, spec: of('h1') });
  await maintenance.setDisabled(false);
  expect(await maintenance.adopt(old)).toBeNull();
  expect(states(await maintenance.get('doc'))).toEqual(['h1 PERFORMED']);
});

test('C1.6 a switch that cannot be stored has no effect and can be retried', async () => {
  const { another, store } = stage();
  const disk = fullDisk(store);
  const maintenance = await another(disk.store);
  disk.full = true;
  await expect(maintenance.setDisabled(true)).rejects.toThrow('disk full');
  disk.full = false;
  expect(await maintenance.switchState()).toEqual({ disabled: false, switched: undefined });
  expect(states(await maintenance.create(task('t', ['h0']), undefined))).toEqual(['h0 PERFORMED']);
  await maintenance.setDisabled(true, 'eve');
  expect((await (await another()).switchState()).disabled).toBe(true);
});

test('C1.3 S13 an expired lock has no holder even while the store fails', async () => {
  const { another, store, clock } = stage();
  const disk = fullDisk(store);
  const maintenance = await another(disk.store);
  await maintenance.create(task('t', ['h0']), undefined);
  const holders = () =>
    [maintenance.holderOf('default/a-0'), maintenance.hostHolderOf('h0')].map((h) => h?.task ?? null);
  disk.full = true;
  await clock.advance(10 * MINUTE - 1);
  expect([holders(), maintenance.heldHosts().size]).toEqual([['t', 't'], 1]);
  await clock.advance(1);
  expect([holders(), maintenance.heldHosts().size]).toEqual([[null, null], 0]);
});

test('C1.5 a document applied while maintenance is off is evaluated when it is switched on', async () => {
  const { another, store, clock } = stage();
  const [one, two] = [await another(), await another()];
  await one.setDisabled(true);
  const groups = [{ actions: [{ type: 'lock', scope: { host: 'h0' }, duration: '5m' }] }];
  const spec = { mode: 'strong', priority: 0, owner: 'eve', reason: '', maxInFlight: 0, groups };
  const key = { kind: 'MaintenanceTask', namespace: 'default', name: 'early' };
  await store.create({ ...key, spec });
  await clock.advance(MINUTE);
  expect((await store.get(key))?.status).toBeNull();
  expect(await two.get('early')).toMatchObject({ status: 'UNAVAILABLE', entry: null });
  await one.setDisabled(false);
  await clock.advance(MINUTE);
  expect((await store.get(key))?.status).toMatchObject({ phase: 'Ready' });
});

test('C1.6 S13 random concurrent requests to three maintenance services never exceed the mode', async () => {
  const { another, store, clock } = stage();
  const services = [await another(), await another(), await another()];
  const rng = makeRng(7);
  const held = async (): Promise<ReadonlyMap<string, readonly string[]>> => {
    const fresh = new MaintenanceService({
      store,
      clock,
      log: quiet,
      source: new FakeFleet({ a: fakeReplicaSet('a', HOSTS), b: fakeReplicaSet('b', HOSTS) }),
    });
    await fresh.open();
    const nodes = await fresh.nodes();
    await fresh.close();
    return new Map(
      nodes.filter((n) => n.holders.length > 0).map((n) => [n.node.key, n.holders.map((h) => h.permission)]),
    );
  };
  let granted = 0;
  for (let round = 0; round < 40; round++) {
    const shown = await Promise.all(
      Array.from({ length: 5 }, async (_, i): Promise<readonly string[]> => {
        const maintenance = rng.pick(services);
        const what = rng.below(6);
        if (what < 2)
          return performed(
            await maintenance.create(task(`t${round}-${i}`, [rng.pick(HOSTS), rng.pick(HOSTS)]), undefined),
          );
        if (what === 2)
          return asked(await maintenance.acquire(member(`${rng.pick(['a', 'b'])}-${rng.below(3)}`)));
        const uids = await maintenance.list('');
        if (uids.length === 0) return [];
        const uid = rng.pick(uids);
        if (what === 3) return performed(await maintenance.refresh(uid));
        await (what === 4
          ? maintenance.drop(uid)
          : maintenance.release(`cluster/${rng.pick(['a', 'b'])}-${rng.below(3)}`));
        return [];
      }),
    );
    granted += shown.flat().length;
    const locked = [...(await held()).keys()];
    for (const set of ['default/a-', 'default/b-'])
      expect(locked.filter((key) => key.startsWith(set)).length).toBeLessThan(2);
    await clock.advance(rng.below(3) * MINUTE);
  }
  expect(granted).toBeGreaterThan(10);
});

const performed = (reply: TaskReply): readonly string[] =>
  states(reply).filter((s) => s.endsWith('PERFORMED'));
const asked = (admission: { readonly kind: string }): readonly string[] =>
  admission.kind === 'granted' ? ['granted'] : [];

test('C1.5 S10 a missing uid is generated, a dry run stores nothing, and a duplicate uid is refused', async () => {
  const { another, store } = stage();
  const maintenance = await another();
  const dry = await maintenance.create(task('t', ['h0'], { dryRun: true }), undefined);
  expect([dry.status, states(dry)]).toEqual(['SUCCESS', ['h0 PERFORMED']]);
  expect([await maintenance.list(''), (await store.list({ kind: 'MaintenanceTask' })).items]).toEqual([
    [],
    [],
  ]);
  await maintenance.create(task('', ['h0']), undefined);
  const [uid = ''] = await maintenance.list('');
  expect(uid).toMatch(/^m-[0-9a-f]{8}$/);
  expect(states(await maintenance.get(uid))).toEqual(['h0 PERFORMED']);
  expect(await maintenance.create(task(uid, ['h1']), undefined)).toMatchObject({
    status: 'BAD_REQUEST',
    issues: [`Maintenance task already exists: ${uid}`],
    groups: [],
    entry: null,
  });
  // A uid that is not a valid object name gets a generated name.
  await maintenance.create(task('Fix the Rack!', ['h1']), undefined);
  const names = (await store.list({ kind: 'MaintenanceTask' })).items.map((o) => o.metadata.name);
  expect(names.filter((name) => name !== uid)).toEqual([expect.stringMatching(/^task-[0-9a-f-]{36}$/)]);
  expect(states(await maintenance.get('Fix the Rack!'))).toEqual(['h1 PENDING']);
});

test('C1.6 the creation order of tasks survives a reload', async () => {
  const { another, store, clock } = stage();
  const paged = new Proxy(store, {
    get: (target, name) => {
      if (name === 'list') return (query: object) => target.list({ ...query, limit: 1 } as never);
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  const first = await another();
  // Two tasks with the same creation time, and a later one whose name sorts first.
  await first.create(task('z', ['h0']), undefined);
  await first.create(task('y', ['h1']), undefined);
  await clock.advance(1);
  await first.create(task('a', ['h2']), undefined);
  const shown = await first.list('');
  expect(shown).toEqual(['z', 'y', 'a']);
  await first.close();
  const second = await another(paged);
  expect(await second.list('')).toEqual(shown);
  const key = { kind: 'MaintenanceTask', namespace: 'default', name: 'y' };
  expect((await second.drop('y')).status).toBe('SUCCESS');
  expect(await store.get(key)).toBeNull();
});

test('C1.5 S10 an unevaluated document is found by its uid, and a rejected one gives the reason', async () => {
  const { another, store, clock } = stage();
  const maintenance = await another();
  const groups = (host: string) => [{ actions: [{ type: 'lock', scope: { host }, duration: '5m' }] }];
  const spec = { mode: 'strong', priority: 0, owner: 'eve', reason: '', maxInFlight: 0 };
  const key = { kind: 'MaintenanceTask', namespace: 'default' };
  await store.create({ ...key, name: 'other', spec: { ...spec, uid: 'not this', groups: groups('h1') } });
  await store.create({ ...key, name: 'doc', spec: { ...spec, uid: 'mine', groups: groups('h0') } });
  expect(states(await maintenance.refresh('mine'))).toEqual([expect.stringMatching(/^h0 /)]);
  expect((await maintenance.get('doc')).status).toBe('BAD_REQUEST');
  await store.create({ ...key, name: 'hopeless', spec: { ...spec, groups: groups('x') } });
  await clock.advance(1);
  expect((await store.get({ ...key, name: 'hopeless' }))?.status).toEqual({
    observedGeneration: 1,
    phase: 'Failed',
    message: 'host x does not exist',
    conditions: [],
    warnings: [],
    actions: [],
  });
  // The rejected document survives a restart.
  await maintenance.close();
  await another();
  await clock.advance(MINUTE);
  expect((await store.get({ ...key, name: 'hopeless' }))?.status).toMatchObject({ phase: 'Failed' });
});
