/** Reads the samples and builds of a database's members, and kills their operations. */

import type { MemberBuilds, Samples } from '../../../api/queries.ts';
import { belay } from '../../../base/commandLine.ts';
import { asBelayError, BelayError, malformed } from '../../../base/error.ts';
import { formatDuration } from '../../../base/units.ts';
import type { ObjectKey } from '../../../engine/store.ts';
import type { MemberStatus } from '../../../model/kinds/mongodbStatus.ts';
import { findSystemLogin } from '../../../mongodb/effects/core/systemLogin.ts';
import type { MemberOp } from '../../../protocol/queries.ts';
import { operationText } from '../../../protocol/queryText.ts';
import { SAMPLE_INTERVAL } from '../../../protocol/sampleInterval.ts';
import type { AuditEntry } from '../../auth/auditLog.ts';
import type { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { getObject } from '../../objects/objects.ts';
import { askMembers, memberNamed, refOf } from './members.ts';
import type { Topology } from './reports.ts';

const ADMIN = 'clusterAdmin';
/** The member, and the agent's id of the operation. */
const OPERATION_ID = /^([\w.-]+):(-?\d{1,10}:[0-9a-f]{6}|txn:[0-9a-f]{10})$/;

export async function topologyOf(
  deps: ApiDeps,
  key: ObjectKey<'MongoDB'>,
): Promise<Topology & { readonly uid: string }> {
  const { metadata, status } = await getObject(deps, key);
  return { uid: metadata.uid, members: status?.members ?? [], replicaSets: status?.replicaSets ?? [] };
}

export function buildsOf({ agents }: ApiDeps, member: MemberStatus): MemberBuilds {
  const { name, hostName: host = '', serviceId = '', version } = member;
  const report = agents.host(host);
  const facts = report?.connected ? report.facts : undefined;
  const pbm = facts && agents.member({ host, serviceId })?.facts?.backup;
  return {
    name,
    host: host || null,
    os: facts?.os ?? null,
    architecture: facts?.architecture ?? null,
    agent: facts?.agentVersion ?? null,
    mongodb: version ?? null,
    pbm: pbm?.agent === 'running' ? pbm.version : null,
    restic: facts?.resticVersion ?? null,
  };
}

export async function readSamples(monitor: AgentMonitor, { members }: Topology, since = 0): Promise<Samples> {
  const { answers, missing } = await askMembers(members, ({ host, serviceId }) =>
    monitor.ask<'samples'>(host, { kind: 'samples', serviceId, since }),
  );
  return {
    intervalMillis: SAMPLE_INTERVAL,
    members: members.map(({ name }) => {
      const error = missing.find(({ member }) => member === name)?.reason;
      const samples = answers.find(({ member }) => member.name === name)?.value ?? [];
      return { name, samples, ...(error !== undefined && { error }) };
    }),
  };
}

export async function kill(
  deps: ApiDeps,
  monitor: AgentMonitor,
  key: ObjectKey<'MongoDB'>,
  fullId: string,
  audit: (note: Partial<AuditEntry>) => void,
): Promise<MemberOp> {
  const { namespace, name: database } = key;
  const fix = `list the operations: ${belay(namespace, 'current-ops', database)}`;
  const { uid, members } = await topologyOf(deps, key);
  const [, name, id] = OPERATION_ID.exec(fullId) ?? [];
  if (name === undefined || id === undefined)
    throw malformed('an operation id looks like orders-0:4711:9f2c1a', fix);
  const member = memberNamed(members, database, name);
  const { host, serviceId } = refOf(member);
  const login = member.role === 'router' ? await findSystemLogin(deps.secrets, uid, ADMIN) : null;
  // The id is part of the target, because the detail is replaced if the outcome is unknown.
  audit({ target: `MongoDB/${database}/${fullId}` });
  try {
    const op = await monitor.ask<'killOp'>(host, { kind: 'killOp', serviceId, id, login });
    const detail = `${operationText(op)} by ${op.user || op.client} after ${formatDuration(op.runningMillis)}${op.shape && `: ${op.shape}`}`;
    audit({ detail });
    return { ...op, id: fullId, member: name };
  } catch (failure) {
    const { code, message, retry } = asBelayError(failure);
    if (code === 'Refused') audit({ type: 'denial' });
    throw code === 'NotFound' || code === 'NoAnswer'
      ? new BelayError(code, message, { retry, fix })
      : failure;
  }
}
