/** Computes a Topology's status when it is read, because health reports expire without a write. */
import { formatCount, formatMoment, type Millis } from '../../base/units.ts';
import type { Condition, Topology } from '../../model/index.ts';
import { namesText } from './rules/context.ts';
import { oldHealth, topologyFleet } from './topology.ts';

interface Document {
  readonly name: string;
  readonly generation: number;
  readonly createdAt: string;
  readonly spec: Topology['spec'];
  readonly status: Partial<Topology['status']> | null;
}
type Draft = Omit<Condition, 'observedGeneration'>;

/** The stored status with the current phase and conditions. */
export function topologyStatus(document: Document, now: Millis): NonNullable<Topology['status']> {
  const { generation, status } = document;
  const stale = staleness(document, now);
  const ready = readiness(document, now, stale);
  const conditions = [accepted(document), reported(document), stale, ready];
  const shown = stale.status === 'True' ? stale : ready.status === 'False' ? ready : reported(document);
  return {
    warnings: [],
    ...status,
    observedGeneration: generation,
    phase: phaseOf(ready),
    message: shown.message,
    conditions: conditions.map((draft) => ({ ...draft, observedGeneration: generation })),
  };
}

function phaseOf({ status, reason }: Draft): 'Ready' | 'Pending' | 'Degraded' {
  if (status === 'True') return 'Ready';
  return reason === 'NoNodes' ? 'Pending' : 'Degraded';
}

const accepted = ({ spec, createdAt }: Document): Draft => ({
  type: 'Accepted',
  status: 'True',
  reason: 'Valid',
  message: `${formatCount(spec.nodes.length, 'node')}, ${formatCount(spec.storageGroups.length, 'storage group')}`,
  lastTransitionTime: createdAt,
});

function reported({ spec, status, createdAt }: Document): Draft {
  const type = 'HealthReported';
  const health = status?.health;
  if (health?.observedAt === undefined) {
    const message = 'no health report received; using the states in spec';
    return { type, status: 'False', reason: 'NeverPushed', message, lastTransitionTime: createdAt };
  }
  const shown = health.nodes.filter((n) => n.state !== undefined).length;
  return {
    type,
    status: 'True',
    reason: 'Pushed',
    message: `last health report at ${formatMoment(Date.parse(health.observedAt))}; ${shown} of ${formatCount(spec.nodes.length, 'node')} reported`,
    lastTransitionTime: health.nodesSince ?? health.observedAt,
  };
}

/** Lists the components whose state has expired. */
function staleness({ name, spec, status, createdAt }: Document, now: Millis): Draft {
  const type = 'Stale';
  const old = oldHealth(name, spec, status, now);
  if (old === null) {
    const lastTransitionTime = status?.health?.observedAt ?? createdAt;
    const message = 'no health report has expired';
    return { type, status: 'False', reason: 'UpToDate', message, lastTransitionTime };
  }
  const disks = old.disks === 0 ? [] : [formatCount(old.disks, 'disk')];
  const who = [...(old.nodes.length === 0 ? [] : [namesText(old.nodes)]), ...disks].join(' and ');
  return {
    type,
    status: 'True',
    reason: 'HealthTooOld',
    message: `${who}: no report within ${spec.healthMaxAge}; treated as down from ${formatMoment(old.since)} until the next health report`,
    lastTransitionTime: new Date(old.since).toISOString(),
  };
}

/** The reason is the first that applies; the message lists every problem. */
function readiness({ name, spec, status, createdAt }: Document, now: Millis, stale: Draft): Draft {
  const { nodes, groups = [] } = topologyFleet(name, spec, status, now);
  const named = (state: string): readonly string[] =>
    nodes.filter((n) => n.state === state).map((n) => n.name);
  const [down, unknown] = [named('down'), named('unknown')];
  const disks = nodes.flatMap((n) => n.disks).filter(({ ok }) => !ok).length;
  const vdisks = groups.flatMap((g) => g.vdisks).filter(({ ok }) => !ok).length;
  const faulty = [
    ...(disks === 0 ? [] : [formatCount(disks, 'disk')]),
    ...(vdisks === 0 ? [] : [formatCount(vdisks, 'virtual disk')]),
  ];
  const parts = [
    ['NodesDown', 'down', down],
    ['NodesUnknown', 'unknown, treated as down', unknown],
    ['DisksFaulty', 'unhealthy', faulty],
  ] as const;
  const wrong = parts.filter(([, , names]) => names.length > 0);
  const type = 'Ready';
  if (nodes.length === 0) {
    const message = 'the topology has no nodes; list them in spec.nodes before requesting locks';
    return { type, status: 'False', reason: 'NoNodes', message, lastTransitionTime: createdAt };
  }
  const lastTransitionTime =
    stale.status === 'True' ? stale.lastTransitionTime : (status?.health?.observedAt ?? createdAt);
  const [first] = wrong;
  if (first === undefined) {
    const message = `${formatCount(nodes.length, 'node')} up, all disks healthy`;
    return { type, status: 'True', reason: 'AllUp', message, lastTransitionTime };
  }
  const message = wrong.map(([, what, names]) => `${what}: ${namesText(names)}`).join('; ');
  return { type, status: 'False', reason: first[0], message, lastTransitionTime };
}
