/** Serializes objects in Kubernetes form, omitting nulls. */

import type { ApiList, ApiObject } from '../../api/objects.ts';
import { definedFields } from '../../base/records.ts';
import type { Millis } from '../../base/units.ts';
import type { HostReport } from '../../channel/agents.ts';
import type { StoredEvent, StoredObject } from '../../engine/store.ts';
import { topologyStatus } from '../../maintenance/availability/index.ts';
import type { Holder } from '../../maintenance/service/ports.ts';
import { API_VERSION } from '../../model/index.ts';
import { AGENT_TOO_OLD, tooOldAgent } from '../../protocol/agentVersion.ts';
import type { HostWarning } from '../../protocol/facts.ts';
import { agentKeysOf } from '../auth/hostKeys.ts';

export function presentObject<Stored extends StoredObject>(object: Stored): ApiObject<Stored['kind']> {
  const { deletionTimestamp, labels, annotations, finalizers, ...rest } = object.metadata;
  // A dry-run object has no uid or timestamp.
  const known = Object.fromEntries(Object.entries(rest).filter(([, value]) => value !== ''));
  return {
    apiVersion: API_VERSION,
    kind: object.kind,
    metadata: {
      ...known,
      ...(Object.keys(labels).length > 0 ? { labels } : {}),
      ...(Object.keys(annotations).length > 0 ? { annotations } : {}),
      ...(finalizers.length > 0 ? { finalizers } : {}),
      ...(deletionTimestamp === null ? {} : { deletionTimestamp }),
    },
    spec: object.spec,
    ...(object.status === null ? {} : { status: object.status }),
  } as ApiObject<Stored['kind']>;
}

export function presentList<Item>(
  kind: string,
  items: readonly Item[],
  resourceVersion: string,
  next: string | null,
): ApiList<Item> {
  return {
    apiVersion: API_VERSION,
    kind: `${kind}List`,
    metadata: { resourceVersion, ...(next === null ? {} : { continue: next }) },
    items,
  };
}

/** An event's resourceVersion is its time, from which a watch resumes. */
export function presentEvent(event: StoredEvent): ApiObject<'Event'> {
  return {
    apiVersion: API_VERSION,
    kind: 'Event',
    metadata: {
      namespace: event.namespace,
      name: event.id,
      uid: event.id,
      generation: 1,
      resourceVersion: String(event.at),
      creationTimestamp: new Date(event.firstAt).toISOString(),
    },
    spec: {
      regarding: event.regarding,
      type: event.type,
      reason: event.reason,
      message: event.message,
      count: event.count,
      firstTimestamp: new Date(event.firstAt).toISOString(),
      lastTimestamp: new Date(event.at).toISOString(),
      timestamps: event.times.map((at) => new Date(at).toISOString()),
    },
  };
}

/** Adds the agent's live report to a stored Host. */
export function presentHost(
  object: StoredObject<'Host'>,
  report: HostReport | null,
  members: readonly string[],
  held: Holder | null,
  refusedVersion: string | undefined,
  findings: readonly HostWarning[] = [],
): ApiObject {
  const base = presentObject(object);
  const until = held?.until == null ? {} : { until: new Date(held.until).toISOString() };
  const maintenance = held === null ? {} : { maintenance: { task: held.task, owner: held.owner, ...until } };
  const known = {
    members,
    agentKeys: agentKeysOf(object),
    ...maintenance,
    ...(findings.length > 0 && { findings }),
  };
  if (refusedVersion !== undefined) {
    const finding = { code: AGENT_TOO_OLD, ...tooOldAgent(object.metadata.name, refusedVersion) };
    const refusal = { agentVersion: refusedVersion, message: finding.message, findings: [finding] };
    return { ...base, status: { phase: 'Degraded', connected: false, ...refusal, ...known } };
  }
  if (report === null) {
    const message = 'its agent has not connected since this control plane started';
    return { ...base, status: { phase: 'Pending', connected: false, message, ...known } };
  }
  const { facts } = report;
  return {
    ...base,
    status: {
      phase: report.connected ? 'Ready' : 'Degraded',
      address: facts.address,
      connected: report.connected,
      lastSeen: new Date(report.seenAt).toISOString(),
      agentVersion: facts.agentVersion,
      os: facts.os,
      architecture: facts.architecture,
      cpus: facts.cpus,
      memoryBytes: facts.memoryBytes,
      diskTotalBytes: facts.diskTotalBytes,
      diskFreeBytes: facts.diskFreeBytes,
      ...(facts.fingerprint === null ? {} : { fingerprint: facts.fingerprint }),
      executables: facts.executables,
      ...known,
      ...definedFields({
        findings: findings.length > 0 ? [...findings, ...(facts.warnings ?? [])] : facts.warnings,
        installable: facts.installable,
      }),
    },
  };
}

/** Conditions are computed on read, because reported health expires. */
export function presentTopology(object: StoredObject<'Topology'>, now: Millis): ApiObject {
  const { name, generation, creationTimestamp: createdAt } = object.metadata;
  const { spec, status } = object;
  return {
    ...presentObject(object),
    status: topologyStatus({ name, generation, createdAt, spec, status }, now),
  };
}
