/** `--start-from trial` recovers the database without writing to its storage. The volume stays a trial at later starts. */
import type { StoredObject } from '../../../../engine/store.ts';
import type { SourceDocument } from '../../../../model/index.ts';
import { mapAt, textAt } from '../../../../model/schema/paths.ts';
import { trialSpec } from '../../../../mongodb/plan/protection/recovery/spec.ts';
import { withReadOnlyStorage } from '../../backups/recover.ts';

export const TRIAL = 'trial';
export const TRIAL_WARNING =
  'this volume is a trial, which has no backups and writes nothing to the storage; to end it, delete the volume';

const TRIAL_LABEL = 'belay.dev/trial';

export const isTrial = ({ metadata }: StoredObject): boolean => metadata.labels[TRIAL_LABEL] === 'true';

export function forTrial(document: SourceDocument): SourceDocument {
  const value = mapAt(document.value);
  if (textAt(value, 'kind') !== 'MongoDB') return withReadOnlyStorage(document);
  const labels = { ...mapAt(value, 'metadata', 'labels'), [TRIAL_LABEL]: 'true' };
  const metadata = { ...mapAt(value, 'metadata'), labels };
  return { ...document, value: { ...value, metadata, spec: trialSpec(mapAt(value, 'spec')) } };
}
