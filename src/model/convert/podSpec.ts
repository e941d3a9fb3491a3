/** Converts the CPU, memory and data volume of pod and StatefulSet settings, and reports the rest as ignored. */
import { isMap, type Loose, listAt, mapAt, splitPath, textAt, valueAt } from '../paths.ts';
import { type Conversion, KUBERNETES_ONLY } from './conversion.ts';

export const DATABASE_CONTAINER = 'mongodb-enterprise-database';

/** A source field and the belay.dev/v1 field it can be converted to. */
interface Candidate {
  readonly from: string;
  readonly to: string;
  readonly value: unknown;
}

/**
 * Converts `spec[field]` into the component with the given prefix (`shard.`, or empty for the whole database).
 * Limits take precedence over requests, and `statefulSet` over the pod spec.
 */
export function convertPodSpec(spec: Loose, field: string, prefix: string, conversion: Conversion): void {
  const podSpec = mapAt(valueAt(spec, splitPath(field)));
  const setPath = `${prefix}statefulSet`;
  const hasOwnSet = prefix === '' ? spec['type'] !== 'ShardedCluster' : field === `${prefix}podSpec`;
  const statefulSet = hasOwnSet ? valueAt(spec, splitPath(setPath)) : undefined;
  const candidates = [
    ...['limits', 'requests'].flatMap((bound) => [
      ...containerResources(mapAt(statefulSet, 'spec', 'template'), `${setPath}.spec.template`, bound),
      ...containerResources(podSpec['podTemplate'], `${field}.podTemplate`, bound),
    ]),
    ...resources(podSpec, field),
    ...volumeClaim(statefulSet, setPath),
    ...(prefix === 'mongos.'
      ? []
      : volumes(mapAt(podSpec, 'persistence'), `${field}.persistence`, conversion)),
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
  if (prefix === 'mongos.')
    conversion.ignored(`${field}.persistence`, podSpec['persistence'], 'has no effect: mongos has no volume');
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

function volumes(persistence: Loose, path: string, conversion: Conversion): readonly Candidate[] {
  const multiple = mapAt(persistence, 'multiple');
  const single = isMap(persistence['single']);
  const at = `${path}.${single ? 'single' : 'multiple.data'}`;
  const volume = single ? mapAt(persistence, 'single') : mapAt(multiple, 'data');
  if (single) conversion.ignored(`${path}.multiple.data`, multiple['data'], `is overridden by spec.${at}`);
  for (const name of ['journal', 'logs'])
    conversion.ignored(
      `${path}.multiple.${name}`,
      multiple[name],
      'has no effect: a member has only one volume',
    );
  conversion.ignored(`${at}.labelSelector`, volume['labelSelector'], KUBERNETES_ONLY);
  return [
    { from: `${at}.storage`, to: 'storage.size', value: volume['storage'] },
    { from: `${at}.storageClass`, to: 'storage.class', value: volume['storageClass'] },
  ];
}
