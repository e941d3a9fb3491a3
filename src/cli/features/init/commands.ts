/** `belay init`. It writes files, and changes nothing in the installation. */
import { randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import type { ApiObject } from '../../../api/objects.ts';
import { commandLine } from '../../../base/commandLine.ts';
import { ignoring, permanent, usage } from '../../../base/error.ts';
import { type Bytes, formatCount, GIB } from '../../../base/units.ts';
import { isDedicatedHost } from '../../../channel/dedicatedHosts.ts';
import { isDnsLabel, parseBytes, validate } from '../../../model/index.ts';
import { isQuoted } from '../../../model/input/secretText.ts';
import { DEFAULT_VOLUME_SIZE } from '../../../model/kinds/specRevision.ts';
import { DEFAULT_SERIES } from '../../../model/mongodb/series.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { memorySize, USABLE_SHARE } from '../../../mongodb/plan/status/memory.ts';
import { listAll, locate } from '../../core/connection/client.ts';
import { type Context, kindOf, printResult } from '../../core/context.ts';
import { readSecretLine } from '../../core/input/secretInput.ts';
import type { Io } from '../../core/io.ts';
import {
  type Bucket,
  databaseDocument,
  secretDocument,
  storageDocument,
  type Target,
  userDocument,
} from './documents.ts';

interface Options extends Partial<Bucket> {
  readonly namespace?: string;
  readonly credentialsFile?: string;
  readonly storage?: string;
  readonly version?: string;
  readonly memory?: string;
  readonly disk?: string;
  readonly recoveryWindow?: string;
  readonly kubernetes?: boolean;
  readonly storageOnly?: boolean;
  readonly dir?: string;
}

const SECRETS_NOTE = 'keep a copy in a safe place, and out of version control';
const newPassword = (): object => ({ password: randomBytes(24).toString('hex') });

export async function init(context: Context, name: string, options: Options): Promise<void> {
  const { kubernetes = false, storage = `${name}-backups`, storageOnly, dir = '.' } = options;
  if (!isDnsLabel(name))
    throw usage(`${name} is not a valid name`, 'use lower-case letters, digits and dashes');
  const base = join(dir, storageOnly ? storage : name);
  const [file, secretsFile] = [`${base}.yaml`, `${base}.secrets.yaml`];
  const existing = [file, secretsFile].find(existsSync);
  if (existing)
    throw usage(`${existing} already exists`, 'choose another name, or another directory with --dir');

  const target = { name, kubernetes, namespace: kubernetes ? options.namespace : context.namespace };
  const documents = storageOnly ? [] : await databaseAndUser(context, target, storage, options);
  const secrets =
    kubernetes && !storageOnly ? [secretDocument(target, `${name}-app-password`, newPassword())] : [];
  if (options.storage === undefined) {
    documents.unshift(storageDocument(target, storage, await bucketOf(context.io, options)));
    secrets.push(
      secretDocument(target, `${storage}-keys`, await keysOf(context, options)),
      secretDocument(target, `${storage}-password`, newPassword()),
    );
  } else if (!kubernetes)
    await context.client.call('GET namespaces/{ns}/backupstorages/{name}', {
      params: { ns: context.namespace, name: storage },
    });
  for (const document of [...documents, ...secrets]) await check(context, target, document);

  const files = secrets.length > 0 ? [secretsFile, file] : [file];
  if (secrets.length > 0) write(secretsFile, `# Secrets: ${SECRETS_NOTE}.\n${secrets.join('---\n')}`, 0o600);
  write(file, documents.join('---\n'), 0o666);
  const flags = files.flatMap((one) => ['-f', one]);
  // Unlike apply, create cannot replace the password of existing backups.
  const apply = kubernetes
    ? commandLine('kubectl', 'create', '--save-config', ...flags)
    : commandLine('belay', 'apply', ...flags, '--wait');
  // After sudo, only root can read the Secrets.
  const next = context.io.env['SUDO_USER'] ? `sudo ${apply}` : apply;
  const lines = [
    `wrote ${file}`,
    ...(secrets.length > 0 ? [`wrote ${secretsFile}; ${SECRETS_NOTE}`] : []),
    ...(kubernetes && !storageOnly ? [`the members need a certificate in the Secret tls-${name}-cert`] : []),
    `next: ${next}`,
  ];
  await printResult(context, { files, next }, lines.join('\n'), files.join('\n'));
}

async function databaseAndUser(
  { client }: Context,
  target: Target,
  storage: string,
  options: Options,
): Promise<string[]> {
  const { version = DEFAULT_SERIES, disk = DEFAULT_VOLUME_SIZE, recoveryWindow = '14d' } = options;
  const memory =
    options.memory ??
    (target.kubernetes
      ? '4Gi'
      : memoryFor(await listAll(client, 'hosts', null), await listAll(client, 'mongodb', null)));
  return [databaseDocument(target, { version, memory, disk, storage, recoveryWindow }), userDocument(target)];
}

async function bucketOf({ prompt }: Io, { bucket, endpointUrl, region }: Options): Promise<Bucket> {
  if (bucket !== undefined) return { bucket, endpointUrl, region };
  if (prompt === undefined)
    throw usage(
      'the backups need a storage',
      'pass --bucket and --credentials-file, or --storage for an existing one',
    );
  return {
    bucket: await prompt('S3 bucket for the backups'),
    endpointUrl: endpointUrl ?? ((await prompt('Endpoint URL [Amazon S3]')) || undefined),
    region: region ?? ((await prompt('Region [us-east-1]')) || undefined),
  };
}

const KEYS_FIX = 'pass --credentials-file with a file that contains ACCESS_KEY_ID:SECRET_KEY';

interface AccessKeys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

async function keysOf(context: Context, { credentialsFile }: Options): Promise<AccessKeys> {
  const keys =
    credentialsFile === undefined ? await askForKeys(context.io) : await readKeys(context, credentialsFile);
  for (const [name, key] of [
    ['access key ID', keys.accessKeyId],
    ['secret key', keys.secretAccessKey],
  ] as const) {
    if (key === '') throw usage(`the ${name} is missing`, KEYS_FIX);
    if (isQuoted(key)) throw usage(`the ${name} has quotes around it`, 'remove the quotes');
    if (/\s/.test(key)) throw usage(`the ${name} contains a space`, KEYS_FIX);
  }
  return keys;
}

async function askForKeys({ prompt }: Io): Promise<AccessKeys> {
  if (prompt === undefined) throw usage('the bucket needs an access key ID and a secret key', KEYS_FIX);
  return {
    accessKeyId: await prompt('Access key ID'),
    secretAccessKey: await prompt('Secret key (not shown)', true),
  };
}

async function readKeys({ io, terminal }: Context, file: string): Promise<AccessKeys> {
  const [id = '', ...rest] = (await readSecretLine(file, io, 'keys')).split(':');
  if (rest.length === 0) throw usage('the keys have no colon between them', KEYS_FIX);
  // Some S3 servers have key IDs of the form TENANT:KEY.
  if (rest.length > 1)
    terminal.err(
      'warning: the access key ID ends at the first colon; if yours contains a colon, correct both keys in the .secrets.yaml file',
    );
  return { accessKeyId: id.trim(), secretAccessKey: rest.join(':').trim() };
}

/** Applying the files must replace nothing, least of all the password of existing backups. */
async function check({ client, namespace }: Context, { kubernetes }: Target, text: string): Promise<void> {
  const document: { kind: string; metadata: { name: string } } = parse(text);
  const {
    kind,
    metadata: { name },
  } = document;
  const [problem] = validate(document, kubernetes ? { target: 'kubernetes' } : {}).problems;
  if (problem) throw usage(`${kind} ${name}: ${problem.path} ${problem.message}`);
  if (kubernetes) return;
  const { object, params } = locate((await kindOf(kind)).plural, namespace, name);
  if (await client.call(`GET ${object}`, { params }).catch(ignoring('NotFound')))
    throw usage(
      `${kind} ${namespace}/${name} already exists`,
      `choose another name${kind === 'BackupStorage' ? `, or pass --storage ${name}` : ''}`,
    );
}

function write(file: string, text: string, mode: number): void {
  try {
    writeFileSync(file, text, { flag: 'wx', mode });
  } catch (error) {
    throw permanent(
      'FileNotWritable',
      `cannot write ${file}: ${(error as NodeJS.ErrnoException).code}`,
      'choose another directory with --dir',
    );
  }
}

const SECTIONS = { replica: '', shard: 'shard', config: 'configSrv', router: 'mongos' };
/** A drill's default. On a small host, it gets a third. */
const DRILL_MEMORY: Bytes = 2 * GIB;

/** Placement ignores memory, so the size must fit every host, beside its members and a drill. */
function memoryFor(hosts: readonly ApiObject<'Host'>[], databases: readonly ApiObject<'MongoDB'>[]): string {
  const taken = new Map<string | undefined, Bytes>();
  for (const { spec, status } of databases)
    for (const { hostName, role = 'replica' } of status?.members ?? []) {
      const size = parseBytes(
        textAt(spec, SECTIONS[role], 'resources', 'memory') ?? spec.resources.memory ?? '512Mi',
      );
      taken.set(hostName, (taken.get(hostName) ?? 0) + (size.ok ? size.value : 0));
    }
  const free = hosts
    .filter(
      ({ metadata, spec, status }) =>
        status?.connected && !spec.unschedulable && !spec.lost && !isDedicatedHost(metadata.name),
    )
    .map(({ metadata, status }) => {
      const usable = USABLE_SHARE * (status?.memoryBytes ?? 0);
      return usable - Math.min(DRILL_MEMORY, usable / 3) - (taken.get(metadata.name) ?? 0);
    });
  if (free.length < 3)
    throw usage(
      `the database needs three hosts, and can use ${formatCount(free.length, 'host')}`,
      'add hosts with belay host token --setup, or pass --memory to write the file first',
    );
  const size = memorySize(Math.min(...free));
  if (size !== null) return size;
  throw usage('a host has less than 512Mi of memory left for another member', 'choose a size with --memory');
}
