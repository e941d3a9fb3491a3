/** Reads from the cache and records what was read, so that a change to it starts another reconcile. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Log } from '../../base/log.ts';
import type { Risk } from '../../model/kinds/risk.ts';
import { isDnsName } from '../../model/schema/network.ts';
import { type Cache, indexKey, objectKey } from '../kubernetes/cache.ts';
import type { KubeClient } from '../kubernetes/client.ts';
import type { Project } from '../opsmanager/project.ts';
import type { Kind, StringMap } from '../plan/objects.ts';
import type { Identity } from '../plan/ownership.ts';
import type { Content, ObjectOf } from '../plan/shapes.ts';
import type { PodDefaults } from '../plan/statefulSet.ts';
import { Halt, pending } from '../plan/status.ts';
import type { SecretRef, VaultSecrets } from '../vault/secrets.ts';

export interface Session {
  readonly project: Project;
  readonly baseUrl: string;
  readonly caConfigMap: string | undefined;
  readonly verifyCertificate: boolean;
  /** Hash of the settings that it was opened with. */
  readonly fingerprint: string;
}

/** Shared by the reconcilers and webhooks. */
export interface Context {
  readonly client: KubeClient;
  readonly cache: Cache;
  readonly log: Log;
  readonly election: { readonly isLeader: boolean; readonly identity: Identity };
  readonly pods: PodDefaults;
  readonly clusterDomain: string;
  readonly clusterRoles: boolean;
  readonly secretsDir: string | undefined;
  /** If set, it replaces the Secrets that users supply. */
  readonly vault: VaultSecrets | undefined;
  /** By the UID of the resource. */
  readonly sessions: Map<string, Session>;
  /** See `isApplied`. */
  readonly accepted: Map<string, string>;
  /** The deletions that endanger the chart's control plane: as last seen, and as they are now. */
  readonly release?:
    | {
        readonly risks: readonly Risk[];
        readonly failure?: string | undefined;
        readonly stranded?: Risk | undefined;
        readonly unreachableWebhooks?: Risk | undefined;
        findRisks(): Promise<readonly Risk[]>;
      }
    | undefined;
}

export const decodeSecret = (secret: Content | undefined): StringMap =>
  Object.fromEntries(
    Object.entries(secret?.data ?? {}).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]),
  );

/** The files of DIRECTORY/NAMESPACE/NAME, each without its final newline. */
async function readSecretFiles(
  directory: string,
  namespace: string,
  name: string,
): Promise<StringMap | undefined> {
  if (!isDnsName(namespace) || !isDnsName(name)) return undefined;
  const folder = join(directory, namespace, name);
  const entries = await readdir(folder, { withFileTypes: true }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
  if (entries === undefined) return undefined;
  const keys = entries
    .filter((entry) => !entry.isDirectory() && !entry.name.startsWith('..'))
    .map((entry) => entry.name);
  return Object.fromEntries(
    await Promise.all(
      keys.map(async (key) => [key, (await readFile(join(folder, key), 'utf8')).replace(/\r?\n$/, '')]),
    ),
  );
}

/** An API key is a Secret too, but has its own base path in Vault. */
type Source = 'ConfigMap' | 'Secret' | 'ApiKey';

const baseOf = (source: 'Secret' | 'ApiKey'): SecretRef['base'] =>
  source === 'ApiKey' ? 'operator' : 'database';

export class Reader {
  readonly context: Context;
  readonly #dependOn: (key: string) => void;

  constructor(context: Context, dependOn: (key: string) => void = () => {}) {
    this.context = context;
    this.#dependOn = dependOn;
  }

  get<K extends Kind>(kind: K, id: string): ObjectOf<K> | undefined {
    this.#dependOn(objectKey(kind, id));
    return this.context.cache.get(kind, id);
  }

  related<K extends Kind>(kind: K, parent: string): readonly ObjectOf<K>[] {
    this.#dependOn(indexKey(kind, parent));
    return this.context.cache.related(kind, parent);
  }

  content(kind: 'Secret' | 'ConfigMap', id: string): Promise<Content | undefined> {
    this.#dependOn(objectKey(kind, id));
    return this.context.cache.content(kind, id);
  }

  /** Undefined only if it is known not to exist. Mounted files take precedence over Vault and Secrets. */
  async data(source: Source, namespace: string, name: string): Promise<StringMap | undefined> {
    const id = `${namespace}/${name}`;
    if (source === 'ConfigMap') {
      const object = await this.content(source, id);
      return object && (object.data ?? {});
    }
    const { secretsDir, vault } = this.context;
    const files = secretsDir === undefined ? undefined : await readSecretFiles(secretsDir, namespace, name);
    if (files !== undefined) return files;
    if (vault !== undefined) return (await vault.read({ base: baseOf(source), namespace, name })).data;
    const object = await this.content('Secret', id);
    return object && decodeSecret(object);
  }

  /** Halts the reconcile if the object or its key is missing. */
  async value(source: Source, namespace: string, name: string, key: string): Promise<string> {
    const data = await this.data(source, namespace, name);
    const value = data?.[key];
    if (typeof value === 'string' && value !== '') return value;
    const kind = source === 'ConfigMap' ? source : 'Secret';
    const inVault = await this.inVault(source, namespace, name);
    const problem =
      data === undefined ? 'does not exist' : `has no ${inVault ? 'string ' : ''}value for the key ${key}`;
    throw new Halt(pending(`${kind}Missing`, `${inVault ?? `${kind} ${namespace}/${name}`} ${problem}`));
  }

  /** Names the secret for a message, if it is kept in Vault. */
  async inVault(source: Source, namespace: string, name: string): Promise<string | undefined> {
    const { vault } = this.context;
    if (vault === undefined || source === 'ConfigMap') return undefined;
    return `Vault secret ${await vault.folderOf(baseOf(source), namespace)}${name}`;
  }
}
