/** The report of `belay adopt NAME` on a standalone server. */

import type { DiscoveryReport, Finding } from '../../../../api/external.ts';
import { blocker } from '../../../../base/findings.ts';
import { formatBytes, GIB } from '../../../../base/units.ts';
import { API_VERSION } from '../../../../model/index.ts';
import { resolveVersion } from '../../../../model/mongodb/catalog.ts';
import { isHarmlessOption } from '../../../../model/mongodb/harmlessOptions.ts';
import { managedKey } from '../../../../model/mongodb/managedKeys.ts';
import { CACHE_SIZE } from '../../../../model/mongodb/runtimeSettings.ts';
import { SUPPORTED_SERIES, seriesOf } from '../../../../model/mongodb/series.ts';
import { isLoopback } from '../../../../model/schema/network.ts';
import type { Loose } from '../../../../model/schema/paths.ts';
import type { SetDetails } from '../../../../protocol/external.ts';
import type { StandaloneFacts } from '../../../../protocol/standalone.ts';
import { backupPolicy, CERTIFICATE_PREFIX, secretNames, volumeFor } from './document.ts';
import { acceptedOptions } from './options.ts';
import { documentBlockers } from './report.ts';
import { lostOption, memoryFor } from './settings.ts';
import { processText } from './standaloneProcess.ts';
import { warnings } from './types.ts';

export interface StandaloneSurvey {
  readonly name: string;
  readonly namespace: string;
  /** `host:port`. */
  readonly seed: string;
  readonly login: { readonly username: string; readonly db: string };
  readonly storage: string | undefined;
  /** The host on whose machine the server runs. */
  readonly host: { readonly name: string; readonly address: string };
  readonly server: StandaloneFacts;
  readonly details: SetDetails;
}

const MIGRATE = 'copy it with belay migrate';

export const notOnHost = (seed: string): Finding =>
  blocker(
    'StandaloneElsewhere',
    `${seed} is a standalone server, and no agent of Belay finds its process and its files`,
    `run belay up or belay agent on its machine; if it runs in a container, ${MIGRATE}`,
  );

/** Why no member can take the server's place. `address` is that of its host. The planner checks these again. */
export function standaloneBlockers(server: StandaloneFacts, address: string): readonly Finding[] {
  const { options, version } = server;
  const external = server.mechanisms.filter((mechanism) => !/^(SCRAM-|MONGODB-X509)/.test(mechanism));
  const checks: readonly (readonly [boolean, code: string, message: string, fix: string])[] = [
    [
      !server.requiresLogin,
      'NoAuthentication',
      "the server accepts clients without a password, which Belay's member would reject",
      'give each application a user, and restart the server with security.authorization: enabled',
    ],
    [
      resolveVersion(seriesOf(version) ?? '').kind === 'refused',
      'VersionUnsupported',
      `MongoDB ${version} is not supported`,
      `upgrade the server to one of ${SUPPORTED_SERIES.join(', ')} first, or ${MIGRATE}`,
    ],
    [
      server.changesFcv,
      'FcvChanging',
      'the feature compatibility version is changing',
      'run setFeatureCompatibilityVersion again to finish the change',
    ],
    [
      server.wasMember,
      'FormerMember',
      "the server's files have the configuration of a replica set",
      'start it with replication.replSetName and adopt that replica set; or, if the set no longer exists, drop the database local',
    ],
    [
      options['security.enableEncryption'] === true ||
        Object.keys(options).some((key) => /inMemory/.test(key)),
      'FilesUnusable',
      "the server's data is encrypted or in memory, so Belay's member cannot open it",
      MIGRATE,
    ],
    [
      external.length > 0,
      'MechanismUnsupported',
      `clients may log in with ${external.join(', ')}, which Belay does not support`,
      'move them to SCRAM or X.509, and remove the mechanism from authenticationMechanisms',
    ],
    [
      server.listensBeyondLoopback && isLoopback(address),
      'LocalhostMembers',
      `the server accepts clients from other machines, but its host has the address ${address}, to which their drivers would turn`,
      'start belay up or belay agent with --address and a name that the applications can reach',
    ],
  ];
  return checks.flatMap(([applies, ...finding]) => (applies ? blocker(...finding) : []));
}

