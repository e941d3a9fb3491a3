/** Discovers a standalone server. The agent of its machine inspects it, because only that one sees its process and files. */
import type { DiscoveryReport, DiscoveryRequest } from '../../../api/external.ts';
import { blocker } from '../../../base/findings.ts';
import { Secret } from '../../../base/secret.ts';
import type { Access } from '../../../driver/connectionString.ts';
import { notOnHost, standaloneReport } from '../../../mongodb/plan/external/discovery/standalone.ts';
import type { DiscoveryInput, SurveyedServer } from '../../../mongodb/plan/external/discovery/types.ts';
import type { ExternalAccess, ExternalMemberFacts } from '../../../protocol/external.ts';
import { lacks } from '../../../protocol/features.ts';
import type { ApiDeps } from '../../deps.ts';

interface Subject {
  readonly namespace: string;
  readonly request: DiscoveryRequest;
  readonly access: Access;
  readonly server: SurveyedServer;
  readonly hosts: NonNullable<DiscoveryInput['hosts']>;
  /** The Secret of the member's certificate, if it was given. */
  readonly certificate: Readonly<Record<string, Secret<string>>> | null;
}

type Report = Omit<DiscoveryReport, 'secrets'>;

const blocked = (...finding: Parameters<typeof blocker>): Report => ({
  replicaSet: null,
  document: null,
  findings: [blocker(...finding)],
});

const ADD_ROOT =
  'put a user with the role root and its password into the connection string; if the server has no users, create them first';
const ADD_CERTIFICATE =
  'pass its key and certificate with --certificate, and their CA as tlsCAFile in the connection string';

export async function discoverStandalone({ agents }: ApiDeps, subject: Subject): Promise<Report> {
  const { namespace, request, access, server, certificate } = subject;
  const seed = server.host;
  const { auth: { username, password } = {}, authSource: db = 'admin' } = access.credentials ?? {};
  if (!username || !password) return blocked('LoginFailed', `${seed} is a standalone server`, ADD_ROOT);
  const [ca, chain, key] = ['ca.crt', 'tls.crt', 'tls.key'].map((name) => certificate?.[name]?.reveal());
  const login: ExternalAccess = {
    login: { user: username, db, password: new Secret(password) },
    ...(ca && { tls: { caPem: ca, clientPem: new Secret(`${key}\n${chain}`) } }),
  };
  const needsCertificate = blocked('CertificateMissing', `${seed} uses TLS`, ADD_CERTIFICATE);
  if (access.tls.tls && certificate === null) return needsCertificate;
  const inspect = async ({ name }: Subject['hosts'][number]): Promise<ExternalMemberFacts | undefined> => {
    if (lacks(agents.host(name)?.facts, 'standalones')) return undefined;
    const asked = { ...login, hosts: [seed], depth: 'details', standalone: true } as const;
    return (await agents.inspectExternal?.(name, asked).catch(() => []))?.[0];
  };
  const hosts = subject.hosts.toSorted((a, b) => a.name.localeCompare(b.name));
  const reports = await Promise.all(hosts.map(inspect));
  // Each host has its own localhost.
  const index = reports.findIndex(
    (one) => one?.standalone?.local && one.standalone.processId === server.processId,
  );
  const [host, { standalone, details } = {}] = [hosts[index], reports[index]];
  if (host === undefined || standalone === undefined)
    return reports.some((one) => one?.problem === 'keyRejected')
      ? blocked('LoginFailed', `${seed} rejects the login, or its user lacks the role root`, ADD_ROOT)
      : { replicaSet: null, document: null, findings: [notOnHost(seed)] };
  if (details === undefined)
    return blocked('SizeUnknown', `${seed} is still adding up its data`, 'run this command again');
  if (details.tlsMode !== 'disabled' && certificate === null) return needsCertificate;
  const { name, backup } = request;
  const survey = { name, namespace, seed, login: { username, db }, storage: backup?.storage, host };
  return standaloneReport({ ...survey, server: standalone, details });
}
