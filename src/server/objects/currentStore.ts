import type { ListQuery, ObjectChange, ObjectKey, Store } from '../../engine/store.ts';
import type { ArchiveEnds } from '../../mongodb/effects/protection/backup/archiveEnds.ts';

/** The store as the APIs read it: the objects that it returns have the current ends of their ranges. */
export function withArchiveEnds(store: Store, { current }: ArchiveEnds): Store {
  const reads = {
    get: async (key: ObjectKey) => current(await store.get(key)),
    update: async (key: ObjectKey, change: ObjectChange, expect?: string) =>
      current(await store.update(key, change, expect)),
    list: async (query: ListQuery) => {
      const page = await store.list(query);
      return { ...page, items: page.items.map(current) };
    },
  };
  return new Proxy(store, {
    get: (_, name) => {
      const value: unknown = Reflect.get(Object.hasOwn(reads, name) ? reads : store, name);
      return typeof value === 'function' ? value.bind(store) : value;
    },
  });
}
