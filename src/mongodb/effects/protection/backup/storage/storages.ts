/** Turns BackupStorage objects into what agents need, and reaches the storage through a host. */

import path from 'node:path';
import { commandLine } from '../../../../../base/commandLine.ts';
import { BelayError, permanent } from '../../../../../base/error.ts';
import type { Secret } from '../../../../../base/secret.ts';
import { type Millis, SECOND } from '../../../../../base/units.ts';
import type { Agents, HostReport } from '../../../../../channel/agents.ts';
import { isDedicatedHost } from '../../../../../channel/dedicatedHosts.ts';
import type { Store } from '../../../../../engine/store.ts';
import type { BackupStorage } from '../../../../../model/index.ts';
import { CAPABILITIES } from '../../../../../model/kinds/platforms.ts';
import { noPasswordText } from '../../../../../model/kinds/snapshotRules.ts';
import type { SnapshotRepository } from '../../../../../protocol/snapshot.ts';
import { type StorageTarget, storageLocation } from '../../../../../protocol/storage.ts';
import type { StorageCommand, StorageResult } from '../../../../../protocol/storageCommands.ts';
import { NOT_MOUNTED } from '../../../../plan/protection/backup/mounts.ts';
import type {
  S3Access,
  StorageIdentity,
  UnreportedBackup,
} from '../../../../plan/protection/backup/types.ts';
import type { UserSecrets } from '../../../changes/users/userObjects.ts';
import { namedSecret } from '../../../core/names.ts';
import { isDeclaredLost } from '../../../repair/lostHosts.ts';
import type { StorageObject } from '../catalog/objects.ts';

/** Below the time limit of an effect. */
const STORAGE_LIMIT: Millis = 25 * SECOND;

export const unreportedOf = (storage: StorageObject): readonly UnreportedBackup[] =>
  (storage.status?.unreported ?? []) as unknown as readonly UnreportedBackup[];

/** A folder of the storage, without credentials. */
export const folderOf = (spec: BackupStorage['spec'], folder: string): StorageTarget => ({
  ...locationOf(spec, folder),
  ...(spec.readOnly && { readOnly: true }),
});

function locationOf(spec: BackupStorage['spec'], folder: string): StorageTarget {
  if (spec.type === 'Filesystem') return { type: 'filesystem', path: path.posix.resolve(spec.path, folder) };
  const prefix = path.posix.resolve('/', spec.type === 'SFTP' ? spec.path : spec.prefix, folder).slice(1);
  if (spec.type === 'SFTP') {
    const { host, port, user, hostKeys, maxConnections } = spec;
    return { type: 'sftp', host, port, user, hostKeys, prefix, ...(maxConnections && { maxConnections }) };
  }
  const place = {
    prefix,
    ...(spec.endpointUrl && { endpointUrl: spec.endpointUrl }),
    ...(spec.caBundle && { caPem: spec.caBundle }),
  };
  if (spec.type === 'Azure')
    return { type: 'azure', account: spec.account, bucket: spec.container, ...place };
  if (spec.type === 'GCS') return { type: 'gcs', bucket: spec.bucket, ...place };
  const { bucket, region, forcePathStyle, insecureSkipTLSVerify, serverSideEncryption: sse } = spec;
  return {
    type: 's3',
    bucket,
    region,
    ...place,
    forcePathStyle,
    insecureSkipTLSVerify,
    ...(spec.client === 'minio' ? { client: spec.client } : {}),
    ...(spec.asOf && { asOf: new Date(spec.asOf).toISOString() }),
    ...(sse && {
      serverSideEncryption: {
        algorithm: sse.algorithm,
        ...(sse.kmsKeyId === undefined ? {} : { kmsKeyId: sse.kmsKeyId }),
      },
    }),
  };
}

/** The sealed secrets with the credentials: for S3, the access key id and the secret access key. */
export function keySecretsOf(storage: StorageObject | BackupStorage): readonly string[] {
  const { spec } = storage;
  const keys = spec.type === 'Filesystem' ? undefined : spec.credentialsSecretRef;
  return keys === undefined
    ? []
    : ('key' in keys ? [keys.key] : [keys.accessKeyIdKey, keys.secretAccessKeyKey]).map((key) =>
        namedSecret(storage.metadata.namespace, keys.name, key),
      );
}

/** The credentials of a storage, and its password. */
export const allSecretsOf = (storage: StorageObject): readonly string[] =>
  [keySecretsOf(storage), passwordSecretOf(storage) ?? []].flat();

