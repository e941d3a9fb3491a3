/** The spec for a surveyed replica set, and how the result will differ from that set. */

import type { Finding } from '../../../../api/external.ts';
import { formatBytes, GIB, MIB } from '../../../../base/units.ts';
import { memberSettings } from '../../../../model/kinds/mongodb.ts';
import { seriesOf } from '../../../../model/mongodb/series.ts';
import { OPLOG_SIZE } from '../../../../model/mongodb/serverOptions.ts';
import { type Loose, listAt, textAt } from '../../../../model/schema/paths.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { certificateSecret } from '../../core/certificates/supplied.ts';
import { applicationWarnings, minOplogWindowOf } from './clients.ts';
import { carriedOptions } from './options.ts';
import { type MemberDetails, type Survey, warnings } from './types.ts';

export const CERTIFICATE_PREFIX = 'adopted';
const DEFAULT_VOLUME_GIB = 10;

export const secretNames = (
  name: string,
): Readonly<Record<'watch' | 'keyfile' | 'login' | 'certificate', string>> => ({
  watch: `${name}-watch`,
  keyfile: `${name}-adopted-keyfile`,
  login: `${name}-adopted-login`,
  certificate: certificateSecret(CERTIFICATE_PREFIX, name),
});

export const tlsModeOf = ({ parameters }: MemberDetails): string =>
  textAt(parameters, 'tlsMode') ?? 'disabled';

/** In these modes the members send their certificates, so new members need no key. */
export const usesX509 = ({ parameters }: MemberDetails): boolean =>
  ['sendX509', 'x509'].includes(textAt(parameters, 'clusterAuthMode') ?? '');

export const commonFields = ({ reference }: Survey, members: number): Loose => ({
  type: 'ReplicaSet',
  version: seriesOf(reference.version),
  replicaSetName: reference.config._id,
  members,
});

export const watchSpec = (survey: Survey): Loose => ({
  ...commonFields(survey, survey.reference.config.members.length),
  watch: { secretRef: { name: secretNames(survey.name).watch } },
});

/**
 * A takeover has the data-bearing members, and one more if their votes are even. One that continues a recovery window has at
 * least three votes, because snapshots would otherwise stall the writes.
 */
export function memberCount({ backupsOnly, existing, reference: { config } }: Survey): number {
  if (backupsOnly) return 1;
  const data = config.members.filter(({ arbiterOnly }) => !arbiterOnly);
  const voters = data.filter(({ votes }) => votes === 1).length;
  const wanted = Math.max(voters % 2 === 0 ? voters + 1 : voters, existing ? 3 : 1);
  return data.length + wanted - voters;
}

export interface Proposal {
  readonly spec: Loose;
  readonly findings: readonly Finding[];
}

export const volumeFor = (bytes: number): Loose =>
  bytes > DEFAULT_VOLUME_GIB * GIB ? { storage: { size: `${Math.ceil(bytes / GIB)}Gi` } } : {};

export const backupPolicy = (storage: string): Loose => ({
  storage,
  recoveryWindow: '14d',
  drill: { cron: '0 4 * * sun', timeLimit: 'auto' },
});

/** The fields with which Belay's members join the replica set. `adoption` has further fields of that section. */
export function joiningSpec(survey: Survey, adoption: Loose): Loose {
  const { reference, name } = survey;
  const certified = certifiedHosts(survey);
  return {
    adoption: {
      seeds: seedsOf(survey),
      ...(!usesX509(reference) && { keyFileSecretRef: { name: secretNames(name).keyfile } }),
      ...adoption,
    },
    security: securityOf(reference),
    ...(certified !== null && certified.length > 0 && { placement: { hosts: certified } }),
    ...volumeFor(2 * reference.dataBytes + oplogBytes(reference)),
  };
}

