/** Which configurations a member accepts, and which of them need a restart. Pure. */
import { createHash } from 'node:crypto';
import { BelayError } from '../../base/error.ts';
import type { OwnerMarker } from '../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';
import type { RunPlan } from '../process/supervisor.ts';

interface Recipient {
  readonly serviceId: string;
  readonly owner: OwnerMarker | undefined;
  readonly current: MemberGoalConfig | null;
  readonly leaving: boolean;
}

/** Throws if the configuration is another member's or outdated, or if the service is being removed. */
export function checkSnapshot(
  snapshot: MemberGoalConfig,
  { serviceId, owner, current, leaving }: Recipient,
): void {
  if (owner?.clusterUid !== snapshot.clusterUid || owner.member !== snapshot.member) {
    throw new BelayError(
      'OwnershipConflict',
      `service ${serviceId} is not ${snapshot.member} of ${snapshot.cluster}`,
      {
        retry: 'never',
      },
    );
  }
  if (leaving)
    throw new BelayError('ServiceNotFound', `service ${serviceId} is being removed`, { retry: 'later' });
  if ((snapshot.data?.epoch ?? 0) < (current?.data?.epoch ?? 0))
    throw new BelayError('StaleSnapshot', `${snapshot.member} has switched to a newer data directory`, {
      retry: 'later',
    });
  if (current && snapshot.configVersion < current.configVersion) {
    throw new BelayError(
      'StaleSnapshot',
      `configuration ${snapshot.configVersion} of ${snapshot.member} is older than ${current.configVersion}`,
      { retry: 'never' },
    );
  }
}

/** The part of a run plan that follows from the configuration and the binary version. */
export const runOf = (
  snapshot: MemberGoalConfig,
  version: string,
): Omit<RunPlan, 'environment' | 'prepare'> => ({
  version,
  configVersion: snapshot.configVersion,
  inputs: inputsOf(snapshot, version),
  certificates: certificatesOf(snapshot),
  certificatesOnline: snapshot.certificatesOnline,
  limits: snapshot.limits,
});

/** What a process can be given while it runs. */
function certificatesOf({ tlsMode, caPem, certificatePem }: MemberGoalConfig): string {
  if (tlsMode === 'disabled') return '';
  return createHash('sha256').update(`${caPem}\n${certificatePem.reveal()}`).digest('hex');
}

/** What decides whether a process must be restarted: everything else that goes into its files, and nothing else. */
function inputsOf(snapshot: MemberGoalConfig, version: string): string {
  const { port, bindIp, tlsMode, cacheGb, userConfig, replicaSet, role, limits, restartToken } = snapshot;
  const { configServers } = snapshot;
  const secrets = [snapshot.keyFile.reveal()];
  const inputs = [
    version,
    port,
    bindIp,
    tlsMode,
    cacheGb,
    userConfig,
    replicaSet,
    role,
    limits,
    secrets,
    ...(restartToken === null ? [] : [restartToken]),
    ...(configServers === undefined ? [] : [configServers]),
    ...(snapshot.data === undefined ? [] : [snapshot.data.epoch]),
  ];
  return createHash('sha256').update(JSON.stringify(inputs)).digest('hex');
}
