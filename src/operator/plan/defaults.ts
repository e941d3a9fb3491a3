/** Pod defaults that changed after a release. They restart members, so a database gets them with its next change. */
import type { Loose } from '../../model/schema/paths.ts';
import { hashOf } from './certificates.ts';
import type { KubeObject } from './objects.ts';
import type { Resource } from './shapes.ts';

/** Revision 1 is that of Belay 0.2.0, which did not record it. */
const CURRENT_REVISION = 2;

/** Changes with the spec. Pausing, suspending or protecting a database is not a change. */
export const changeHash = ({ spec }: KubeObject): string =>
  hashOf(JSON.stringify({ ...spec, paused: undefined, suspend: undefined, deletionProtection: undefined }));

/** The value of `status.defaults`. */
export function defaultsStatus(resource: Resource): Loose {
  const { status } = resource;
  const deployed = status?.projectId !== undefined;
  const revision = status?.defaults?.revision ?? (deployed ? 1 : CURRENT_REVISION);
  const specHash = changeHash(resource);
  const unchanged = (status?.defaults?.specHash ?? specHash) === specHash;
  return revision < CURRENT_REVISION && unchanged ? { revision, specHash } : { revision: CURRENT_REVISION };
}

/** Whether Belay 0.2.0 deployed the MongoDB, and its spec has not changed since. */
export const keepsOldDefaults = (resource: Resource): boolean =>
  defaultsStatus(resource)['revision'] !== CURRENT_REVISION;

export function defaultsWarnings(resource: Resource, isBelay: boolean): readonly string[] {
  if (!keepsOldDefaults(resource)) return [];
  const missing = isBelay
    ? 'no default resource requests, and a default WiredTiger cache of 0.25 GB whatever their memory'
    : 'no default resource requests, and no volume at /journal, where the agent launcher puts the journal';
  return [
    `The pods keep the defaults of Belay 0.2.0: ${missing}. The next change of the spec corrects this and restarts the members one at a time`,
  ];
}
