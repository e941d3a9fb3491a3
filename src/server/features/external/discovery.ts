/** Discovers an external replica set, and stores the Secrets that its document refers to. The set is not changed. */

import { X509Certificate } from 'node:crypto';
import type { DiscoveryReport, DiscoveryRequest, Finding } from '../../../api/external.ts';
import { hostPort } from '../../../base/address.ts';
import { belay } from '../../../base/commandLine.ts';
import { type BelayError, invalidInput } from '../../../base/error.ts';
import { blocker, hasBlocker } from '../../../base/findings.ts';
import { Secret } from '../../../base/secret.ts';
import { sharedHosts } from '../../../channel/dedicatedHosts.ts';
import { parseAccess } from '../../../driver/connectionString.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { API_VERSION } from '../../../model/index.ts';
import { isBackupsOnlySpec } from '../../../model/kinds/backupsOnly.ts';
import { isWatched, WATCH_KEYS } from '../../../model/kinds/watch.ts';
import { parseKeyfile } from '../../../model/mongodb/keyfile.ts';
import { editable } from '../../../model/schema/editable.ts';
import { valueAt } from '../../../model/schema/paths.ts';
import { certificateBlocks, covers, verifyChain } from '../../../mongodb/effects/changes/tls/chain.ts';
import { namedSecret } from '../../../mongodb/effects/core/names.ts';
import { secretNames } from '../../../mongodb/plan/external/discovery/document.ts';
import { discoveryReport, forKubernetes } from '../../../mongodb/plan/external/discovery/report.ts';
import type { DiscoveryInput, ExistingDatabase } from '../../../mongodb/plan/external/discovery/types.ts';
import { knownStatus } from '../../../mongodb/plan/status/status.ts';
import type { ApiDeps } from '../../deps.ts';
import { applySecret } from '../../objects/secretDocuments.ts';
import { reachFindings } from './reach.ts';
import { discoverStandalone } from './standalone.ts';
import { storageBlockers } from './storageBlockers.ts';
import { type MemberLogins, surveyServers } from './survey.ts';

type Values = Readonly<Record<string, Secret<string>>>;

export const hidden = (text: string | undefined): Secret<string> | null =>
  text === undefined ? null : new Secret(text);

export const invalidField = (path: string, message: string): BelayError =>
  invalidInput('the request', [{ path, message }]);

