/** What prevents watching or taking over an external deployment, each with its fix. */

import type { Finding } from '../../../../api/external.ts';
import { splitHostPort } from '../../../../base/address.ts';
import { equalValues } from '../../../../base/equal.ts';
import { blocker, warning } from '../../../../base/findings.ts';
import { formatBytes, formatDuration, SECOND } from '../../../../base/units.ts';
import { resolveVersion } from '../../../../model/mongodb/catalog.ts';
import { SUPPORTED_SERIES, seriesOf } from '../../../../model/mongodb/series.ts';
import { textAt } from '../../../../model/schema/paths.ts';
import type { ConnectionFailure } from '../../../../protocol/external.ts';
import { writeMajority } from '../../core/availability/check.ts';
import { certifiedHosts, memberCount, secretNames, tlsModeOf, usesX509 } from './document.ts';
import type { DiscoveryInput, Survey, SurveyedServer } from './types.ts';

const UPGRADE = `upgrade the replica set to one of ${SUPPORTED_SERIES.join(', ')} first, or copy it with belay migrate`;
const COPY = 'copy it into a new database with belay migrate';

const FAILURES: Readonly<Record<ConnectionFailure['cause'], readonly [code: string, fix: string]>> = {
  name: ['NameNotResolved', 'add the name to DNS or /etc/hosts of the control plane and of all hosts'],
  refused: ['MemberUnreachable', 'start it, and check its port and net.bindIp'],
  other: ['MemberUnreachable', 'check that it runs, and that no firewall blocks the control plane'],
  tls: [
    'TlsFailed',
    'match the members with tls, tlsCAFile and tlsCertificateKeyFile in the connection string',
  ],
  credentials: ['LoginFailed', 'put a user with the role clusterMonitor into the connection string'],
  version: ['VersionUnsupported', UPGRADE],
};

const KINDS: Readonly<Record<string, readonly [code: string, what: string, fix: string]>> = {
  standalone: [
    'Standalone',
    'is a standalone server',
    'adopt it on a host, with only this server in the connection string; or copy it with belay migrate',
  ],
  uninitiated: ['NotInitiated', 'has no replica set configuration', 'run rs.initiate() on it'],
  router: ['Sharded', 'is a router, and sharded clusters cannot be adopted or watched', COPY],
};

/** Needs no login, so it also explains why nothing could be read. */
export function connectionFindings(input: DiscoveryInput, survey: Survey | null): readonly Finding[] {
  const { servers, expectedSet } = input;
  const sets = [...new Set([expectedSet, ...servers.map(({ setName }) => setName)].filter(Boolean))];
  const rejecting = servers.filter(({ keyRejected }) => keyRejected).map(({ host }) => host);
  const findings = servers.flatMap((server) => serverFindings(server, survey));
  if (sets.length > 1)
    findings.push(
      blocker(
        'WrongReplicaSet',
        `the connection string and its hosts name different replica sets: ${sets.join(', ')}`,
        'correct its hosts or its replicaSet option',
      ),
    );
  else if (survey !== null) findings.push(...namesakeFindings(survey));
  if (rejecting.length > 0)
    findings.push(
      blocker(
        'WrongKey',
        `the key is rejected by ${rejecting.join(', ')}`,
        'use the file that security.keyFile names on the members; if it has two keys, finish that rotation first',
      ),
    );
  const distrusting = servers
    .filter((one) => one.certificateRejected && (one.details ? usesX509(one.details) : !one.keyRejected))
    .map(({ host }) => host);
  if (distrusting.length > 0)
    findings.push(
      blocker(
        'WrongCertificate',
        `the certificate of the new members does not pass as a member's on ${distrusting.join(', ')}`,
        `issue it with the O, OU and DC of the members' certificates${survey ? '' : '; if they use a keyfile, give that too'}`,
      ),
    );
  if (survey === null && findings.length === 0)
    findings.push(blocker('MemberUnreachable', 'only an arbiter answered', 'list a data-bearing member'));
  return findings;
}

/** Two replica sets can have the same name and key. An arbiter shows only its own name. */
function namesakeFindings({ servers, reference: { config } }: Survey): readonly Finding[] {
  const isOther = ({ kind, me, details }: SurveyedServer): boolean =>
    details === null
      ? kind === 'arbiter' && !config.members.some(({ host }) => host === me)
      : !equalValues(details.config.settings?.['replicaSetId'], config.settings?.['replicaSetId']);
  const others = servers.filter(isOther).map(({ host }) => host);
  const members = config.members.map(({ host }) => host).join(', ');
  const message = `two replica sets are named ${config._id}: one has ${members}, and another ${others.join(', ')}`;
  return others.length === 0 ? [] : [blocker('WrongReplicaSet', message, 'list the members of only one')];
}

