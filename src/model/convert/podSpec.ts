/** On hosts, converts the CPU, memory and data volume of pod and StatefulSet settings, and reports the rest as ignored. */
import { type Loose, listAt, mapAt, textAt, valueAt } from '../schema/paths.ts';
import { type Conversion, KUBERNETES_ONLY } from './conversion.ts';
import type { PodSpec } from './mongodbComSchema.ts';
import type { Read, Spec } from './read.ts';
import { overridesOf, shardNamesOf } from './topology.ts';

export const DATABASE_CONTAINER = 'mongodb-enterprise-database';
export const NO_SUCH_SHARD = 'has no effect: there is no such shard';

/** A source field and the belay.dev/v1 field it can be converted to. */
interface Candidate {
  readonly from: string;
  readonly to: string;
  readonly value: unknown;
}

/** A pod spec, and the StatefulSet settings that override it, with their paths. */
interface Source {
  readonly path: string;
  readonly podSpec: Read<PodSpec> | undefined;
  readonly statefulSet?: Spec['statefulSet'];
}

/** Every pod spec of the resource, with the prefix of the belay.dev/v1 component that it describes. */
export function podSpecsOf(spec: Spec): readonly (Source & { readonly prefix: string })[] {
  return [
    { path: 'podSpec', prefix: '', podSpec: spec.podSpec, statefulSet: spec.statefulSet },
    { path: 'shardPodSpec', prefix: 'shard.', podSpec: spec.shardPodSpec },
    { path: 'configSrvPodSpec', prefix: 'configSrv.', podSpec: spec.configSrvPodSpec },
    { path: 'mongosPodSpec', prefix: 'mongos.', podSpec: spec.mongosPodSpec },
    ...overridesOf(spec).map(({ podSpec, statefulSet }, i) => ({
      path: `shardOverrides[${i}].podSpec`,
      prefix: `shardOverrides[${i}].`,
      podSpec,
      statefulSet,
    })),
  ];
}

export function convertPodSpecs(name: string, given: Spec, conversion: Conversion): void {
  const sharded = given.type === 'ShardedCluster';
  if (sharded)
    conversion.ignored(
      'statefulSet',
      given.statefulSet,
      'has no effect on a sharded cluster; set resources and volumes in spec.shardPodSpec, spec.configSrvPodSpec and spec.mongosPodSpec',
    );
  const spec = sharded ? { ...given, statefulSet: undefined } : given;
  for (const source of podSpecsOf(spec)) convertPodSpec(source, source.prefix, conversion);
  const [names, overrides] = [shardNamesOf(name, spec), overridesOf(spec)];
  let next = overrides.length;
  for (const [index, podSpec] of (spec.shardSpecificPodSpec ?? []).entries()) {
    const [path, shard] = [`shardSpecificPodSpec[${index}]`, names[index]];
    if (Object.keys(podSpec).length === 0) continue;
    if (shard === undefined) conversion.ignored(path, podSpec, NO_SUCH_SHARD);
    else if (overrides.some(({ shardNames }) => shardNames?.includes(shard)))
      conversion.problem(path, `move it into the podSpec of the spec.shardOverrides entry for ${shard}`);
    else {
      const prefix = `shardOverrides[${next++}].`;
      conversion.set(`${prefix}shardIndexes`, [index], path);
      convertPodSpec({ path, podSpec }, prefix, conversion);
    }
  }
}

/** Limits take precedence over requests, and `statefulSet` over the pod spec. */
function convertPodSpec(
  { path: field, podSpec = {}, statefulSet }: Source,
  prefix: string,
  conversion: Conversion,
): void {
  const setPath = `${prefix}statefulSet`;
  const candidates = [
    ...['limits', 'requests'].flatMap((bound) => [
      ...containerResources(statefulSet?.spec?.['template'], `${setPath}.spec.template`, bound),
      ...containerResources(podSpec.podTemplate, `${field}.podTemplate`, bound),
    ]),
    ...resources(podSpec, field),
    ...volumeClaim(statefulSet, setPath),
    ...volumes(podSpec, `${field}.persistence`, conversion),
  ];
  const used = convertFirst(candidates, prefix, conversion);
  const ignoreRest = (path: string, value: unknown): void => {
    const converted = used
      .filter(({ from }) => from.startsWith(`${path}.`))
      .map(({ to }) => `spec.${prefix}${to}`);
    conversion.ignored(
      path,
      value,
      converted.length === 0 ? KUBERNETES_ONLY : `sets ${converted.join(', ')}; the rest ${KUBERNETES_ONLY}`,
    );
  };
  ignoreRest(setPath, statefulSet);
  if (Object.keys(podSpec).some((key) => !['persistence', 'cpu', 'memory'].includes(key)))
    ignoreRest(field, podSpec);
}

/** Converts the first candidate for each target field and returns those. */
function convertFirst(
  candidates: readonly Candidate[],
  prefix: string,
  conversion: Conversion,
): readonly Candidate[] {
  const used: Candidate[] = [];
  for (const candidate of candidates.filter(({ value }) => value !== undefined)) {
    const { from, to, value } = candidate;
    const first = used.find((other) => other.to === to);
    if (first === undefined) {
      used.push(candidate);
      conversion.set(`${prefix}${to}`, typeof value === 'number' ? String(value) : value, from);
      conversion.mapped(from, `became spec.${prefix}${to}`);
    } else if (first.value !== value) conversion.ignored(from, value, `is overridden by spec.${first.from}`);
  }
  return used;
}

const resources = (values: Loose, path: string): readonly Candidate[] =>
  ['cpu', 'memory'].map((name) => ({
    from: `${path}.${name}`,
    to: `resources.${name}`,
    value: values[name],
  }));

function containerResources(template: unknown, path: string, bound: string): readonly Candidate[] {
  const containers = listAt(template, 'spec', 'containers');
  const index = containers.findIndex((container) => textAt(container, 'name') === DATABASE_CONTAINER);
  return resources(
    mapAt(containers[index], 'resources', bound),
    `${path}.spec.containers[${index}].resources.${bound}`,
  );
}

function volumeClaim(statefulSet: unknown, at: string): readonly Candidate[] {
  const claims = listAt(statefulSet, 'spec', 'volumeClaimTemplates');
  const index = claims.findIndex((claim) => textAt(claim, 'metadata', 'name') === 'data');
  const fields = {
    'storage.size': 'spec.resources.requests.storage',
    'storage.class': 'spec.storageClassName',
  };
  return Object.entries(fields).map(([to, path]) => ({
    from: `${at}.spec.volumeClaimTemplates[${index}].${path}`,
    to,
    value: valueAt(claims[index], path.split('.')),
  }));
}

function volumes(podSpec: Read<PodSpec>, path: string, conversion: Conversion): readonly Candidate[] {
  const { at, volume } = dataVolume(podSpec, path, conversion);
  return [
    { from: `${at}.storage`, to: 'storage.size', value: volume?.storage },
    { from: `${at}.storageClass`, to: 'storage.class', value: volume?.storageClass },
  ];
}

/** `single` takes precedence. `path` is that of the persistence settings. */
export function dataVolume({ persistence = {} }: Read<PodSpec>, path: string, conversion: Conversion) {
  const { single, multiple } = persistence;
  if (single === undefined) return { at: `${path}.multiple.data`, volume: multiple?.data };
  conversion.ignored(`${path}.multiple.data`, multiple?.data, `is overridden by spec.${path}.single`);
  return { at: `${path}.single`, volume: single };
}
