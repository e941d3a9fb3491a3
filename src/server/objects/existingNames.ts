import { belay } from '../../base/commandLine.ts';
import type { ObjectKey } from '../../engine/store.ts';
import { findKind } from '../../model/index.ts';
import type { ApiDeps } from '../deps.ts';

/** Maximum number of names in a hint. */
const MAX_NAMES = 5;

/** Lists existing objects of a kind for a not-found hint. */
export async function existingNames(
  deps: Pick<ApiDeps, 'store'>,
  { kind, namespace }: Pick<ObjectKey, 'kind' | 'namespace'>,
): Promise<string> {
  const { items } = await deps.store.list({ kind, namespace, limit: MAX_NAMES + 1 });
  const names = items.map((o) => o.metadata.name);
  if (names.length <= MAX_NAMES) return names.join(', ');
  const info = findKind(kind);
  return `${names.slice(0, MAX_NAMES).join(', ')} and more; all: ${belay(info?.scope === 'cluster' ? null : namespace, 'get', info?.plural ?? kind)}`;
}