export function takeoverSpec(survey: Survey): Proposal {
  const { reference } = survey;
  const data = reference.config.members.filter(({ arbiterOnly }) => !arbiterOnly);
  const added = memberCount(survey) - data.length;
  const memberConfig = data.map(memberConfigOf);
  const listed = memberConfig.findLastIndex((entry) => Object.keys(entry).length > 0) + 1;
  const base = {
    ...commonFields(survey, data.length + added),
    ...(listed > 0 && { memberConfig: memberConfig.slice(0, listed) }),
    ...joiningSpec(survey, { minOplogWindow: minOplogWindowOf(survey) }),
    ...(survey.backup && { backup: backupPolicy(survey.backup.storage) }),
  };
  const { config, findings } = carriedOptions(survey, base);
  return {
    spec: { ...base, ...(Object.keys(config).length > 0 && { additionalMongodConfig: config }) },
    findings: [
      ...memberWarnings(survey, data, added),
      ...joiningWarnings(survey),
      ...setWarnings(survey),
      ...applicationWarnings(survey),
      ...srvWarnings(survey),
      ...findings,
    ],
  };
}

const oplogBytes = ({ settings }: MemberDetails): number => Number(settings?.options[OPLOG_SIZE] ?? 0) * MIB;

/** The hosts that the certificate names; null if it excludes none. */
export const certifiedHosts = ({ reference, hosts, uncertified }: Survey): readonly string[] | null =>
  hosts === null || uncertified.length === 0 || tlsModeOf(reference) === 'disabled'
    ? null
    : hosts.filter(({ address }) => !uncertified.includes(address)).map(({ name }) => name);

/** Only what differs from the defaults. */
function memberConfigOf({ votes, priority, hidden, secondaryDelaySecs, tags = {} }: ConfigMember): Loose {
  const entry = {
    ...(votes === 0 && { votes }),
    ...(hidden && { hidden }),
    ...(secondaryDelaySecs ? { secondaryDelaySecs } : {}),
    ...(Object.keys(tags).length > 0 && { tags }),
  };
  return priority === memberSettings(entry).priority ? entry : { ...entry, priority };
}

/** In the order of the connection string, because the first one stays for the clients that use that string. */
function seedsOf({ servers, reference }: Survey): readonly string[] {
  const data = reference.config.members.filter(({ arbiterOnly }) => !arbiterOnly).map(({ host }) => host);
  const given = servers.map(({ me, host }) => me ?? host).filter((host) => data.includes(host));
  return [...new Set([...given, ...data])];
}

function securityOf(reference: MemberDetails): Loose {
  const { options, parameters, users } = reference;
  const mode = tlsModeOf(reference);
  const accepts = (mechanism: string): boolean =>
    listAt(parameters, 'authenticationMechanisms').includes(mechanism);
  const x509 =
    mode !== 'disabled' && accepts('MONGODB-X509') && users.some(({ name }) => name.startsWith('$external.'));
  const mutual =
    mode === 'requireTLS' &&
    options.has('net.tls.CAFile') &&
    options.get('net.tls.allowConnectionsWithoutCertificates') !== true;
  return {
    tls: { mode, ...(mode !== 'disabled' && { certsSecretPrefix: CERTIFICATE_PREFIX }) },
    authentication: {
      modes: ['SCRAM-SHA-256', ...(accepts('SCRAM-SHA-1') ? ['SCRAM-SHA-1'] : []), ...(x509 ? ['X509'] : [])],
      ...(mutual && { requireClientTLSAuthentication: true }),
      ...(usesX509(reference) && { internalCluster: 'X509' }),
    },
  };
}

const srvWarnings = ({ srvHost }: Survey): readonly Finding[] =>
  warnings([
    [
      srvHost !== undefined,
      'SrvRecords',
      `the SRV records of ${srvHost} list the old members, and Belay does not change them`,
      'before you finish, point them at the new members, or give the applications the new connection string',
    ],
  ]);