/** Adds the values of `keySecretsOf`. */
export function withKeys(
  storage: StorageTarget,
  [key, secretAccessKey]: readonly Secret<string>[],
): StorageTarget {
  if (key === undefined || storage.type === 'filesystem') return storage;
  return storage.type === 's3'
    ? { ...storage, ...(secretAccessKey && { credentials: { accessKeyId: key, secretAccessKey } }) }
    : { ...storage, credential: key };
}

/** The sealed secret with the password of the snapshots. */
export function passwordSecretOf(storage: StorageObject): string | null {
  const reference = storage.spec.encryption?.passwordSecretKeyRef;
  return reference ? namedSecret(storage.metadata.namespace, reference.name, reference.key) : null;
}

/** Absent until a host has written the marker, and again after the storage has moved. */
export function identityOf(storage: StorageObject): StorageIdentity | undefined {
  const { identity } = storage.status ?? {};
  return identity?.location === storageLocation(folderOf(storage.spec, '')) ? identity : undefined;
}

/** The path of the marker file of a filesystem storage. */
export function markerFileOf(storage: StorageObject, identity = identityOf(storage)): string | undefined {
  const { spec } = storage;
  return spec.type === 'Filesystem' && identity ? path.posix.resolve(spec.path, identity.marker) : undefined;
}

/** For finding out what a host has at the storage's path. */
export function withoutMarker(storage: StorageTarget): StorageTarget {
  if (storage.type !== 'filesystem') return { ...storage };
  const { marker: _, ...directory } = storage;
  return directory;
}

/** For when none of the hosts that were asked sees the marker file. */
const noMarkerText = (hosts: readonly string[], file: string): string =>
  `the marker file ${file} is missing on ${hosts.join(', ')}; check that the storage is mounted there. If it was emptied or replaced, run this on a host that has it mounted: ${commandLine('touch', file)}`;

/** Adds the host to a message. The empty name stands for the control plane. */
export const onHost = (host: string, message: string): string =>
  `${host === '' ? 'on the control plane' : `on host ${host}`}, ${message}`;

function noHostText(command: StorageCommand, preferred: readonly string[]): string {
  const { storage } = command;
  const text = 'no host that can reach the storage is connected';
  const hosts = [...new Set(preferred)].filter((name) => !isDedicatedHost(name)).slice(0, 5);
  return storage.type === 'filesystem' && hosts.length > 0
    ? `${text}; start the agent on ${hosts.join(' or ')}, or declare the hosts that will not return lost`
    : text;
}

/** Runs storage commands in the control plane's own process. */
export interface LocalAccess {
  serves(storage: StorageObject): boolean;
  run(command: StorageCommand, timeoutMillis: Millis): Promise<StorageResult>;
}

type HostResult = StorageResult & { readonly host?: string };

/** Where a resolved folder comes from. */
interface Origin {
  readonly object: StorageObject;
  readonly folder: string;
}

/** Returns the command to run, or the result of one that must not run. */
export type CommandGuard = (
  storages: Storages,
  command: StorageCommand,
  target: Origin & { readonly hosts: readonly string[] },
) => Promise<StorageCommand | StorageResult>;

export class Storages {
  readonly #store: Pick<Store, 'get'>;
  readonly #secrets: UserSecrets;
  readonly #agents: Agents;
  readonly #local: LocalAccess | undefined;
  /** The resolved folders that `#local` serves. */
  readonly #reachable = new WeakSet<StorageTarget>();
  readonly #origins = new WeakMap<StorageTarget, Origin>();
  readonly #guard: CommandGuard | undefined;
  /** The records that are being written. */
  readonly #recordWrites = new Set<StorageCommand>();

  constructor(
    store: Pick<Store, 'get'>,
    secrets: UserSecrets,
    agents: Agents,
    local?: LocalAccess,
    guard?: CommandGuard,
  ) {
    this.#guard = guard;
    this.#local = local;
    this.#store = store;
    this.#secrets = secrets;
    this.#agents = agents;
  }

