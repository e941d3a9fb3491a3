import { isMap, type Loose, mapAt, numberAt } from '../schema/paths.ts';

/** Turns `cpu: 2` in a MongoDB into `cpu: "2"`, as Kubernetes does. Quantities are stored as strings. */
export function withCpuStrings(document: Loose): Loose {
  if (document['kind'] !== 'MongoDB' || !isMap(document['spec'])) return document;
  const spec: Record<string, unknown> = { ...withCpuString(document['spec']) };
  for (const name of ['shard', 'configSrv', 'mongos']) {
    const component = spec[name];
    if (isMap(component)) spec[name] = withCpuString(component);
  }
  if (Array.isArray(spec['shardOverrides']))
    spec['shardOverrides'] = spec['shardOverrides'].map((entry) =>
      isMap(entry) ? withCpuString(entry) : entry,
    );
  return { ...document, spec };
}

function withCpuString(component: Loose): Loose {
  const cpu = numberAt(component, 'resources', 'cpu');
  if (cpu === undefined) return component;
  return { ...component, resources: { ...mapAt(component, 'resources'), cpu: String(cpu) } };
}
