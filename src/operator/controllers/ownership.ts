/** Finds out whether a resource is this operator's to manage. */
import { textAt } from '../../model/schema/paths.ts';
import { idOf, type KubeObject } from '../plan/objects.ts';
import { claimObstacle, OPERATOR_ANNOTATION, operatorOf } from '../plan/ownership.ts';
import { databaseOf } from '../plan/users.ts';
import { projectRefOf } from './connect.ts';
import type { Reader } from './reader.ts';

/** A user or backup follows its MongoDB, so that one annotation hands over a database. */
function ownerSource(reader: Reader, resource: KubeObject): KubeObject {
  if (resource.kind === 'MongoDB') return resource;
  const databases =
    resource.kind === 'BackupStorage'
      ? reader.related('MongoDB', idOf(resource))
      : [reader.get('MongoDB', databaseOf(resource))];
  return databases.find((database) => database !== undefined) ?? resource;
}

export function belongsToAnother(reader: Reader, resource: KubeObject): boolean {
  const { name } = reader.context.election.identity;
  return (operatorOf(ownerSource(reader, resource)) ?? name) !== name;
}

/** Why this operator leaves the resource alone, if it does. */
export async function whyPassive(reader: Reader, resource: KubeObject): Promise<string | undefined> {
  const { identity } = reader.context.election;
  const source = ownerSource(reader, resource);
  const owner = operatorOf(source);
  const { namespace, name } = source.metadata;
  let reason = owner === undefined || owner === identity.name ? undefined : `operator ${owner} manages it`;
  if (owner === undefined && source.kind === 'MongoDB') {
    const project = await reader.data('ConfigMap', namespace, projectRefOf(source).configMap);
    const facts = {
      baseUrl: textAt(project, 'baseUrl') ?? '',
      sets: reader.related('StatefulSet', idOf(source)),
    };
    reason = claimObstacle(identity, source, facts, Date.now());
  }
  const target = `${source.kind.toLowerCase()}.${source.apiVersion.split('/')[0]}/${name}`;
  return (
    reason &&
    `Operator ${identity.name} leaves this resource alone, because ${reason}. To hand it over, run: kubectl -n ${namespace} annotate --overwrite ${target} ${OPERATOR_ANNOTATION}=${identity.name}`
  );
}