/** Without TLS, the members still encrypt their own traffic once there are several. */
function securityOf({ server: { options, mechanisms }, details }: StandaloneSurvey): Loose {
  const { tlsMode: mode, requiredModes } = details;
  const x509 = mode !== 'disabled' && requiredModes.some((required) => required.mode === 'X509');
  const mutual =
    mode === 'requireTLS' &&
    'net.tls.CAFile' in options &&
    options['net.tls.allowConnectionsWithoutCertificates'] !== true;
  return {
    tls: mode === 'disabled' ? { mode: 'preferTLS' } : { mode, certsSecretPrefix: CERTIFICATE_PREFIX },
    authentication: {
      modes: [
        'SCRAM-SHA-256',
        ...mechanisms.filter((one) => one === 'SCRAM-SHA-1'),
        ...(x509 ? ['X509'] : []),
      ],
      ...(mutual && { requireClientTLSAuthentication: true }),
    },
  };
}

function specOf(survey: StandaloneSurvey): Loose {
  const { name, seed, login, storage, host, server, details } = survey;
  const passwordSecretKeyRef = { name: secretNames(name).login };
  return {
    type: 'ReplicaSet',
    version: seriesOf(server.version),
    members: 1,
    adoption: { seeds: [seed], standalone: { host: host.name, ...login, passwordSecretKeyRef } },
    security: securityOf(survey),
    // Every restart of a single member interrupts, as it did before.
    maintenance: { interruption: 'Allowed' },
    ...(server.listensBeyondLoopback && { listenOn: 'AllAddresses' }),
    ...volumeFor(2 * details.dataBytes),
    ...(storage !== undefined && { backup: backupPolicy(storage) }),
  };
}

export function standaloneReport(survey: StandaloneSurvey): Omit<DiscoveryReport, 'secrets'> {
  const { name, namespace, seed, host, server, details, storage } = survey;
  const { options, local, version, featureCompatibilityVersion, cacheBytes } = server;
  if (local === undefined) return { replicaSet: null, document: null, findings: [notOnHost(seed)] };
  const base = specOf(survey);
  const own = Object.entries(options).filter(([key]) => !managedKey(key) && key !== 'config');
  const carried = acceptedOptions(
    base,
    own.filter(([key]) => isHarmlessOption(key)),
  );
  const spec = { ...base, ...(carried.size > 0 && { additionalMongodConfig: Object.fromEntries(carried) }) };
  const document = { apiVersion: API_VERSION, kind: 'MongoDB', metadata: { name, namespace }, spec };
  const blockers = standaloneBlockers(server, host.address);
  const changes = warnings([
    [
      storage === undefined,
      'NoBackups',
      'the document has no backups',
      'pass --storage, --bucket or --backup-dir',
    ],
    [
      !carried.has(CACHE_SIZE) && cacheBytes > GIB,
      'CacheFromMemory',
      `the WiredTiger cache has ${formatBytes(cacheBytes)}, and the member derives its own from spec.resources.memory`,
      `set that to what the member may use; ${memoryFor(cacheBytes)} keeps the size`,
    ],
  ]);
  return {
    replicaSet: null,
    standalone: {
      address: seed,
      version,
      featureCompatibilityVersion,
      dataBytes: details.dataBytes,
      host: host.name,
      takeover: processText(local),
    },
    document: blockers.length > 0 ? null : document,
    findings: [
      ...(blockers.length > 0 ? blockers : documentBlockers(document)),
      ...changes,
      ...own.flatMap(([key]) => (carried.has(key) ? [] : lostOption(key))),
    ],
  };
}