export async function discover(
  deps: ApiDeps,
  namespace: string,
  request: DiscoveryRequest,
): Promise<DiscoveryReport> {
  const { name, watch, kubernetes, backupsOnly, backup } = request;
  if (backup && (watch || kubernetes || backupsOnly))
    throw invalidField('backup', 'cannot be combined with watch, kubernetes or backupsOnly');
  if (backupsOnly && (watch || kubernetes))
    throw invalidField('backupsOnly', 'cannot be combined with watch or kubernetes');
  if (watch && kubernetes) throw invalidField('kubernetes', 'cannot be combined with watch');
  const [caPem, clientPem] = [hidden(request.caPem), hidden(request.clientPem)];
  const uri = new Secret(request.connectionString);
  const access = await parseAccess({ uri, caPem, clientPem });
  if (!access.ok) throw invalidField('connectionString', access.error);
  for (const field of ['keyfile', 'certificatePem'] as const)
    if (watch && request[field] !== undefined)
      throw invalidField(field, 'is not needed to watch a set; omit it');
  const key = keyOf(request);
  const certificate = await certificateOf(deps, request);
  const names = secretNames(name);
  const stored = await deps.secrets.get(namedSecret(namespace, names.certificate, 'tls.crt'));
  const hosts = kubernetes ? null : hostsOf(deps);
  const database = await deps.store.get({ kind: 'MongoDB', namespace, name });
  const existing = database && isContinued(database, request) ? existingOf(database) : undefined;
  const servers = await surveyServers(deps.work, access.value, memberLogins(key, certificate), watch);
  const [server] = servers;
  const isStandalone =
    servers.length === 1 && server?.kind === 'standalone' && hosts !== null && !watch && !backupsOnly;
  const report = isStandalone
    ? await discoverStandalone(deps, { namespace, request, access: access.value, server, hosts, certificate })
    : discoveryReport({
        name,
        namespace,
        watch,
        backupsOnly,
        backup,
        existing,
        servers,
        expectedSet: access.value.replicaSet,
        srvHost: access.value.srvHost,
        hasKey: key !== null,
        hasCertificate: certificate !== null || (stored !== null && !kubernetes),
        uncertified: uncertified(certificate?.['tls.crt'] ?? stored, hosts),
        hosts,
        ownerOf: ownersOf(deps, database && (existing || isWatched(database)) ? database.metadata.uid : null),
      });
  const storage = backupsOnly ?? backup;
  const findings = [
    ...(database === null ? [] : nameBlockers(database, request, report)),
    ...(storage ? await storageBlockers(deps, namespace, storage, existing) : []),
    ...(watch || isStandalone || hasBlocker(report.findings)
      ? []
      : await hostFindings(deps, hosts, servers, backupsOnly)),
    ...report.findings,
  ];
  if (kubernetes) return forKubernetes({ ...report, findings, secrets: [] });
  if (!request.saveSecrets || hasBlocker(findings)) return { ...report, findings, secrets: [] };
  const refersToKey = valueAt(report.document, ['spec', 'adoption', 'keyFileSecretRef']) !== undefined;
  const secrets: Readonly<Record<string, Values>> = {
    ...(watch && {
      [names.watch]: {
        [WATCH_KEYS.uri]: uri,
        ...(caPem && { [WATCH_KEYS.caPem]: caPem }),
        ...(clientPem && { [WATCH_KEYS.clientPem]: clientPem }),
      },
    }),
    ...(key && refersToKey && { [names.keyfile]: { keyfile: key } }),
    ...(isStandalone && {
      [names.login]: { password: new Secret(access.value.credentials?.auth?.password ?? '') },
    }),
    ...(certificate && { [names.certificate]: certificate }),
  };
  for (const [secret, values] of Object.entries(secrets))
    await applySecret(deps, { namespace, name: secret, values }, { dryRun: false, by: null });
  return { ...report, findings, secrets: Object.keys(secrets) };
}

/** Checks that the hosts reach the replica set. Each new member connects to every member that runs, by its name in the configuration. */
function hostFindings(
  deps: ApiDeps,
  hosts: DiscoveryInput['hosts'],
  servers: DiscoveryInput['servers'],
  backupsOnly: DiscoveryRequest['backupsOnly'],
): Promise<readonly Finding[]> {
  const members = servers.flatMap(({ host, me }) => (host === me ? host : []));
  const candidates = hosts ?? [];
  return reachFindings(
    deps,
    candidates,
    members,
    Math.min(backupsOnly ? 1 : members.length, candidates.length),
  );
}

function memberLogins(key: Secret<string> | null, files: Values | null): MemberLogins {
  const [cert, privateKey] = [files?.['tls.crt']?.reveal(), files?.['tls.key']?.reveal()];
  return {
    key: key && { auth: { username: '__system', password: key.reveal() }, authSource: 'local' },
    certificate: cert && privateKey ? { authMechanism: 'MONGODB-X509', cert, key: privateKey } : null,
  };
}

/** The key of the request's keyfile. Of two keys it takes the last, which a rotation would keep. */
function keyOf({ keyfile }: DiscoveryRequest): Secret<string> | null {
  if (keyfile === undefined) return null;
  const keys = parseKeyfile(keyfile);
  if (!keys.ok) throw invalidField('keyfile', keys.error);
  return hidden(keys.value.at(-1));
}

