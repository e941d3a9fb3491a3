import { formatList } from '../../base/units.ts';
import { eventOn, type StoredObject } from '../../engine/store.ts';
import { isMap } from '../../model/schema/paths.ts';
import type { ApiDeps } from '../deps.ts';

/** Leaves that differ, with their paths. */
export function differences(
  before: unknown,
  after: unknown,
  path: string,
): readonly { readonly path: string; readonly from: unknown; readonly to: unknown }[] {
  if (JSON.stringify(before) === JSON.stringify(after)) return [];
  if (!isMap(before) || !isMap(after)) return [{ path, from: before ?? null, to: after ?? null }];
  const keys = [...new Set([...Object.keys(before), ...Object.keys(after)])].sort();
  return keys.flatMap((key) => differences(before[key], after[key], `${path}.${key}`));
}

/** The event has values only for top-level fields, because server options can be secret. */
export async function recordSpecChange(
  { store, clock, log }: ApiDeps,
  before: StoredObject,
  after: StoredObject,
): Promise<void> {
  const changes = differences(before.spec, after.spec, 'spec').map(({ path, from, to }) =>
    /^spec\.\w+$/.test(path) && typeof from !== 'object' && typeof to !== 'object'
      ? `${path} from ${from} to ${to}`
      : path,
  );
  if (changes.length === 0) return;
  const message = `changed ${formatList(changes)}`;
  // The change is stored, so its request must succeed.
  await store
    .recordEvents([{ ...eventOn(after), type: 'Normal', reason: 'SpecChanged', message, at: clock.now() }])
    .catch((error) => log.warn('event not recorded', { name: after.metadata.name, error: String(error) }));
}
