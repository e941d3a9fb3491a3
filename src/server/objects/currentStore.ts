import type { Informer, ObjectChanged } from '../../engine/informer.ts';
import type { ListQuery, ObjectChange, ObjectKey, Store, StoredObject } from '../../engine/store.ts';
import type { ArchiveEnds } from '../../mongodb/effects/protection/backup/archiveEnds.ts';
import type { OutdatedStatuses } from '../core/outdated.ts';
import type { ApiDeps } from '../deps.ts';

/**
 * The objects as the APIs and the metrics read them, so that none of these can show an outdated status as current. The store's
 * objects also have the current ends of their ranges.
 */
export function currentObjects(
  store: Store,
  informer: Informer,
  archiveEnds: ArchiveEnds,
  outdated: OutdatedStatuses,
): Pick<ApiDeps, 'store' | 'informer' | 'archiveEnds' | 'outdated'> {
  const { mark } = outdated;
  const current = <T extends StoredObject | null>(object: T): T => archiveEnds.current(mark(object));
  const reads = {
    get: async (key: ObjectKey) => current(await store.get(key)),
    update: async (key: ObjectKey, change: ObjectChange, expect?: string) =>
      current(await store.update(key, change, expect)),
    list: async (query: ListQuery) => {
      const page = await store.list(query);
      return { ...page, items: page.items.map(current) };
    },
  };
  return {
    archiveEnds,
    outdated,
    store: new Proxy(store, {
      get: (_, name) => {
        const value: unknown = Reflect.get(Object.hasOwn(reads, name) ? reads : store, name);
        return typeof value === 'function' ? value.bind(store) : value;
      },
    }),
    informer: {
      get: <Kind extends string>(key: ObjectKey<Kind>) => mark(informer.get(key)),
      all: <Kind extends string>(kind: Kind) => informer.all(kind).map(mark),
      onChange(listener) {
        const notify = ({ before, after }: ObjectChanged): void => listener({ before, after: mark(after) });
        const stops = [
          informer.onChange(notify),
          outdated.onChange((object) => notify({ before: object, after: object })),
        ];
        return () => stops.forEach((stop) => void stop());
      },
    },
  };
}
