/** Effects on the platform: runtimes and volumes. */

import { TELEMETRY_ENV } from '../../../model/index.ts';
import { UNKNOWN_ICU } from '../../../model/mongodb/collation.ts';
import { type Platform, platformOf, type ResourceRef } from '../../../platforms/platform.ts';
import type { MemberSpec } from '../../../protocol/goalConfig.ts';
import { isAdoptionAt, replacesStandalone } from '../../plan/core/activity/adoption.ts';
import { icuOf } from '../../plan/core/collation.ts';
import { componentOf, isRouter, serviceHostname } from '../../plan/core/topology.ts';
import { backupIcu, hasData, sourceBackupKey } from './collation.ts';
import type { Effect } from './effect.ts';
import { done, member, notPlaced, restartPrecondition, type Work } from './work.ts';

export async function deploy(work: Work, name: string, version: string): Promise<Effect> {
  const target = member(work, name);
  const [address, port] = [target.nextAddress ?? target.address, target.port];
  if (address === null || port === null) throw notPlaced(name);
  const runtime = { ...resource(work, name, 'serviceId'), address, port };
  const spec = await memberSpec(work, name, version);
  return done(await platform(work).deploy(runtime, spec, work, restartPrecondition(work, target)));
}

export const platform = (work: Work): Platform => platformOf(work.platforms, work.desired);

export function resource(work: Work, name: string, field: 'serviceId' | 'volumeId'): ResourceRef {
  const { [field]: id, host } = member(work, name);
  if (id === null || host === null) throw notPlaced(name);
  return { id, host, clusterUid: work.state.uid, member: name };
}

export async function memberSpec(work: Work, name: string, version: string): Promise<MemberSpec> {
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
    ...(replacesStandalone(state) && isAdoptionAt(state, 'Checking', 'Moving') && { replacesServer: true }),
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
function wantedIcu({ agents, informer, state, desired, reading }: Work): number | undefined {
  const own = state.members
    .filter(hasData)
    .map((member) => icuOf(reading, member))
    .find(Boolean);
  if (own !== undefined || state.phase !== 'creating') return own ?? UNKNOWN_ICU;
  const backupKey = sourceBackupKey(desired.namespace, state.restore?.dataSource ?? desired.clone);
  return (
    state.adoption?.icu ??
    (backupKey && backupIcu(informer.get(backupKey))) ??
    reading.hosts.map(({ name }) => agents.host(name)?.facts.icu?.[desired.version]).find(Boolean)
  );
}
