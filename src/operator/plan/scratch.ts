/** The scratch MongoDB of a restore drill. It runs like its source, but no client of the source can reach it by mistake. */

import type { ApiObject } from '../../api/objects.ts';
import { scratchNameInPods } from '../../model/kinds/drill.ts';
import { isMap, type Loose, listAt, mapAt } from '../../model/schema/paths.ts';
import { ARCHITECTURE_ANNOTATION } from './architecture.ts';
import { merge } from './merge.ts';
import { DRILL_ANNOTATION, type Manifest, ownedBy } from './objects.ts';
import { OPERATOR_ANNOTATION, operatorOf } from './ownership.ts';
import type { Resource } from './shapes.ts';
import { CONTAINER } from './statefulSet.ts';

const COPIED = ['opsManager', 'cloudManager', 'credentials', 'clusterDomain', 'persistent', 'storage'];
const POD_SPECS = ['podSpec', 'shardPodSpec', 'configSrvPodSpec', 'mongosPodSpec'];
const SHAPE = [
  ...['type', 'version', 'members', 'shardCount', 'mongodsPerShardCount', 'configServerCount', 'mongosCount'],
  ...['maintenance', 'dataSource', 'additionalMongodConfig'],
];

const pick = (from: unknown, keys: readonly string[]): Loose =>
  Object.fromEntries(Object.entries(mapAt(from)).filter(([key]) => keys.includes(key)));

/** A Service or a disruption budget may select the source's pods by these labels. */
const withoutLabels = (podSpec: unknown): Loose | undefined =>
  isMap(podSpec)
    ? merge(podSpec, podSpec['podTemplate'] && { podTemplate: { metadata: { labels: null } } })
    : undefined;

function statefulSetOf(owner: unknown, memory: string | undefined): Loose {
  const resources = { limits: { memory }, requests: { memory } };
  return {
    spec: merge(pick(mapAt(owner, 'statefulSet', 'spec'), ['template', 'volumeClaimTemplates']), {
      template: { metadata: { labels: null }, spec: { containers: [{ name: CONTAINER, resources }] } },
    }),
  };
}

/** `drill` is the RestoreDrill of the control plane, whose status gives the topology, version and backup. */
export function scratchOf(source: Resource, drill: ApiObject<'RestoreDrill'>): Manifest {
  const { spec = {}, metadata } = source;
  const name = scratchNameInPods(metadata.name);
  const wanted = drill.status?.scratchSpec ?? {};
  const memory = drill.spec.memory;
  const header = ownedBy(source, 'MongoDB', name);
  const options = (component: unknown): Loose => pick(component, ['additionalMongodConfig']);
  const sharded = wanted['type'] === 'ShardedCluster' && {
    shard: { ...pick(spec['shard'], ['storage']), ...options(wanted['shard']) },
    configSrv: { ...pick(spec['configSrv'], ['storage']), ...options(wanted['configSrv']) },
    shardSpecificPodSpec: listAt(spec, 'shardSpecificPodSpec').map(withoutLabels),
    shardOverrides: Array.from({ length: Number(wanted['shardCount']) }, (_, index) => {
      const own = listAt(spec, 'shardOverrides').find((item) =>
        listAt(item, 'shardNames').includes(`${metadata.name}-${index}`),
      );
      return {
        shardNames: [`${name}-${index}`],
        podSpec: withoutLabels(mapAt(own)['podSpec']),
        statefulSet: statefulSetOf(own, memory),
        ...options(
          listAt(wanted, 'shardOverrides').find((item) => listAt(item, 'shardIndexes').includes(index)),
        ),
      };
    }),
  };
  const operator = operatorOf(source);
  const architecture = source.status?.architecture?.mode;
  const annotations = {
    ...(architecture && { [ARCHITECTURE_ANNOTATION]: architecture }),
    [DRILL_ANNOTATION]: drill.metadata.uid,
    'belay.dev/delete-volumes': 'true',
    ...(operator && { [OPERATOR_ANNOTATION]: operator }),
  };
  return {
    ...header,
    metadata: { ...header.metadata, annotations },
    spec: {
      ...pick(spec, COPIED),
      ...Object.fromEntries(POD_SPECS.map((field) => [field, withoutLabels(spec[field])])),
      ...pick(wanted, SHAPE),
      ...sharded,
      statefulSet: statefulSetOf(spec, memory),
    },
  };
}
