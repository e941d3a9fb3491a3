/** X.509 between members. Earlier releases ignored the field, and upgrading the operator must restart no member. */
import { asksForX509 } from '../../model/convert/security.ts';
import type { Database } from './database.ts';
import type { Resource } from './shapes.ts';

const START_ANNOTATION = 'belay.dev/internal-cluster';

/** The value of `status.internalClusterDeferred`, which a MongoDB that an earlier release deployed lacks. */
export function isX509Deferred({ metadata, spec, status }: Resource): boolean {
  const asks = asksForX509(spec?.security?.authentication?.internalCluster);
  const ignored = status?.internalClusterDeferred ?? status?.projectId !== undefined;
  return asks && ignored && !asksForX509(metadata.annotations?.[START_ANNOTATION]);
}

const isPossible = ({ model }: Database): boolean => model.security.authentication.internalCluster === 'X509';

export const usesX509Members = (database: Database): boolean =>
  isPossible(database) && !isX509Deferred(database.resource);

export function deferredX509Warnings(database: Database): readonly string[] {
  if (!isPossible(database) || usesX509Members(database)) return [];
  const { name, namespace } = database.resource.metadata;
  return [
    `spec.security.authentication.internalCluster: is not in effect: the database has run without it, and its members use a keyfile. To change to X.509, which restarts each member three times: kubectl -n ${namespace} annotate mongodb ${name} ${START_ANNOTATION}=X509`,
  ];
}
