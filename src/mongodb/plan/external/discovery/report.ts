/** From a survey to the report of `belay adopt NAME`. */

import type { DiscoveryReport, Finding } from '../../../../api/external.ts';
import { blocker } from '../../../../base/findings.ts';
import { MONGODB_COM } from '../../../../model/convert/mongodbCom.ts';
import { API_VERSION, validate } from '../../../../model/index.ts';
import { nestConfig } from '../../../../model/mongodb/managedKeys.ts';
import { type Loose, listAt, mapAt, textAt } from '../../../../model/schema/paths.ts';
import { backupsOnlySpec, continuedSpec, withBackupsOnlyFix, withoutOwnMembers } from './backupsOnly.ts';
import { connectionFindings, joinBlockers, setFindings } from './blockers.ts';
import { type Proposal, takeoverSpec, tlsModeOf, watchSpec } from './document.ts';
import type { DiscoveryInput, MemberDetails, Survey, SurveyedServer } from './types.ts';

/** The primary's details, or else those with the newest configuration. */
export const referenceOf = (servers: readonly SurveyedServer[]): MemberDetails | undefined =>
  servers.find(({ primary, details }) => primary && details)?.details ??
  servers.flatMap(({ details }) => details ?? []).sort((a, b) => b.config.version - a.config.version)[0];

export function discoveryReport(input: DiscoveryInput): Omit<DiscoveryReport, 'secrets'> {
  const report = reportOn({ ...input, servers: withoutOwnMembers(input) });
  return input.backupsOnly ? { ...report, findings: report.findings.map(withBackupsOnlyFix) } : report;
}

function proposalFor(survey: Survey): Proposal {
  if (survey.watch) return { spec: watchSpec(survey), findings: [] };
  const { spec, findings } = survey.backupsOnly ? backupsOnlySpec(survey) : takeoverSpec(survey);
  return { spec: continuedSpec(survey, spec), findings };
}

function reportOn(input: DiscoveryInput): Omit<DiscoveryReport, 'secrets'> {
  const reference = referenceOf(input.servers);
  if (reference === undefined)
    return { replicaSet: null, document: null, findings: connectionFindings(input, null) };
  const survey: Survey = { ...input, reference };
  const { spec, findings: changes } = proposalFor(survey);
  const { name, namespace, existing } = input;
  const metadata = existing?.document['metadata'] ?? { name, namespace };
  const document = { apiVersion: API_VERSION, kind: 'MongoDB', metadata, spec };
  const unsupported = setFindings(survey);
  const findings = [
    ...connectionFindings(input, survey),
    ...unsupported,
    ...(input.watch ? [] : joinBlockers(survey)),
    ...(unsupported.length > 0 ? [] : documentBlockers(document)),
    ...changes,
  ].sort((a, b) => a.level.localeCompare(b.level));
  return { replicaSet: summaryOf(survey), document: unsupported.length > 0 ? null : document, findings };
}

export const documentBlockers = (document: unknown): readonly Finding[] =>
  validate(document).problems.map(({ path, message }) =>
    blocker('DocumentInvalid', `${path} ${message}`, 'change the name or the replica set accordingly'),
  );

function summaryOf({ reference, servers }: Survey): DiscoveryReport['replicaSet'] {
  const { config, peers, parameters, dataBytes } = reference;
  return {
    name: config._id,
    featureCompatibilityVersion: textAt(parameters, 'featureCompatibilityVersion', 'version') ?? '',
    tlsMode: tlsModeOf(reference),
    dataBytes,
    members: config.members.map(({ host, votes }) => {
      const version = servers.find((server) => server.host === host)?.details?.version;
      const state = peers.find((peer) => peer.host === host)?.state ?? 'UNKNOWN';
      return { host, state, votes, ...(version && { version }) };
    }),
  };
}

const SEEDS = 'spec.adoption.seeds';
const TLS =
  'set spec.security.certsSecretPrefix, and supply a certificate for the new pods from the CA of the members';

/** For the findings whose usual fix names a host, or an option of `belay adopt`. */
const FIXES: Readonly<Record<string, string>> = {
  NameNotResolved: 'use full names, such as POD.SERVICE.NAMESPACE.svc.cluster.local:27017',
  MemberUnreachable:
    'check its name and port, and that no NetworkPolicy blocks the control plane or the new pods',
  TlsFailed: `if the members use TLS, ${TLS}; otherwise remove those settings`,
  CertificateMissing: TLS,
  LoginFailed: 'give the keyfile of the members, or with X.509 a certificate like theirs',
  KeyfileMissing: 'give the keyfile of the members; a resource names it in spec.adoption.keyFileSecretRef',
  WrongReplicaSet: `list members of one replica set, as in ${SEEDS}`,
  SettingsUnknown: 'give the keyfile, and wait until the replica set has a primary',
  MemberAdded: 'check that the cluster has room for another pod and volume',
  FcvKept: 'raise it after the adoption with spec.featureCompatibilityVersion',
};

function resourceOf({ metadata, spec: given }: Loose): Loose {
  const { security, additionalMongodConfig: options, ...spec } = mapAt(given);
  const { certsSecretPrefix, ...tls } = mapAt(security, 'tls');
  const modes = listAt(security, 'authentication', 'modes');
  // With several modes, the resource's rules require one for the agents, and accept SCRAM-SHA-1 only by its other name.
  const named = modes.map((mode) => (mode === 'SCRAM-SHA-1' ? 'MONGODB-CR' : mode));
  const agents = modes.length > 1 && { agents: { mode: 'SCRAM-SHA-256' } };
  return {
    apiVersion: MONGODB_COM,
    kind: 'MongoDB',
    metadata,
    spec: {
      ...spec,
      opsManager: { configMapRef: { name: 'belay-project' } },
      credentials: 'belay-credentials',
      security: {
        ...(certsSecretPrefix !== undefined && { certsSecretPrefix }),
        tls,
        authentication: { enabled: true, ...mapAt(security, 'authentication'), modes: named, ...agents },
      },
      ...(options !== undefined && { additionalMongodConfig: nestConfig(mapAt(options)) }),
    },
  };
}

/** The document as a custom resource, with fixes that apply to pods. */
export const forKubernetes = (report: DiscoveryReport): DiscoveryReport => ({
  ...report,
  document: report.document && resourceOf(report.document),
  findings: report.findings.map((finding) => ({
    ...finding,
    fix: FIXES[finding.code] ?? finding.fix,
  })),
});
