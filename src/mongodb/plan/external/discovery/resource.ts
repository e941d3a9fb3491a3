/** A discovery report for Kubernetes: the document as a custom resource, and fixes that apply to pods. */

import type { DiscoveryReport } from '../../../../api/external.ts';
import { MONGODB_COM } from '../../../../model/convert/mongodbCom.ts';
import { nestConfig } from '../../../../model/mongodb/managedKeys.ts';
import { type Loose, listAt, mapAt } from '../../../../model/schema/paths.ts';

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

export const forKubernetes = (report: DiscoveryReport): DiscoveryReport => ({
  ...report,
  document: report.document && resourceOf(report.document),
  findings: report.findings.map((finding) => ({
    ...finding,
    fix: FIXES[finding.code] ?? finding.fix,
  })),
});