function memberWarnings(
  { reference, hosts }: Survey,
  data: readonly ConfigMember[],
  added: number,
): readonly Finding[] {
  const named = (matches: (row: ConfigMember) => unknown): string =>
    reference.config.members
      .filter(matches)
      .map(({ host }) => host)
      .join(', ');
  const arbiters = named(({ arbiterOnly }) => arbiterOnly);
  const delayed = named(({ secondaryDelaySecs }) => secondaryDelaySecs);
  const unindexed = named(({ buildIndexes }) => buildIndexes === false);
  const members = data.length + added;
  const roomy = hosts?.filter(({ freeBytes }) => freeBytes >= reference.dataBytes).length ?? members;
  return warnings([
    [
      arbiters !== '',
      'ArbiterRetired',
      `Belay runs no arbiters, so it removes ${arbiters}`,
      'stop it afterwards',
    ],
    [
      added > 0,
      'MemberAdded',
      added === 1
        ? 'the document has one more data-bearing member, so that the number of votes is odd'
        : `the document has ${added} more data-bearing members, so that snapshots stall no writes`,
      'check that the hosts have room for another copy of the data',
    ],
    [
      arbiters !== '' && !reference.hasWriteConcern,
      'WriteConcernImplicit',
      'with an arbiter, the implicit default write concern can be w:1; the adoption keeps the current value and makes it explicit',
      'for the safer default, set spec.adoption.defaultWriteConcern: majority',
    ],
    [
      delayed !== '',
      'DelayRestarts',
      `the replacement of ${delayed} starts from current data, so it protects only after its delay has passed`,
      'keep the old data directory until then',
    ],
    [
      unindexed !== '',
      'IndexesBuilt',
      `the replacement of ${unindexed} builds indexes`,
      'allow space for them',
    ],
    [
      data.filter(({ votes }) => votes === 1).length + added === 1 && !usesX509(reference),
      'SingleVoter',
      'finishing the adoption restarts each member, which interrupts a set with one voter',
      'add two members, or set spec.maintenance.interruption: Allowed',
    ],
    [
      roomy > 0 && roomy < members,
      'FewHosts',
      `only ${roomy} of Belay's hosts can hold the data, so some of the ${members} members would share a host`,
      'connect more hosts with belay agent',
    ],
    [
      hosts !== null &&
        roomy > 0 &&
        hosts.every(({ freeBytes }) => freeBytes < reference.dataBytes + oplogBytes(reference)),
      'OplogTooLarge',
      `no host has room for the data and a full oplog of ${formatBytes(oplogBytes(reference))}`,
      `free space, or lower ${OPLOG_SIZE} in spec.additionalMongodConfig, which shortens the oplog window`,
    ],
  ]);
}

export const joiningWarnings = ({ reference }: Survey): readonly Finding[] =>
  warnings([
    [
      reference.sizeUnknown === true,
      'SizeUnknown',
      'listDatabases failed or is still running, so the size of the data is unknown and counts as 0',
      'repeat the discovery in a few minutes, or set spec.storage.size yourself; the adoption measures the data before it adds a member',
    ],
    [
      reference.enterprise,
      'Enterprise',
      'the members run MongoDB Enterprise, and the new ones run Community or Percona Server',
      'check that you use no Enterprise feature, such as auditing or encryption at rest',
    ],
  ]);

function setWarnings({ reference: { users, parameters, version } }: Survey): readonly Finding[] {
  const restricted = users.filter(({ restrictsServer }) => restrictsServer).map(({ name }) => name);
  const fcv = textAt(parameters, 'featureCompatibilityVersion', 'version');
  return warnings([
    [
      restricted.length > 0,
      'UserRestricted',
      `${restricted.join(', ')} may log in only to certain server addresses`,
      'add the addresses of the new members to serverAddress in the authenticationRestrictions of these users or their roles',
    ],
    [
      fcv !== seriesOf(version),
      'FcvKept',
      `the feature compatibility version stays ${fcv}, below the release series ${seriesOf(version)}`,
      'raise it after the adoption with belay raise-fcv',
    ],
  ]);
}
