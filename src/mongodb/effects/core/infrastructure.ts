/** Effects on the platform: runtimes and volumes. */

import { check } from '../../../base/error.ts';
import type { Bytes } from '../../../base/units.ts';
import { TELEMETRY_ENV } from '../../../model/index.ts';
import { UNKNOWN_ICU } from '../../../model/mongodb/collation.ts';
import { type Platform, platformOf, type ResourceRef } from '../../../platforms/platform.ts';
import type { MemberSpec } from '../../../protocol/goalConfig.ts';
import { icuOf } from '../../plan/core/collation.ts';
import { componentOf, isRouter, serviceHostname } from '../../plan/core/topology.ts';
import type { Placement } from '../../plan/lifecycle/provisioning/types.ts';
import { cloneIcu, hasData } from './collation.ts';
import type { Effect } from './effect.ts';
import { memberSecrets } from './names.ts';
import { done, member, notPlaced, primaryPrecondition, type Work } from './work.ts';

export async function importMember(work: Work, name: string, placement: Placement | null): Promise<Effect> {
  const spec = await memberSpec(work, name, work.desired.version);
  return done(await platform(work).createMember(spec, placement, work));
}

export async function deploy(work: Work, name: string, version: string): Promise<Effect> {
  const target = member(work, name);
  const { address, port } = target;
  if (address === null || port === null) throw notPlaced(name);
  const runtime = { ...resource(work, name, 'serviceId'), address, port };
  const spec = await memberSpec(work, name, version);
  return done(await platform(work).deploy(runtime, spec, work, primaryPrecondition(work, target)));
}

export async function deleteRuntime(work: Work, name: string): Promise<Effect> {
  return done(await platform(work).deleteRuntime(resource(work, name, 'serviceId'), work));
}

export async function growVolume(work: Work, name: string, sizeBytes: Bytes): Promise<Effect> {
  return done(await platform(work).growVolume(resource(work, name, 'volumeId'), sizeBytes, work));
}

export async function resize(work: Work, name: string, resources: MemberSpec['resources']): Promise<Effect> {
  const started = await platform(work).resize?.(resource(work, name, 'serviceId'), resources, work);
  check(started !== undefined, 'A4.9', 'the platform cannot resize a runtime');
  return done(started);
}

/** Also deletes a removed member's certificate. Deleting the database removes all secrets in a later step. */
export async function deleteVolume(work: Work, name: string): Promise<Effect> {
  const started = done(await platform(work).deleteVolume(resource(work, name, 'volumeId'), work));
  if (member(work, name).stage !== 'removing') return started;
  return { ...started, also: { secretPrefixesToDelete: [memberSecrets(work.state.uid, name)] } };
}

const platform = (work: Work): Platform => platformOf(work.platforms, work.desired);

export function resource(work: Work, name: string, field: 'serviceId' | 'volumeId'): ResourceRef {
  const { [field]: id, host } = member(work, name);
  if (id === null || host === null) throw notPlaced(name);
  return { id, host, clusterUid: work.state.uid, member: name };
}

async function memberSpec(work: Work, name: string, version: string): Promise<MemberSpec> {
  const { desired, state, installation, credentials } = work;
  const target = member(work, name);
  const hostname = serviceHostname(desired, name);
  const { volumeBytes, cpus, memoryBytes } = componentOf(desired, target) ?? desired;
  const icu = wantedIcu(work);
  return {
    hostname,
    owner: await credentials.marker(state.installation ?? installation, state.uid, name, hostname),
    product: isRouter(target) ? 'mongos' : 'mongod',
    version,
    ...(icu !== undefined && { icu }),
    environment: { ...TELEMETRY_ENV },
    volume: {
      sizeBytes: volumeBytes,
      id: target.volumeId,
      ...(target.newestRun !== undefined && { hasData: true }),
    },
    resources: { cpus, memoryBytes },
    ...(desired.timing?.shutdownTimeoutSet && { shutdownTimeoutMillis: desired.timing.shutdownTimeout }),
  };
}

/** The ICU that a member's build should have. Undefined for an empty database whose version no host has yet. */
function wantedIcu({ agents, informer, state, desired, object, reading }: Work): number | undefined {
  const own = state.members
    .filter(hasData)
    .map((member) => icuOf(reading, member))
    .find(Boolean);
  if (own !== undefined || state.phase !== 'creating') return own ?? UNKNOWN_ICU;
  return (
    state.adoption?.icu ??
    cloneIcu(informer, desired.namespace, object.spec.dataSource) ??
    reading.hosts.map(({ name }) => agents.host(name)?.facts.icu?.[desired.version]).find(Boolean)
  );
}
