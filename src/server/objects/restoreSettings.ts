/** Warns about the settings of a backup that a new Restore or clone would not have. */

import type { ObjectKey } from '../../engine/store.ts';
import type { BelayObject, Warning } from '../../model/index.ts';
import type { Restore } from '../../model/kinds/backup.ts';
import { cloneSpec } from '../../mongodb/effects/protection/restore/objects.ts';
import { views } from '../../mongodb/plan/core/interpret.ts';
import { initialState } from '../../mongodb/plan/core/state.ts';
import { contentNotes } from '../../mongodb/plan/protection/restore/contents.ts';
import { plannedSettingsNotes, type SettingsInput } from '../../mongodb/plan/protection/restore/settings.ts';
import { withRestore } from '../../mongodb/plan/protection/restore/state.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../deps.ts';
import { sceneOf } from './operationDocuments.ts';
import { requestOf, restoreTarget } from './restores.ts';

export async function restoreSettingsWarnings(
  deps: ApiDeps,
  key: ObjectKey,
  { kind, spec }: BelayObject,
): Promise<readonly Warning[]> {
  const warnings = async (
    input: SettingsInput,
    restore: Restore['spec'],
    path: string,
  ): Promise<readonly Warning[]> => {
    const request = await requestOf(deps, key, restore);
    const { source, namespaces } = request;
    if (source === null || 'unavailable' in source) return [];
    // A collection that is restored under another name has no TTL.
    const contents =
      restore.restoreAs === undefined ? contentNotes(input.state, { ...request, source }, true) : [];
    return [...contents, ...plannedSettingsNotes(input, { source, namespaces })].map((message) => ({
      path,
      message,
    }));
  };
  if (kind === 'Restore') {
    const cluster = await deps.store.get(restoreTarget(key.namespace, spec));
    if (cluster === null) return [];
    const { desired, state, observed } = await sceneOf(deps, cluster);
    return warnings({ desired, state, all: views(state, observed) }, spec, 'spec.backup');
  }
  if (kind !== 'MongoDB' || spec.dataSource === undefined) return [];
  const desired = desiredFrom({
    metadata: { ...key, uid: 'new', generation: 1, deletionTimestamp: null },
    spec,
  });
  const state = withRestore(initialState(desired), { initialRestore: 'pending' });
  return warnings(
    { desired, state, all: [] },
    cloneSpec(key.name, spec.dataSource),
    'spec.dataSource.backup',
  );
}
