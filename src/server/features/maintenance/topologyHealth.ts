/**
 * Merges health reports into a Topology's status. Omitted nodes keep their state and timestamp.
 * A counter detects concurrent writes by other control planes.
 */
import type { HealthReceipt } from '../../../api/maintenance.ts';
import { invalidInput, retryingOn } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import {
  DEFAULT_NAMESPACE,
  healthProblems,
  type Topology,
  type TopologyHealth,
} from '../../../model/index.ts';
import type { ApiDeps } from '../../deps.ts';
import { getObject } from '../../objects/objects.ts';

/** Every conflict means that another writer succeeded. */
const ATTEMPTS = 20;

type Deps = Pick<ApiDeps, 'store' | 'clock'>;

/** Throws `NotFound`, or `Invalid` for unknown nodes or disks; nothing is stored then. */
export const recordHealth = (deps: Deps, name: string, news: TopologyHealth): Promise<HealthReceipt> =>
  retryingOn('StateConflict', ATTEMPTS, () => tryRecord(deps, name, news));

async function tryRecord({ store, clock }: Deps, name: string, news: TopologyHealth): Promise<HealthReceipt> {
  const uid = `health of topology ${name}`;
  // Read the counter first, so any later update fails this write.
  const counter = await store.loadState(uid);
  const key = { kind: 'Topology', namespace: DEFAULT_NAMESPACE, name } as const;
  const object = await getObject({ store }, key);
  const { spec } = object;
  const now = clock.now();
  const problems = healthProblems(news, spec, now);
  if (problems.length > 0) throw invalidInput(`health of topology ${name}`, problems);
  const health = mergedHealth(object.status?.health, news, spec, now);
  const { generation } = object.metadata;
  const value = { observedGeneration: generation, phase: 'Ready', conditions: [], warnings: [], health };
  const version = counter?.version ?? 0;
  await store.commit({
    state: { uid, version, value: { schema: 1, pushes: version + 1 } },
    status: [{ key, uid: object.metadata.uid, value }],
  });
  return { observedAt: health.observedAt, nodes: health.nodes.length };
}

type Health = NonNullable<NonNullable<Topology['status']>['health']>;

/** Merges a report with earlier entries that are still in the topology. */
function mergedHealth(known: Health | undefined, news: TopologyHealth, spec: Topology['spec'], now: Millis) {
  const observedAt = new Date(now).toISOString();
  const before = known?.observedAt;
  const states = new Map(known?.nodes.map((n) => [n.id, n]));
  // A report without a node's state does not refresh that state's timestamp.
  const nodes = news.nodes.map((n) => {
    const told = states.get(n.id);
    const at = told?.observedAt ?? before;
    return n.state === undefined && told?.state !== undefined && at !== undefined
      ? { ...n, observedAt: at }
      : n;
  });
  const since =
    known?.nodesSince ??
    (known?.nodes.some((n) => n.state !== undefined)
      ? before
      : news.nodes.some((n) => n.state !== undefined)
        ? observedAt
        : undefined);
  const there = healthKeys(spec);
  return {
    nodes: merged(known?.nodes ?? [], nodes, before, (n) => `${n.id}`, there.nodes),
    disks: merged(known?.disks ?? [], news.disks, before, (d) => `${d.node}/${d.disk}`, there.disks),
    vdisks: merged(each(known?.vdisks ?? [], spec), each(news.vdisks, spec), before, vdiskKey, there.vdisks),
    observedAt,
    ...(since === undefined ? {} : { nodesSince: since }),
  };
}

/** The health keys of the topology's nodes and disks. */
function healthKeys({ nodes, storageGroups }: Topology['spec']) {
  return {
    nodes: new Set(nodes.map((n) => `${n.id}`)),
    disks: new Set(nodes.flatMap((n) => n.disks.map((d) => `${n.id}/${d.id}`))),
    vdisks: new Set(storageGroups.flatMap((g) => g.vdisks.map((v) => vdiskKey({ ...v, group: g.id })))),
  };
}

type VDisk = TopologyHealth['vdisks'][number];
const vdiskKey = ({ group, node, disk }: Pick<VDisk, 'group' | 'node' | 'disk'>): string =>
  `${group}/${node}/${disk}`;

/** Expands group entries to single virtual disks. */
function each<V extends VDisk>(told: readonly V[], { storageGroups }: Topology['spec']): readonly V[] {
  const named = new Set(told.map(vdiskKey));
  const groups = new Map(storageGroups.map((g) => [g.id, g.vdisks]));
  return told.flatMap((v) => {
    if (v.disk !== undefined) return [v];
    const there = (groups.get(v.group) ?? []).filter(({ node }) => node === v.node);
    const all = there.map(({ disk }) => ({ ...v, disk }));
    return all.filter((one) => !named.has(vdiskKey(one)));
  });
}

type Told<T> = T & { readonly observedAt?: string | undefined };

function merged<T extends object>(
  known: readonly Told<T>[],
  news: readonly Told<T>[],
  last: string | undefined,
  keyOf: (item: Told<T>) => string,
  there: ReadonlySet<string>,
): readonly Told<T>[] {
  const all = new Map<string, Told<T>>();
  for (const item of known) {
    const observedAt = item.observedAt ?? last;
    const aged = observedAt === undefined ? item : { ...item, observedAt };
    if (there.has(keyOf(item))) all.set(keyOf(item), aged);
  }
  for (const item of news) {
    const { observedAt: _, ...before } = { ...all.get(keyOf(item)) };
    all.set(keyOf(item), { ...before, ...item } as Told<T>);
  }
  return [...all.values()];
}
