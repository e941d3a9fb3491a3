/**
 * The first release accepted some MongoDB fields without applying them. Applying them during an upgrade could restart
 * members, lock out clients or truncate an oplog, so they apply only to objects that carry this annotation. Admission
 * sets it when a user creates a database or changes its spec.
 */
import { textAt } from '../schema/paths.ts';

export const REVISION_ANNOTATION = 'belay.dev/spec-revision';
export const CURRENT_REVISION = '2';

/** The default volume size. The first release also stored it for shards and config servers that named no size. */
export const DEFAULT_VOLUME_SIZE = '10Gi';

export const hasCurrentRevision = (metadata: unknown): boolean =>
  textAt(metadata, 'annotations', REVISION_ANNOTATION) === CURRENT_REVISION;
