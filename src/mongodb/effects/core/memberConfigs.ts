/** Sends member configs, with their certificates and credentials, to agents. */

import type { Precondition } from '../../../channel/agents.ts';
import { requiresClientCertificates } from '../../../model/mongodb/clientCertificates.ts';
import type { CommandOutcome, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { agentCredentialPhase } from '../../plan/core/activity/passwordRotation.ts';
import { certificateNeed } from '../../plan/core/certificates/need.ts';
import { certifiedNames } from '../../plan/core/certificates/publicNames.ts';
import { assignedAuthMode, authModeField, clusterAuthModeOf } from '../../plan/core/clusterAuth.ts';
import { parseConfigHash } from '../../plan/core/configHash.ts';
import { assignedConfig, configInputs } from '../../plan/core/configInputs.ts';
import { keysIn, keysOf } from '../../plan/core/keyIds.ts';
import { withMember } from '../../plan/core/state.ts';
import type { MemberState } from '../../plan/core/types.ts';
import type { DataSwitch } from '../../plan/seeding/types.ts';
import { notConfirmed, outcomeOf, run, runAs } from './commands.ts';
import type { MemberCertificate } from './credentials.ts';
import type { Effect } from './effect.ts';
import type { SystemUsername } from './systemUsers.ts';
import { done, member, notPlaced, ref, type Work } from './work.ts';

export type MemberSettings = Pick<MemberGoalConfig, 'tlsMode' | 'cacheGb' | 'userConfig' | 'limits' | 'hash'>;

interface PublishOptions {
  /** Used instead of the goal's. */
  readonly settings?: MemberSettings | undefined;
  readonly certificatesOnline?: boolean;
  readonly run?: MemberGoalConfig['run'];
  readonly precondition?: Precondition;
}

export async function publish(
  work: Work,
  name: string,
  configVersion: number,
  { certificatesOnline = false, run = 'running', precondition = {}, settings: own }: PublishOptions = {},
): Promise<Effect> {
  const { desired, state, agents, credentials } = work;
  const target = member(work, name);
  const keys = own ? keysIn(own.hash) : keysOf(state);
  const mode = own ? assignedAuthMode({ activated: { configHash: own.hash } }) : clusterAuthModeOf(state);
  const [{ certificate, settings, assigned }, keyFile, logins] = await Promise.all([
    nextCertificate(work, target),
    credentials.keyFile(state.uid, state.restore?.generation, keys),
    agentLogins(work),
  ]);
  const { clusterAuthMode: _, ...inputs } = configInputs(state, desired, target, configVersion);
  const config: MemberGoalConfig = {
    ...inputs,
    ...own,
    ...authModeField(mode),
    certificatesOnline,
    run,
    ...settings,
    keyFile,
    ...logins,
  };
  await agents.publish(ref(target), config, work.fence, precondition);
  await credentials.promote(state.uid, name, certificate);
  const summary = own && { tlsMode: own.tlsMode, cacheGb: own.cacheGb, configHash: own.hash };
  return done({
    activated: { ...assignedConfig(state, desired, name, configVersion, assigned), ...summary },
  });
}

/** Restarts the member on another data directory. */
export const publishWithData = (
  work: Work,
  { member: name, configVersion, data }: DataSwitch,
): Promise<Effect> =>
  publish({ ...work, state: withMember(work.state, name, { data }) }, name, configVersion);

/** The certificate for the member's next config: a new one if it needs one. */
export async function nextCertificate(
  work: Work,
  target: MemberState,
): Promise<{
  readonly certificate: MemberCertificate;
  readonly settings: ReturnType<typeof tlsSettings>;
  readonly assigned: MemberCertificate['given'];
}> {
  const { desired, state, credentials, clock } = work;
  const successor = certificateNeed(state, work.reading, target, clock.now()) !== null;
  const certificate =
    (await work.certificates.prepare(work, work.reading, target)) ??
    (await credentials.certificate(desired, state.uid, target, clock.now(), successor));
  // The names of a supplied certificate are recorded when it is observed.
  const names = work.reading.certificates === undefined ? certifiedNames(target) : {};
  return {
    certificate,
    settings: tlsSettings(work, target, certificate),
    assigned: { ...certificate.given, ...names },
  };
}

function tlsSettings(
  { desired, state }: Work,
  { address }: MemberState,
  { caPem, pem, clusterPem, given }: MemberCertificate,
): Pick<MemberGoalConfig, 'caPem' | 'certificatePem' | 'clusterPem' | 'certificateName' | 'mutualTls'> {
  const configs = [
    desired.mongodConfig,
    ...state.members.map((m) => parseConfigHash(m.activated?.configHash)?.config),
  ];
  return {
    caPem,
    certificatePem: pem,
    ...(clusterPem && { clusterPem }),
    ...(given.suppliedChain === undefined || address === null ? {} : { certificateName: address }),
    ...(configs.some(requiresClientCertificates) ? { mutualTls: true } : {}),
  };
}

/** The agent's credentials for the current phase of a rotation. */
async function agentLogins({
  state,
  credentials,
}: Work): Promise<Pick<MemberGoalConfig, 'monitor' | 'nextMonitor'>> {
  const monitor = await credentials.login(state.uid, MONITOR);
  const both = agentCredentialPhase(state)?.both === true;
  return { monitor, nextMonitor: both ? await credentials.stagedLogin(state.uid, MONITOR) : null };
}
const MONITOR: SystemUsername = 'clusterMonitor';

/** Sends the current config with new passwords, which causes no restart. */
export async function giveLogins(work: Work, name: string, configVersion: number): Promise<Effect> {
  const { desired, state, agents, credentials } = work;
  const target = member(work, name);
  if (target.activated === null) throw notPlaced(name);
  const [certificate, keyFile, logins] = await Promise.all([
    (await work.certificates.prepare(work, work.reading, target)) ??
      credentials.certificateInUse(state.uid, name),
    credentials.keyFile(state.uid, state.restore?.generation, keysOf(state)),
    agentLogins(work),
  ]);
  const config: MemberGoalConfig = {
    ...configInputs(state, desired, target, configVersion),
    certificatesOnline: true,
    ...tlsSettings(work, target, certificate),
    keyFile,
    ...logins,
  };
  // Drop the old password only after the new one has replicated to this member.
  const proof =
    logins.nextMonitor === null ? await run(work, name, { kind: 'verifyLogin', as: logins.monitor }) : null;
  if (proof !== null && proof.kind !== 'done') return { outcome: notConfirmed(outcomeOf(proof, {})) };
  await agents.publish(ref(target), config, work.fence);
  await credentials.promote(state.uid, name, certificate);
  const { certificate: known, tlsMode } = target.activated;
  const { given } = certificate;
  // An interrupted rotation may have left a new certificate, which the process must load too.
  const certificateChanged =
    tlsMode !== 'disabled' &&
    (given.fingerprint !== known?.fingerprint ||
      given.trust !== known.trust ||
      given.suppliedChain !== known.suppliedChain);
  if (!certificateChanged)
    return done({ activated: assignedConfig(state, desired, name, configVersion, known) });
  const taken = await takeCertificate(work, name, configVersion);
  return taken.kind === 'done'
    ? done({ activated: assignedConfig(state, desired, name, configVersion, given) })
    : { outcome: outcomeOf(taken, {}) };
}

export const takeCertificate = (work: Work, name: string, configVersion: number): Promise<CommandOutcome> =>
  runAs(work, name, 'clusterAdmin', { kind: 'rotateCertificates', configVersion });
