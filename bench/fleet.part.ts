/**
 * The fake fleet: hosts, and three-member databases with one user each. Everything is derived from the size and the
 * uids, so that the stored state matches the fake agents' reports. As after an upgrade from 0.1.0, the databases
 * share the control-plane CA.
 */

import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { type MemberItem, makeSigningRequest } from '../src/channel/index.ts';
import type { Store } from '../src/engine/store.ts';
import { DEFAULT_VERSION, type MongoDBSpec, validate } from '../src/model/index.ts';
import { UserSecrets } from '../src/mongodb/effects/changes/users/userObjects.ts';
import { Credentials } from '../src/mongodb/effects/core/credentials.ts';
import { CLUSTER_FINALIZER, USER_FINALIZER } from '../src/mongodb/effects/core/names.ts';
import { keySecretsOf, passwordSecretOf } from '../src/mongodb/effects/protection/backup/storage/storages.ts';
import { userHash } from '../src/mongodb/plan/changes/users/users.ts';
import type { Desired, State } from '../src/mongodb/plan/core/types.ts';
import { desiredFrom } from '../src/mongodb/plan/spec/desired.ts';
import { openCertificateAuthority } from '../src/security/ca.ts';
import { readKeyFile } from '../src/security/master-key.ts';
import { openSecrets } from '../src/security/secrets.ts';
import type { Secrets } from '../src/security/types.ts';
import { enrollHost } from '../src/server/auth/hostKeys.ts';
import { masterKeyFile, storeUrlOf } from '../src/server/auth/masterKey.ts';
import { systemClock } from '../src/server/core/clock.ts';
import { openStore } from '../src/store/open.ts';
import { replicaSet, user } from '../test/support/documents.ts';
import { singleCa } from '../test/support/effects/singleCa.ts';
import { running, seen } from '../test/support/plan/fixtures.ts';
import { fillWindow, PER_STORAGE, STORAGE, storageOf, windowOf } from './fleetWindows.part.ts';

export interface FleetSize {
  readonly hosts: number;
  readonly clusters: number;
  /** If present, every database has a recovery window, whose stored snapshots precede this time. */
  readonly windowsSince?: number;
}

export const MEMBERS = 3;
/** Concurrent writes, which the store commits together. */
const AT_ONCE = 128;

/** The input of the fake agents. */
export interface FleetFile {
  readonly urls: readonly string[];
  readonly size: FleetSize;
  readonly version: string;
  readonly caPem: string;
  readonly keyPem: string;
  readonly certificates: readonly string[];
  /** Uid of each cluster by its number. */
  readonly uids: readonly string[];
}

export const hostName = (index: number): string => `host-${String(index).padStart(4, '0')}`;
export const clusterName = (index: number): string => `c${String(index).padStart(5, '0')}`;
/** A cluster's members are on different hosts, and all hosts have equally many. */
export const hostOf = ({ hosts }: FleetSize, cluster: number, member: number): number =>
  (cluster * MEMBERS + member) % hosts;

/** Documents as admission would store them. */
function admitted(document: unknown): unknown {
  const { object, problems } = validate(document);
  if (object === undefined) throw new Error(JSON.stringify(problems));
  return object.spec;
}

export const userDocument = (
  cluster: number,
  roles: readonly string[],
): Readonly<Record<string, unknown>> => {
  const document = user(clusterName(cluster)) as { spec: Record<string, unknown> };
  return { ...document, spec: { ...document.spec, roles: roles.map((name) => ({ name, db: 'admin' })) } };
};

// ── one cluster ────────────────────────────────────────────────────────────────────────────────────────────────────

/** The state of a running cluster: placed, initiated and with all its users. */
export function recordOf(size: FleetSize, cluster: number, want: Desired): State {
  // The database has run for a while, so it no longer searches for earlier data.
  const { searchesOwnData: _, earlierData: __, ...state } = running(want);
  const members = state.members.map((member, i) => {
    const host = hostOf(size, cluster, i);
    const port = 27_017 + Math.floor((cluster * MEMBERS + i) / size.hosts);
    const ids = { serviceId: `svc-${member.name}`, volumeId: `vol-${member.name}` };
    return { ...member, ...ids, host: hostName(host), address: `${hostName(host)}.example.com`, port };
  });
  return { ...state, members };
}

/** The agents' reports of a running cluster. The first member is the primary. */
export function itemsOf(state: State, want: Desired): readonly MemberItem[] {
  const { members } = seen(state, want, ['PRIMARY', 'SECONDARY', 'SECONDARY'], {
    setName: want.name,
    primary: `${state.members[0]?.address}:${state.members[0]?.port}`,
  });
  return members.map((member, i) => {
    const { serviceId, volumeId } = state.members[i] as State['members'][number];
    if (member.facts === null || serviceId === null || volumeId === null) throw new Error('not placed');
    return {
      clusterUid: state.uid,
      facts: {
        ...member.facts,
        serviceId,
        process: { kind: 'running', pid: 4_000 + i, since: 1_700_000_000_000, adopted: false },
        certificate: { notAfter: 4_000_000_000_000, fingerprint: 'sha256:00' },
        volume: { id: volumeId, totalBytes: 1e12, freeBytes: 5e11 },
      },
    };
  });
}