  /** A copy of this object that reads other Secrets, such as those of a dry run. */
  withSecrets(secrets: UserSecrets): Storages {
    return new Storages(this.#store, secrets, this.#agents, this.#local, this.#guard);
  }

  /** A folder of the named storage, with its credentials or its marker. Throws StorageNotFound or SecretMissing. */
  async resolve(namespace: string, name: string, folder: string): Promise<StorageTarget> {
    return this.resolveIn(await this.#object(namespace, name), folder);
  }

  /** Resolves a folder of a storage without reading the object again, because its status can list thousands of backups. */
  async resolveIn(object: StorageObject, folder: string): Promise<StorageTarget> {
    const storage = folderOf(object.spec, folder);
    const marker = markerFileOf(object);
    const keys = await Promise.all(keySecretsOf(object).map((secret) => this.#key(secret)));
    const resolved = { ...withKeys(storage, keys), ...(marker && { marker }) };
    if (keys.length > 0 && this.#local?.serves(object)) this.#reachable.add(resolved);
    this.#origins.set(resolved, { object, folder });
    return resolved;
  }

  /** Like `resolve`, with the password of the snapshots. SecretMissing also means that the storage names none. */
  async resolveRepository(namespace: string, name: string, folder: string): Promise<SnapshotRepository> {
    const secret = passwordSecretOf(await this.#object(namespace, name));
    if (secret === null) throw new BelayError('SecretMissing', noPasswordText(name));
    return { password: await this.#key(secret), storage: await this.resolve(namespace, name, folder) };
  }

  /** The `snapshots` of a storage command. It has no password if the storage or its Secret lacks one. */
  async snapshotAccess(namespace: string, name: string): Promise<NonNullable<StorageCommand['snapshots']>> {
    return this.snapshotAccessTo(await this.#object(namespace, name));
  }

  async snapshotAccessTo(object: StorageObject): Promise<NonNullable<StorageCommand['snapshots']>> {
    const secret = passwordSecretOf(object);
    const password = secret === null ? null : await this.#secrets.password(secret);
    return password === null ? {} : { password };
  }

  async #object(namespace: string, name: string): Promise<StorageObject> {
    const object = await this.#store.get({ kind: 'BackupStorage', namespace, name });
    if (object !== null) return object;
    throw new BelayError('StorageNotFound', `BackupStorage ${namespace}/${name} does not exist`);
  }

  async #key(secret: string): Promise<Secret<string>> {
    const value = await this.#secrets.password(secret);
    if (value !== null) return value;
    const [, namespace, name, key] = secret.split('/');
    throw new BelayError(
      'SecretMissing',
      `Secret ${namespace}/${name} with key ${key} does not exist; apply it`,
    );
  }

  /** The revisions of a storage's Secrets, which change whenever its keys or password may have. */
  secretRevisions(storage: StorageObject): readonly number[] {
    return allSecretsOf(storage).map((name) => this.#secrets.revisionOf(name));
  }

  /** Changes with the spec and the keys, and reveals neither. */
  async revision(storage: StorageObject): Promise<string> {
    const keys = await Promise.all(keySecretsOf(storage).map((secret) => this.#secrets.fingerprint(secret)));
    return [storage.metadata.uid, storage.metadata.generation, ...keys].join('/');
  }

  /** How an S3 storage is reached. Undefined for the other types of storage. */
  async s3Access(storage: StorageObject): Promise<S3Access | undefined> {
    const { spec } = storage;
    if (spec.type !== 'S3') return undefined;
    const prints = await Promise.all(
      keySecretsOf(storage).map((secret) => this.#secrets.fingerprint(secret)),
    );
    const secret = spec.credentialsSecretRef?.name;
    return {
      ...(secret !== undefined && {
        keys: { secret, fingerprint: prints.includes(null) ? null : prints.join('/') },
      }),
      ...(spec.client === 'minio' && { minio: true }),
    };
  }

  /** Changes with the password of the snapshots; null without one. */
  async passwordRevision(storage: StorageObject): Promise<string | null> {
    const secret = passwordSecretOf(storage);
    return secret === null ? null : this.#secrets.fingerprint(secret);
  }

  /**
   * The connected hosts that can run a command, best first. `preferred` comes from `storageHosts`. Other hosts may not have a
   * filesystem mounted, so they serve only when the preferred are deleted or lost.
   */
  async hostsFor(command: StorageCommand, preferred: readonly string[]): Promise<readonly string[]> {
    const { storage } = command;
    // These hosts reach another bucket at its address. For a directory, the agent itself looks for the marker.
    const { hostsWithoutMarker = [], failingHosts = [] } = this.#origins.get(storage)?.object.status ?? {};
    const excluded = storage.type === 'filesystem' ? [] : hostsWithoutMarker;
    const rank = (name: string): number => Number(failingHosts.some(({ host }) => host === name));
    const usable = (hosts: readonly HostReport[]): readonly string[] =>
      hosts
        .filter(({ connected, facts }) => connected && !facts.simulated && !excluded.includes(facts.name))
        .map(({ facts }) => facts.name)
        .sort((a, b) => rank(a) - rank(b));
    const own = usable([...new Set(preferred)].flatMap((name) => this.#agents.host(name) ?? []));
    if (own.length > 0 || (storage.type === 'filesystem' && (await this.#anyMayReturn(preferred))))
      return own;
    return usable(this.#agents.hosts()).filter((name) => !isDedicatedHost(name));
  }

  /** Runs a command on the first host that sees the storage's marker, and whose mount responds. `host` is absent if the control plane ran it. */
  async run(
    wanted: StorageCommand,
    preferred: readonly string[],
    timeoutMillis: Millis = STORAGE_LIMIT,
  ): Promise<HostResult> {
    const isOnSameFolder = ({ storage }: StorageCommand): boolean =>
      storageLocation(storage) === storageLocation(wanted.storage);
    // The record would outlive the purge. A purge that waited here could run after the user has decided to keep the backups.
    if (wanted.kind === 'purge' && [...this.#recordWrites].some(isOnSameFolder))
      return {
        ok: false,
        code: 'StorageUnavailable',
        message: "the database's record is still being written",
      };
    if (wanted.kind === 'record' && wanted.data !== undefined) this.#recordWrites.add(wanted);
    return this.#send(wanted, preferred, timeoutMillis).finally(() => this.#recordWrites.delete(wanted));
  }

  async #send(
    wanted: StorageCommand,
    preferred: readonly string[],
    timeoutMillis: Millis,
  ): Promise<HostResult> {
    const { storage } = wanted;
    const origin = this.#origins.get(storage);
    const command =
      (origin && (await this.#guard?.(this, wanted, { ...origin, hosts: preferred }))) ?? wanted;
    if ('ok' in command) return command;
    const hosts = await this.hostsFor(command, preferred);
    if (hosts.length === 0 && this.#local !== undefined && this.#reachable.has(storage))
      return this.#local.run(command, timeoutMillis);
    let hanging: (StorageResult & { readonly host: string }) | undefined;
    for (const host of hosts) {
      const result = await this.runOn(host, command, timeoutMillis);
      if (!result.ok && result.hanging)
        hanging ??= { ...result, host, message: onHost(host, result.message) };
      else if (result.ok || result.code !== NOT_MOUNTED) return { ...result, host };
    }
    if (hanging !== undefined) return hanging;
    if (hosts.length === 0 || storage.type !== 'filesystem')
      throw new BelayError('AgentNotConnected', noHostText(command, preferred), {
        retry: 'later',
        fix:
          storage.type === 'filesystem'
            ? 'for a host that will not return: belay host lost HOST'
            : "start an agent on any host that reaches the storage, such as the control plane's machine",
      });
    return { ok: false, code: NOT_MOUNTED, message: noMarkerText(hosts, storage.marker ?? '') };
  }

  async runOn(
    host: string,
    command: StorageCommand,
    timeoutMillis: Millis = STORAGE_LIMIT,
  ): Promise<StorageResult> {
    if (this.#agents.storage === undefined)
      throw new BelayError('AgentNotConnected', noHostText(command, []));
    return this.#agents.storage(host, command, { timeoutMillis });
  }

  async #anyMayReturn(hosts: readonly string[]): Promise<boolean> {
    const objects = await Promise.all(
      hosts.map((name) => this.#store.get({ kind: 'Host', namespace: 'default', name })),
    );
    return objects.some((object) => object !== null && !isDeclaredLost(object));
  }
}

/** A backup in a container's own filesystem would be lost with the container. */
export function usableOn(platform: keyof typeof CAPABILITIES, storage: StorageTarget): StorageTarget {
  if (CAPABILITIES[platform].sharedFilesystem || storage.type !== 'filesystem') return storage;
  throw permanent('Unsupported', 'members on Zerops share no filesystem; use an S3 storage');
}

/** Throws the error of a failed storage command. */
export function succeeded(result: StorageResult): Extract<StorageResult, { ok: true }> {
  if (result.ok) return result;
  throw new BelayError(result.code, result.message);
}

/** Throws if a check has failed, and names the host, which may be the cause. */
export function succeededOn(host: string | undefined, result: StorageResult): void {
  if (result.ok) return;
  const namesHost = host === undefined || result.hanging;
  throw new BelayError(result.code, namesHost ? result.message : onHost(host, result.message));
}
