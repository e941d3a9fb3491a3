/** Reads the Secret of a migration's source, which the control plane gets with the automation config. */
import { WATCH_KEYS } from '../../model/kinds/watch.ts';
import type { Database } from '../plan/database.ts';
import { idOf, type StringMap } from '../plan/objects.ts';
import type { AutomationConfig } from '../plan/shapes.ts';
import type { Scope } from './scope.ts';

/** Halts while the Secret is missing, unless it was published before: its loss must not hold up other changes. */
export async function readMigrationSource(
  scope: Scope,
  { model }: Database,
  config: AutomationConfig,
): Promise<Partial<StringMap> | undefined> {
  const name = model.migration?.secretRef.name;
  if (name === undefined) return undefined;
  // The progress of a cutover starts a reconcile.
  scope.related('Operation', idOf(scope.resource));
  const data = await scope.data('Secret', scope.namespace, name);
  const published = config.belay?.migrationSource;
  if (!data?.[WATCH_KEYS.uri] && published !== undefined) return published;
  return {
    [WATCH_KEYS.uri]: await scope.value('Secret', scope.namespace, name, WATCH_KEYS.uri),
    [WATCH_KEYS.caPem]: data?.[WATCH_KEYS.caPem] || undefined,
    [WATCH_KEYS.clientPem]: data?.[WATCH_KEYS.clientPem] || undefined,
  };
}