export const desiredOf = (uid: string, index: number, spec: unknown): Desired =>
  desiredFrom({
    metadata: { uid, namespace: 'default', name: clusterName(index), generation: 1, deletionTimestamp: null },
    spec: spec as MongoDBSpec,
  });

export const clusterSpec = ({ windowsSince }: Pick<FleetSize, 'windowsSince'>, index = 0): unknown =>
  admitted(replicaSet('c', { version: DEFAULT_VERSION, ...(windowsSince && windowOf(index)) }));

// ── the store ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** Writes the objects, states and secrets to a stopped control plane's store, and signs the agents' certificates. */
export async function fillStore(
  dataDir: string,
  size: FleetSize,
  urls: readonly string[],
  storeUrl = storeUrlOf(dataDir),
): Promise<FleetFile> {
  const store = await openStore(storeUrl, { clock: systemClock });
  try {
    const secrets = await openSecrets(store, await readKeyFile(masterKeyFile(dataDir)));
    const ca = await openCertificateAuthority(secrets, systemClock, { organization: 'Belay' });
    const spec = clusterSpec(size);
    for (let i = 0; size.windowsSince && i < size.clusters; i += PER_STORAGE)
      await fillStorage(store, secrets, storageOf(i));
    const parts = {
      store,
      spec,
      userSpec: admitted(userDocument(0, ['read'])) as Record<string, unknown>,
      credentials: new Credentials(secrets, singleCa(ca)),
      userSecrets: new UserSecrets(secrets),
    };
    const { keyPem, csrPem } = await makeSigningRequest('fleet');
    const certificates = await each(size.hosts, (i) => enrollHost({ store, ca }, hostName(i), csrPem));
    const uids = await each(size.clusters, (i) => fillCluster(parts, size, i));
    const version = (spec as { version: string }).version;
    return { urls, size, version, caPem: ca.caPem, keyPem, certificates, uids };
  } finally {
    await store.close();
  }
}

async function fillStorage(store: Store, secrets: Secrets, name: string): Promise<void> {
  const key = { kind: 'BackupStorage', namespace: 'default', name } as const;
  const spec = admitted({
    apiVersion: 'belay.dev/v1',
    kind: key.kind,
    metadata: { name: key.name },
    spec: STORAGE,
  });
  const storage = await store.create({ ...key, spec });
  for (const secret of [...keySecretsOf(storage), passwordSecretOf(storage) ?? ''])
    await secrets.ensure(secret, () => 'the keys of the fleet');
}

interface Parts {
  readonly store: Store;
  readonly spec: unknown;
  readonly userSpec: Readonly<Record<string, unknown>>;
  readonly credentials: Credentials;
  readonly userSecrets: UserSecrets;
}

async function fillCluster(parts: Parts, size: FleetSize, index: number): Promise<string> {
  const { store } = parts;
  const spec = size.windowsSince ? clusterSpec(size, index) : parts.spec;
  const key = { namespace: 'default', name: clusterName(index) };
  const object = await store.create({ kind: 'MongoDB', ...key, spec, finalizers: [CLUSTER_FINALIZER] });
  const { uid } = object.metadata;
  const want = desiredOf(uid, index, spec);
  const state = recordOf(size, index, want);
  const known = await fillUser(parts, index, want, state);
  await parts.credentials.ensure(uid);
  if (size.windowsSince)
    await fillWindow(
      store,
      { uid, name: key.name, version: want.version },
      state,
      size.windowsSince,
      storageOf(index),
    );
  await store.commit({ state: { uid, version: 0, value: { ...state, users: [known] } } });
  return uid;
}

async function fillUser(
  { store, userSpec, userSecrets }: Parts,
  index: number,
  want: Desired,
  state: State,
): Promise<State['users'][number]> {
  const object = await store.create({
    kind: 'MongoDBUser',
    namespace: 'default',
    name: `${clusterName(index)}-app`,
    spec: { ...userSpec, mongodbResourceRef: { name: clusterName(index) } },
    finalizers: [USER_FINALIZER],
  });
  const declared = await userSecrets.desired(object, true);
  await userSecrets.publishConnection(object, want, state);
  const { uid, username, db } = declared;
  return { uid, username, db, hash: userHash(declared, { state, desired: want }) };
}

/** Calls `call` concurrently for 0 to count - 1, and returns the results in order. */
async function each<T>(count: number, call: (index: number) => Promise<T>): Promise<readonly T[]> {
  const results: T[] = new Array(count);
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) {
      const index = next++;
      results[index] = await call(index);
    }
  };
  await Promise.all(Array.from({ length: Math.min(AT_ONCE, count) }, worker));
  return results;
}

/** Returns the path of the file for the fake agents. */
export function writeFleet(dir: string, fleet: FleetFile): string {
  const file = path.join(dir, 'fleet.json');
  writeFileSync(file, JSON.stringify(fleet), { mode: 0o600 });
  return file;
}
