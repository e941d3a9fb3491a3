import { expect, test } from 'vitest';
import { silentLog } from '../../test/support/engine/bench.ts';
import { ManualClock, settle } from '../../test/support/engine/clock.ts';
import { openMemoryStore } from '../../test/support/store/memory.ts';
import { BelayError } from '../base/error.ts';
import { SECOND } from '../base/units.ts';
import { Informer, needsReconcile, type ObjectChanged } from './informer.ts';
import type { ListQuery, Store } from './store.ts';

async function scene(over: (store: Store) => Store = (store) => store) {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const create = (name: string) => store.create({ kind: 'Toy', namespace: 'default', name, spec: { n: 1 } });
  await create('early');
  const informer = new Informer({ store: over(store), clock, log: silentLog, kinds: ['Toy'] });
  const changes: ObjectChanged[] = [];
  informer.onChange((change) => changes.push(change));
  await informer.open();
  await settle();
  return { clock, store, informer, changes, create };
}
const key = (name: string) => ({ kind: 'Toy', namespace: 'default', name });

test('existing and new objects are found by key and by uid', async () => {
  const { store, informer, create } = await scene();
  const late = await create('late');
  await settle();
  expect(informer.get(key('early'))?.metadata.name).toBe('early');
  expect(informer.byUid(late.metadata.uid)?.metadata.name).toBe('late');
  expect(informer.byUid(late.metadata.uid, 'Toy')?.metadata.name).toBe('late');
  expect(informer.byUid(late.metadata.uid, 'Host')).toBeNull();
  await store.update(key('early'), { spec: { n: 2 } });
  await settle();
  expect(informer.get(key('early'))?.spec).toEqual({ n: 2 });
  await store.update(key('late'), { delete: true });
  await settle();
  expect(informer.get(key('late'))).toBeNull();
  await informer.close();
});

test('a broken watch lists again and misses no change or deletion', async () => {
  let broken = false;
  const { clock, store, informer, changes } = await scene((real) => ({
    ...real,
    list: (query: ListQuery) => real.list(query),
    watch: async function* (query) {
      for await (const event of real.watch(query)) {
        if (broken) throw new BelayError('Gone', 'too far behind', { retry: 'never' });
        yield event;
      }
    },
  }));
  broken = true;
  await store.create({ kind: 'Toy', namespace: 'default', name: 'unseen', spec: { n: 1 } });
  await store.update(key('early'), { delete: true });
  await settle();
  broken = false;
  changes.length = 0;
  await clock.advance(2 * SECOND);
  expect(informer.get(key('unseen'))).not.toBeNull();
  expect(informer.get(key('early'))).toBeNull();
  expect(changes.map((c) => [c.before?.metadata.name, c.after?.metadata.name])).toEqual(
    expect.arrayContaining([
      [undefined, 'unseen'],
      ['early', undefined],
    ]),
  );
  await informer.close();
});

test('a write during the initial lists is not missed', async () => {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const informer = new Informer({
    store: {
      watch: (query) => store.watch(query),
      list: async (query: ListQuery) => {
        if (query.kind === 'Second')
          await store.create({ kind: 'First', namespace: 'default', name: 'between', spec: {} });
        return store.list(query);
      },
    },
    clock,
    log: silentLog,
    kinds: ['First', 'Second'],
  });
  await informer.open();
  await settle();
  expect(informer.all('First').map((object) => object.metadata.name)).toEqual(['between']);
  await informer.close();
});

test('an older version than the cached one is ignored', async () => {
  const { store, informer } = await scene();
  const old = await store.get(key('early'));
  await store.update(key('early'), { spec: { n: 2 } });
  await settle();
  if (old !== null) informer.upsert(old);
  expect(informer.get(key('early'))?.spec).toEqual({ n: 2 });
  await informer.close();
});

test('a spec, annotation, label or deletion needs a reconcile, and a status write does not', async () => {
  const { store, changes, informer } = await scene();
  const early = await store.get(key('early'));
  const status = [{ key: key('early'), uid: early?.metadata.uid ?? '', value: { phase: 'Ready' } }];
  await store.commit({ status });
  await store.update(key('early'), { annotations: { note: 'x' } });
  await store.update(key('early'), { labels: { team: 'shop' } });
  await store.update(key('early'), { spec: { n: 2 }, finalizers: ['f'] });
  await store.update(key('early'), { delete: true });
  await settle();
  expect(changes.slice(1).map(needsReconcile)).toEqual([false, true, true, true, true]);
  await informer.close();
});

test('all pages of a list are cached', async () => {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const name = (n: number): string => `toy-${String(n).padStart(3, '0')}`;
  for (let n = 0; n < 501; n++)
    await store.create({ kind: 'Toy', namespace: 'default', name: name(n), spec: {} });
  const informer = new Informer({ store, clock, log: silentLog, kinds: ['Toy'] });
  await informer.open();
  expect(informer.all('Toy')).toHaveLength(501);
  expect(informer.get(key(name(500)))).not.toBeNull();
  await informer.close();
});

test('a recreated object stays cached if the deletion of its predecessor arrives late', async () => {
  const { store, informer, create } = await scene();
  const old = await store.get(key('early'));
  await store.update(key('early'), { delete: true });
  const next = await create('early');
  informer.upsert(next);
  if (old !== null) informer.evict(old);
  expect(informer.get(key('early'))?.metadata.uid).toBe(next.metadata.uid);
  await informer.close();
});
