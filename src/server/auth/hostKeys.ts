/**
 * Agent authentication. A certificate identifies a host only while its public key is recorded in the Host's status, so
 * deleting the Host or joining again revokes every earlier certificate.
 */

import { hash, X509Certificate } from 'node:crypto';
import { type BelayError, ignoring, refused, retryingOn } from '../../base/error.ts';
import { DAY, type Millis, SECOND } from '../../base/units.ts';
import { isDedicatedHost } from '../../channel/dedicatedHosts.ts';
import type { NewObject, ObjectKey, Store, StoredObject } from '../../engine/store.ts';
import { BACKDATE } from '../../security/ca.ts';
import { recordRevocation } from '../../security/revocations.ts';
import type { CertificateAuthority } from '../../security/types.ts';

/** Agents renew their certificate in the last third of this time. */
export const CERTIFICATE_LIFE: Millis = 90 * DAY;
/** OU of agent certificates. */
const AGENT_UNIT = 'hosts';
/** OU of agent certificates issued by Belay 0.1.0, which recorded no keys. */
const LEGACY_UNIT = 'agents';
/** Belay 0.1.0 signed a joining host's certificate just before it created the Host. */
const LEGACY_JOIN_DELAY: Millis = 10 * SECOND;
/** Renewals can overlap, and the agent may store the result of any of them. */
const RECENT_KEYS = 3;
const WRITE_ATTEMPTS = 10;

interface AgentKey {
  /** SHA-256 of the DER-encoded public key, in hex. */
  readonly sha256: string;
  readonly issuedAt: string;
  readonly notAfter: string;
}

interface Deps {
  readonly store: Store;
  readonly ca: CertificateAuthority;
}

/** The keys that identify a host, oldest first. */
export const agentKeysOf = (host: StoredObject<'Host'>): readonly AgentKey[] => host.status?.agentKeys ?? [];

/** The Host that a certificate identifies, or null. The caller has verified its chain. */
async function hostOf(store: Store, certificate: X509Certificate): Promise<StoredObject<'Host'> | null> {
  const unit = subjectField(certificate, 'OU');
  if (unit !== AGENT_UNIT && unit !== LEGACY_UNIT) return null;
  const key = keyOf(certificate);
  const host = await store.get(hostKey(subjectField(certificate, 'CN')));
  return host !== null && (hasKey(host, key) || (unit === LEGACY_UNIT && isNewestKey(host, key)))
    ? host
    : null;
}

/** Like `authenticateHost`, but writes nothing. */
export const recognizeHost = async (store: Store, certificate: X509Certificate): Promise<string | null> =>
  (await hostOf(store, certificate))?.metadata.name ?? null;

/** Returns the name of the host that a verified certificate identifies, or null. Records a key that 0.1.0 certified. */
export async function authenticateHost(store: Store, certificate: X509Certificate): Promise<string | null> {
  const host = await hostOf(store, certificate);
  if (host === null) return null;
  const [{ name }, key] = [host.metadata, keyOf(certificate)];
  if (hasKey(host, key)) return name;
  const adopted = await updateKeys(store, name, (latest) => {
    if (hasKey(latest, key)) return agentKeysOf(latest);
    return isNewestKey(latest, key) ? [key] : null;
  });
  return adopted ? name : null;
}

/**
 * Lets a host connect and renew a certificate that is outside its dates, because the host was down or a clock is or was wrong.
 * The recorded key identifies the host, until a day after a successor was issued; that day covers a lost renewal response.
 */
export async function authenticateExpired(
  store: Store,
  certificate: X509Certificate,
  now: Millis,
): Promise<string | null> {
  const name = subjectField(certificate, 'CN');
  const host = await store.get(hostKey(name));
  const keys = host === null ? [] : agentKeysOf(host);
  const position = keys.findIndex(({ sha256 }) => sha256 === keyOf(certificate).sha256);
  // A successor that is dated before its predecessor was issued under a wrong clock, so its age is unknown.
  const ownIssue = Date.parse(keyOf(certificate).issuedAt);
  const superseded = keys
    .slice(position + 1)
    .some(({ issuedAt }) => ownIssue <= Date.parse(issuedAt) && now - Date.parse(issuedAt) > DAY);
  return position < 0 || superseded ? null : name;
}

/** A certificate that predates the Host, or a recorded key, belongs to an earlier host of that name. */
function isNewestKey(host: StoredObject<'Host'>, key: AgentKey): boolean {
  return (
    Date.parse(key.issuedAt) >= Date.parse(host.metadata.creationTimestamp) - LEGACY_JOIN_DELAY &&
    agentKeysOf(host).every((recorded) => recorded.issuedAt < key.issuedAt)
  );
}