async function certificateOf(
  { clock }: ApiDeps,
  { certificatePem, caPem }: DiscoveryRequest,
): Promise<Values | null> {
  if (certificatePem === undefined) return null;
  if (caPem === undefined) throw invalidField('certificatePem', 'needs its CA: set tlsCAFile or caPem');
  const blocks = certificatePem.split(/(?=-----BEGIN )/);
  const part = (label: RegExp): Secret<string> =>
    new Secret(blocks.filter((block) => label.test(block)).join(''));
  const [certificate, key] = [part(/^-----BEGIN CERTIFICATE-/), part(/^-----BEGIN [A-Z ]{0,20}PRIVATE KEY-/)];
  const ca = new Secret(caPem);
  const chain = await verifyChain({ certificate, key, ca }, clock.now());
  if (!chain.ok) throw invalidField('certificatePem', `is not usable: ${chain.error}`);
  return { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': ca };
}

/** A stored Secret may hold anything, which the plan then reports. */
export function uncertified(pem: Secret<string> | null, hosts: DiscoveryInput['hosts']): readonly string[] {
  try {
    const leaf = new X509Certificate(certificateBlocks(pem?.reveal() ?? '')[0] ?? '');
    return [...new Set(hosts?.map(({ address }) => address))].filter((address) => !covers(leaf, address));
  } catch {
    return [];
  }
}

export const hostsOf = ({ agents, informer }: ApiDeps): DiscoveryInput['hosts'] =>
  sharedHosts(agents).flatMap(({ connected, facts: { name, address, diskFreeBytes } }) => {
    const host = informer.get({ kind: 'Host', namespace: 'default', name });
    return connected && !host?.spec.unschedulable ? { name, address, freeBytes: diskFreeBytes } : [];
  });

/** A database that only backs the set up may get a new key, or the document of a takeover. */
const isContinued = (database: StoredObject<'MongoDB'>, { watch, kubernetes }: DiscoveryRequest): boolean =>
  isBackupsOnlySpec(database.spec) &&
  !watch &&
  !kubernetes &&
  database.metadata.deletionTimestamp === null &&
  ['Checking', 'BackupsOnly'].includes(stageOf(database) ?? '');

const existingOf = (database: StoredObject<'MongoDB'>): ExistingDatabase => ({
  document: editable({ ...database, apiVersion: API_VERSION }),
  members: (knownStatus(database.status)?.members ?? []).flatMap(({ external, host = '', port = 0 }) =>
    external ? [] : hostPort(host, port),
  ),
});

/** The database with the uid `replaced` does not count, because the new document renews or replaces it. */
function ownersOf({ informer }: ApiDeps, replaced: string | null): DiscoveryInput['ownerOf'] {
  const owners = new Map<string, string>();
  for (const database of informer.all('MongoDB')) {
    const id = `${database.metadata.namespace}/${database.metadata.name}`;
    if (database.metadata.uid === replaced) continue;
    for (const { host = '', port = 0 } of knownStatus(database.status)?.members ?? [])
      owners.set(hostPort(host, port), id);
  }
  return (host) => owners.get(host);
}

const stageOf = ({ spec, status }: StoredObject<'MongoDB'>): string | undefined =>
  spec.type === 'ReplicaSet' && spec.adoption
    ? (knownStatus(status)?.adoption?.stage ?? 'Checking')
    : undefined;

/** Another database must not lose its name or its Secrets. An adoption that has changed nothing may get corrected ones. */
function nameBlockers(
  existing: StoredObject<'MongoDB'>,
  request: DiscoveryRequest,
  { replicaSet }: Pick<DiscoveryReport, 'replicaSet'>,
): readonly Finding[] {
  const { namespace, name } = existing.metadata;
  const { replicaSetName = name, adoption } = existing.spec.type === 'ReplicaSet' ? existing.spec : {};
  const sameName = replicaSetName === (replicaSet?.name ?? replicaSetName);
  const known = [
    ...(adoption?.seeds ?? []),
    ...(knownStatus(existing.status)?.adoption?.externalMembers ?? []),
  ];
  const sameSet = sameName && replicaSet?.members.some(({ host }) => known.includes(host)) !== false;
  const stage = sameSet ? stageOf(existing) : undefined;
  if ((isWatched(existing) && sameName) || (stage === 'Checking' && !request.watch)) return [];
  if (sameSet && isContinued(existing, request)) return [];
  const message = `the database ${namespace}/${name} already exists`;
  if (stage === undefined) return [blocker('NameTaken', message, 'choose another name')];
  const fix =
    stage === 'Aborted'
      ? `delete it with ${belay(namespace, 'delete', 'mongodb', name)}`
      : `see ${belay(namespace, 'describe', 'mongodb', name)}; to correct its key or certificate, apply that Secret`;
  return [blocker('NameTaken', `${message}, and its adoption is at the stage ${stage}`, fix)];
}