function serverFindings(server: SurveyedServer, survey: Survey | null): Finding[] {
  const { host, kind, failure, keyRejected, certificateRejected } = server;
  const unusable = KINDS[kind ?? ''];
  if (unusable !== undefined) return [blocker(unusable[0], `${host} ${unusable[1]}`, unusable[2])];
  if (failure === null || ((keyRejected || certificateRejected) && failure.cause === 'credentials'))
    return [];
  const [code, fix] = FAILURES[failure.cause];
  const message = `${host}: ${failure.message}`;
  if (survey === null) return [blocker(code, message, fix)];
  const peer = survey.reference.peers.find((each) => each.host === host);
  if (peer === undefined)
    return [warning(code, message, 'it is not a member; remove it from connection strings')];
  const delay = survey.reference.config.members.find((row) => row.host === host)?.secondaryDelaySecs ?? 0;
  if (peer.healthy && delay > 0 && failure.cause === 'credentials')
    return [
      warning(
        'LoginDelayed',
        `${host} rejects the login; it is delayed by ${formatDuration(delay * SECOND)}, and gets a new user or password only after that time`,
        'none is needed; Belay reads the member once the login works',
      ),
    ];
  if (peer.healthy) return [blocker(code, `${message}, although the other members reach it`, fix)];
  const down = `${host} is down`;
  const repair = 'start it, or remove it with rs.remove()';
  if (survey.watch) return [warning('MemberDown', down, repair)];
  return takesMajorityWrites(survey)
    ? [
        warning(
          'MemberDown',
          down,
          survey.backupsOnly ? repair : 'none is needed, because the adoption replaces it',
        ),
      ]
    : [blocker('MemberDown', `${down}, and the others cannot acknowledge majority writes`, repair)];
}

/** A takeover begins with such writes. */
function takesMajorityWrites({ reference: { config }, servers }: Survey): boolean {
  const voters = config.members.filter(({ votes }) => votes === 1);
  const bearing = voters.filter(({ arbiterOnly }) => !arbiterOnly);
  const prompt = bearing.filter(
    (row) => !row.secondaryDelaySecs && !servers.some(({ host, failure }) => host === row.host && failure),
  );
  return prompt.length >= writeMajority(voters.length, bearing.length);
}

/** Applies to watching too. */
export function setFindings({ reference, ownerOf }: Survey): readonly Finding[] {
  const { config, options, version } = reference;
  const owner = config.members.map(({ host }) => ownerOf(host)).find((name) => name !== undefined);
  const findings: Finding[] = [];
  if (options.has('sharding.clusterRole'))
    findings.push(
      blocker('Sharded', `${config._id} is part of a sharded cluster, which is unsupported`, COPY),
    );
  if (resolveVersion(seriesOf(version) ?? '').kind === 'refused')
    findings.push(blocker('VersionUnsupported', `MongoDB ${version} is not supported`, UPGRADE));
  if (owner !== undefined)
    findings.push(
      blocker('AlreadyKnown', `Belay already has this replica set as ${owner}`, 'use that database'),
    );
  return findings;
}

/** What keeps Belay's members from joining the replica set. */
export const joinBlockers = (survey: Survey): readonly Finding[] => [
  ...authenticationBlockers(survey),
  ...stateBlockers(survey),
  // An existing backup member needs no other host.
  ...(survey.backupsOnly && survey.existing ? [] : hostBlockers(survey)),
  ...certificateFindings(survey),
];

/** The document keeps the members on the hosts that the certificate names, if each can have its own. */
function certificateFindings(survey: Survey): readonly Finding[] {
  const certified = certifiedHosts(survey);
  if (certified === null) return [];
  const message = `the certificate lacks the subject alternative name ${survey.uncertified.join(', ')} of Belay's hosts`;
  const fix = 'issue one for all their addresses, and run this command again with it';
  return certified.length < memberCount(survey)
    ? [blocker('CertificateNames', message, fix)]
    : [
        warning(
          'CertificateNames',
          `${message}, so spec.placement.hosts lists the others`,
          `to use every host, ${fix}`,
        ),
      ];
}