/** Certifies a joining host's key and makes it the host's only key. Creates the Host if necessary. */
export async function enrollHost(
  { store, ca }: Deps,
  name: string,
  csrPem: string,
  metadata: Pick<NewObject, 'labels' | 'annotations'> = {},
): Promise<string> {
  const certificatePem = await sign(ca, name, csrPem);
  const spec = { unschedulable: isDedicatedHost(name), failureDomains: {} };
  const created = await store
    .create({ ...hostKey(name), ...metadata, spec })
    .catch(ignoring('AlreadyExists'));
  const key = keyOf(new X509Certificate(certificatePem));
  if (created === undefined) await recordHostRevocation(store, name, Date.parse(key.issuedAt));
  if (!(await updateKeys(store, name, () => [key]))) throw revoked(name);
  return certificatePem;
}

/** Certifies a connected agent's next key. The response can be lost, so the keys that the agent has stay valid. */
export async function renewHost(
  { store, ca }: Deps,
  agent: {
    /** The certificate that opened the connection. */
    readonly certificate: X509Certificate;
    /** Expiry of the certificate that the agent reports having on disk. */
    readonly storedNotAfter: Millis | undefined;
  },
  csrPem: string,
): Promise<string> {
  const name = subjectField(agent.certificate, 'CN');
  const connected = keyOf(agent.certificate);
  const certificatePem = await sign(ca, name, csrPem);
  const recorded = await updateKeys(store, name, (host) => {
    if (!hasKey(host, connected)) return null;
    const keys = [...agentKeysOf(host), keyOf(new X509Certificate(certificatePem))];
    return keys.filter(
      (key, index) =>
        index >= keys.length - RECENT_KEYS ||
        key.sha256 === connected.sha256 ||
        Date.parse(key.notAfter) === agent.storedNotAfter,
    );
  });
  if (!recorded) throw revoked(name);
  return certificatePem;
}

/** Records that a host's keys no longer count. The platform deletes the key of a pod or service together with it. */
export async function recordHostRevocation(store: Store, name: string, at: Millis): Promise<void> {
  if (!isDedicatedHost(name)) await recordRevocation(store, { kind: 'host', name }, at);
}

/** Returns false if the Host does not exist. Its agent must join again. */
export const removeHostKeys = (store: Store, name: string): Promise<boolean> =>
  updateKeys(store, name, () => []);

/** Removes the state row of a deleted Host. */
export async function forgetHost(store: Store, uid: string): Promise<void> {
  const state = await store.loadState(uid);
  if (state !== null) await store.commit({ state: { uid, version: state.version, value: null } });
}

/**
 * Returns false if the Host does not exist or `change` returns null. Status writes are unconditional, so a counter in the
 * Host's state row, written in the same transaction, detects concurrent updates.
 */
async function updateKeys(
  store: Store,
  name: string,
  change: (host: StoredObject<'Host'>) => readonly AgentKey[] | null,
): Promise<boolean> {
  const key = hostKey(name);
  const uid = (await store.get(key))?.metadata.uid;
  if (uid === undefined) return false;
  return retryingOn('StateConflict', WRITE_ATTEMPTS, async () => {
    const version = (await store.loadState(uid))?.version ?? 0;
    const host = await store.get(key);
    const agentKeys = host?.metadata.uid === uid ? change(host) : null;
    if (agentKeys === null) return false;
    await store.commit({
      state: { uid, version, value: { keyUpdates: version + 1 } },
      status: [{ key, uid, value: { agentKeys } }],
    });
    return true;
  });
}

async function sign(ca: CertificateAuthority, name: string, csrPem: string): Promise<string> {
  const { certificatePem } = await ca.sign(csrPem, {
    commonName: name,
    organizationalUnit: AGENT_UNIT,
    names: [],
    usages: ['client'],
    dated: true,
    validForMillis: CERTIFICATE_LIFE,
  });
  return certificatePem;
}

const hostKey = (name: string): ObjectKey<'Host'> => ({ kind: 'Host', namespace: 'default', name });

const hasKey = (host: StoredObject<'Host'>, key: AgentKey): boolean =>
  agentKeysOf(host).some(({ sha256 }) => sha256 === key.sha256);

const subjectField = (certificate: X509Certificate, field: 'CN' | 'OU'): string =>
  new RegExp(`^${field}=(.+)$`, 'm').exec(certificate.subject)?.[1] ?? '';

/** Exporting a public key is slow, and a connection is authenticated again whenever its Host changes. */
const knownKeys = new WeakMap<X509Certificate, AgentKey>();

function keyOf(certificate: X509Certificate): AgentKey {
  const key = knownKeys.get(certificate) ?? {
    sha256: hash('sha256', certificate.publicKey.export({ type: 'spki', format: 'der' })),
    issuedAt: new Date(certificate.validFromDate.getTime() + BACKDATE).toISOString(),
    notAfter: certificate.validToDate.toISOString(),
  };
  knownKeys.set(certificate, key);
  return key;
}

const revoked = (name: string): BelayError =>
  refused(
    `host ${name} was deleted or has joined with another key`,
    `start its agent with a new join token: belay host token ${name}`,
  );
