/** Lets the API server judge the pod and Service settings of a MongoDB before it is admitted. */
import { equalValues } from '../../base/equal.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { hasStatus, messageOf } from '../http.ts';
import { isUnknownField } from '../kubernetes/client.ts';
import type { Database, Group } from '../plan/database.ts';
import { merge } from '../plan/merge.ts';
import type { KubeObject, Manifest } from '../plan/objects.ts';
import { servicesOf } from '../plan/services.ts';
import { statefulSetOf } from '../plan/statefulSet.ts';
import type { Context } from './reader.ts';

/** Stands in for the name of an object that the MongoDB does not own, whose immutable fields must not matter. */
const SCRATCH_NAME = 'belay-dry-run';

const settingsOf = ({ podSpecs, statefulSet }: Group): string =>
  JSON.stringify([podSpecs.filter(Boolean), statefulSet]);
const NO_SETTINGS = JSON.stringify([[], {}]);

const overridesOf = (resource: KubeObject | undefined): Loose =>
  Object.fromEntries(
    Object.entries(resource?.spec ?? {}).filter(([field]) =>
      /podSpec$|^(statefulSet|shardOverrides|externalAccess)$/i.test(field),
    ),
  );

/** Settings that were admitted before must not block another change. */
export const changesOverrides = (resource: KubeObject, previous: KubeObject | undefined): boolean =>
  !equalValues(overridesOf(resource), overridesOf(previous));

/** Any other failure admits the resource, and the reconcile reports it. */
export async function dryRunProblems(
  context: Context,
  database: Database,
  services: readonly KubeObject[],
): Promise<readonly string[]> {
  const isBelay = context.sessions.get(database.resource.metadata.uid)?.project.isBelay ?? true;
  const agent = { isBelay, projectId: 'project', baseUrl: '', caConfigMap: 'ca' };
  const sets = [...new Map(database.groups.map((group) => [settingsOf(group), group]))]
    .filter(([settings]) => settings !== NO_SETTINGS)
    .map(([, group]) => statefulSetOf(database, group, context.pods, agent));
  const external =
    database.spec.externalAccess?.externalService === undefined ? [] : servicesOf(database).slice(-1);
  const problems = [...sets, ...external].map(async (object: Manifest) => {
    const { kind, metadata } = object;
    const exists = kind === 'Service' && services.some((service) => service.metadata.name === metadata.name);
    const renamed = !exists && { metadata: { name: SCRATCH_NAME, ownerReferences: null } };
    const error: unknown = await context.client.apply(merge(object, renamed), true).catch((cause) => cause);
    const invalid = hasStatus(error, 422) && error.message.includes(' is invalid: ');
    if (!invalid && !isUnknownField(error)) return [];
    const detail = messageOf(error).replace(/^.*?( is invalid: |typed patch object \(.*?\): )/, '');
    return [`the settings give an invalid ${kind} ${metadata.name}: ${detail}`];
  });
  return (await Promise.all(problems)).flat();
}