function authenticationBlockers(survey: Survey): readonly Finding[] {
  const { reference, servers, hasKey, hasCertificate, name } = survey;
  const servesClients = survey.backupsOnly === undefined;
  const anyHas = (key: string): boolean => servers.some(({ details }) => details?.options.get(key));
  const mode = textAt(reference.parameters, 'clusterAuthMode') ?? 'undefined';
  const findings: Finding[] = [];
  if (mode === 'undefined')
    findings.push(
      blocker(
        'NoAuthentication',
        'the replica set runs without authentication',
        'create users; restart each member with security.keyFile and security.transitionToAuth; give the clients credentials; then restart each without transitionToAuth',
      ),
    );
  else if (servesClients && anyHas('security.transitionToAuth'))
    findings.push(
      blocker(
        'NoAuthentication',
        'a member still accepts anonymous clients, which new members would reject',
        'give the clients credentials, then restart each member without security.transitionToAuth',
      ),
    );
  else if (servers.some(({ details }) => details !== null && usesX509(details) !== usesX509(reference)))
    findings.push(
      blocker(
        'ClusterAuthMode',
        'some members authenticate with a keyfile, and others with X.509',
        'finish that change of security.clusterAuthMode, or reverse it',
      ),
    );
  else if (!hasKey && !usesX509(reference))
    findings.push(
      blocker(
        'KeyfileMissing',
        'new members need the keyfile to join',
        `pass a copy of ${reference.options.get('security.keyFile')} with --keyfile, or use --watch to only watch the set`,
      ),
    );
  if (tlsModeOf(reference) !== 'disabled' && !hasCertificate)
    findings.push(
      blocker(
        'CertificateMissing',
        'the set uses TLS, so new members need a certificate from its CA',
        `issue one for the addresses of Belay's hosts, and pass key and certificate with --certificate and the CA as tlsCAFile; or apply the Secret ${secretNames(name).certificate}`,
      ),
    );
  const external = [reference.parameters['authenticationMechanisms']]
    .flat()
    .filter((mechanism) => !/^(SCRAM-|MONGODB-X509)/.test(String(mechanism)));
  if (servesClients && external.length > 0)
    findings.push(
      blocker(
        'MechanismUnsupported',
        `clients may log in with ${external.join(', ')}, which Belay does not support`,
        'move them to SCRAM or X.509, and remove the mechanism from authenticationMechanisms',
      ),
    );
  return findings;
}

function stateBlockers({ reference, servers }: Survey): readonly Finding[] {
  const { config, parameters } = reference;
  const details = servers.flatMap((server) => server.details ?? []);
  const series = [...new Set(details.map(({ version }) => seriesOf(version)))];
  const modes = [...new Set(details.map(tlsModeOf))];
  const target = textAt(parameters, 'featureCompatibilityVersion', 'targetVersion');
  const checks: readonly (readonly [boolean, code: string, message: string, fix: string])[] = [
    [!servers.some(({ primary }) => primary), 'NoPrimary', 'no primary answered', 'restore a majority first'],
    [series.length > 1, 'VersionsDiffer', `the members run ${series.join(' and ')}`, 'finish that upgrade'],
    [modes.length > 1, 'TlsModesDiffer', `the members use ${modes.join(' and ')}`, 'give them one TLS mode'],
    [
      target !== undefined,
      'FcvChanging',
      `the feature compatibility version is changing to ${target}`,
      'run setFeatureCompatibilityVersion again to finish the change',
    ],
    [
      config.members.some(({ horizons }) => horizons !== undefined),
      'Horizons',
      'the members have horizons, which every new member would need too',
      'remove them with rs.reconfig(); after the adoption, set spec.connectivity',
    ],
  ];
  return checks.flatMap(([applies, ...finding]) => (applies ? blocker(...finding) : []));
}

const isLoopback = (address: string): boolean => /^(localhost$|127\.|::1$)/.test(address);

const RENAME_MEMBERS =
  'give each member a DNS name: let it listen on that name with net.bindIp, and run in mongosh: c = rs.conf(); c.members[0].host = "NAME:PORT" (and so on for each member); rs.reconfig(c)';
const NAME_HOSTS = 'start belay up or belay agent with --address and a DNS name that the members can reach';

/** Behind a published port of a container, a member sees the control plane at another address. */
const isOtherLocalhost = ({ host, details }: SurveyedServer): boolean =>
  details?.peerAddress !== undefined &&
  details.config.members.some((row) => row.host === host) &&
  isLoopback(splitHostPort(host).address) &&
  !isLoopback(details.peerAddress);

function hostBlockers({ hosts, servers, reference: { config, dataBytes } }: Survey): readonly Finding[] {
  if (hosts?.length === 0)
    return [blocker('NoHosts', 'no host can take a new member', 'connect hosts with belay agent')];
  const local = config.members.some(({ host }) => isLoopback(splitHostPort(host).address));
  if (hosts === null && !local) return [];
  const contained = servers.find(isOtherLocalhost);
  if (contained !== undefined)
    return [
      blocker(
        'LocalhostMembers',
        `${contained.host} runs in a container or behind a proxy, so it could not reach a new member on localhost`,
        `${RENAME_MEMBERS}; then ${NAME_HOSTS}`,
      ),
    ];
  const usable = hosts?.filter(({ address }) => isLoopback(address) === local) ?? [];
  if (usable.length === 0)
    return [
      blocker(
        'LocalhostMembers',
        `MongoDB does not mix localhost with other member names, and ${local ? 'the members use' : "Belay's hosts use"} localhost`,
        local ? RENAME_MEMBERS : NAME_HOSTS,
      ),
    ];
  const most = Math.max(...usable.map(({ freeBytes }) => freeBytes));
  const message = `the data takes ${formatBytes(dataBytes)}, and no host has more than ${formatBytes(most)} free`;
  return most < dataBytes ? [blocker('DiskTooSmall', message, 'free space, or add a larger host')] : [];
}
