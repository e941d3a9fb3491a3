/** State backups on a storage: compressed with gzip, and encrypted by age with the master key in hex as the passphrase. */

import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import type { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createGzip } from 'node:zlib';
import { Decrypter, Encrypter } from 'age-encryption';
import type { StorageFiles } from '../../../backup/storage/files.ts';
import { withStorageProgress } from '../../../backup/stored/run.ts';
import { attempt } from '../../../base/attempt.ts';
import { BelayError, notFound, permanent, usage } from '../../../base/error.ts';
import { Redactor } from '../../../base/redact.ts';
import { type Revocation, revokedSince } from '../../../base/revocations.ts';
import { type Bytes, formatList, type Millis } from '../../../base/units.ts';
import { parseRevocations } from '../../../model/kinds/revocation.ts';
import { type StorageTarget, storageLocation } from '../../../protocol/storage.ts';
import { keyId, type MasterKey, seal, unseal } from '../../../security/seal.ts';

/** The passphrase is random, so stretching it adds nothing. */
const SCRYPT_WORK_FACTOR = 10;
const KEPT_NEWEST = 24;
/** INSTALLATION/TIME-KEYID.db.gz.age */
const NAME = /^[^/]+\/\d{8}T\d{9}Z-[0-9a-f]+\.db\.gz\.age$/;
/**
 * Lists an installation's backups in the order in which they were taken, one name on each line. The times in the names come from a
 * clock that may have been wrong. The names themselves stay as releases up to 0.5.0 read and write them.
 */
const SEQUENCE_FILE = 'sequence.txt';

/** Has an installation's revocations, also those that are later than its backups. */
const REVOCATIONS_FILE = 'revocations';

const suffixOf = (key: MasterKey): string => `-${keyId(key)}.db.gz.age`;
const installationOf = (name: string): string => name.slice(0, name.indexOf('/') + 1);

export const backupName = (installation: string, at: Millis, key: MasterKey): string =>
  `${installation}/${new Date(at).toISOString().replace(/[-:.]/g, '')}${suffixOf(key)}`;

/** `names` are oldest first. Only days with a backup count, so an outage expires nothing. */
export function expiredAmong(names: readonly string[], keepDays: number): readonly string[] {
  const lastOfDay = new Map(names.map((name) => [name.slice(0, name.lastIndexOf('T')), name]));
  const daily = new Set([...lastOfDay.values()].slice(-keepDays));
  return names.slice(0, -KEPT_NEWEST).filter((name) => !daily.has(name));
}

/**
 * Orders one installation's backups, oldest first. One that the sequence lacks was written by an earlier release or just before a
 * crash, or was put back after it had expired. Its time decides whether it precedes or follows the sequence.
 */
function inOrder(names: readonly string[], sequence: readonly string[]): readonly string[] {
  const [stored, numbered] = [new Set(names), new Set(sequence)];
  const known = sequence.filter((name) => stored.has(name));
  const others = names.filter((name) => !numbered.has(name)).sort();
  const last = known.at(-1) ?? '';
  return [...others.filter((name) => name < last), ...known, ...others.filter((name) => name > last)];
}

/** Each installation's backups are oldest first. */
async function namesIn(files: StorageFiles, directory: string): Promise<readonly string[]> {
  const listed: string[] = [];
  for await (const { key } of files.list(directory)) if (NAME.test(key)) listed.push(key);
  const ordered: string[] = [];
  for (const [installation, names] of Map.groupBy(listed.sort(), installationOf)) {
    const sequence = await files.read(installation + SEQUENCE_FILE);
    ordered.push(...inOrder(names, sequence?.toString().split('\n') ?? []));
  }
  return ordered;
}

function inFolder<T>(
  folder: StorageTarget,
  signal: AbortSignal,
  work: (files: StorageFiles, advance: () => void) => Promise<T>,
): Promise<T> {
  return withStorageProgress(folder, signal, work).catch((error: NodeJS.ErrnoException) => {
    if (error instanceof BelayError) throw error;
    const message = `${storageLocation(folder)}: ${error.message || error.code}`;
    throw permanent(
      'StorageUnavailable',
      new Redactor().add(folder).message(message),
      error.code === 'EROFS' ? 'add the directory to ReadWritePaths of belay-server.service' : undefined,
    );
  });
}

async function decrypt(files: StorageFiles, name: string, key: MasterKey, target: Writable): Promise<void> {
  const decrypter = new Decrypter();
  decrypter.addPassphrase(key.reveal().toString('hex'));
  const stored = await files.stream(name);
  if (stored === null) throw new Error('the file does not exist');
  await pipeline(
    async function* () {
      yield* await decrypter.decrypt(ReadableStream.from(stored));
    },
    createGunzip(),
    target,
  ).finally(() => stored.destroy());
}

interface Upload {
  readonly file: string;
  readonly name: string;
  readonly key: MasterKey;
  readonly keepDays: number;
}

/** Older backups expire only after the new one has been read back. Returns its stored size. */
export async function storeBackup(
  files: StorageFiles,
  { file, name, key, keepDays }: Upload,
  advance: () => void,
): Promise<Bytes> {
  // Listing comes first, because some services create a missing bucket on the first write.
  const earlier = await namesIn(files, installationOf(name));
  const encrypter = new Encrypter();
  encrypter.setPassphrase(key.reveal().toString('hex'));
  encrypter.setScryptWorkFactor(SCRYPT_WORK_FACTOR);
  const [written, read] = [createHash('sha256'), createHash('sha256')];
  await pipeline(createReadStream(file), written);
  async function* encrypted(plain: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of await encrypter.encrypt(ReadableStream.from(plain))) {
      advance();
      yield Buffer.from(chunk);
    }
  }
  await pipeline(createReadStream(file), createGzip(), (plain) => files.write(name, encrypted(plain)));
  try {
    await decrypt(files, name, key, read);
    if (!written.digest().equals(read.digest())) throw new Error('its contents differ');
  } catch (error) {
    await files.remove(name).catch(() => {});
    throw new Error(`${name} could not be read back: ${(error as Error).message}`);
  }
  const names = [...earlier, name];
  await files.write(installationOf(name) + SEQUENCE_FILE, `${names.join('\n')}\n`);
  for (const old of expiredAmong(names, keepDays)) await files.remove(old).then(advance);
  return files.size(name);
}

export const uploadBackup = (folder: StorageTarget, upload: Upload, signal: AbortSignal): Promise<Bytes> =>
  inFolder(folder, signal, (files, advance) => storeBackup(files, upload, advance));

/** Empty if the file is missing, damaged or sealed with another key. */
async function readRevocations(
  files: StorageFiles,
  directory: string,
  key: MasterKey,
): Promise<readonly Revocation[]> {
  const sealed = await files.read(directory + REVOCATIONS_FILE);
  return sealed ? parseRevocations(attempt(() => unseal(key, REVOCATIONS_FILE, sealed).reveal(), '')) : [];
}

/** Adds to the stored records, because this store may be older than they are. */
export const uploadRevocations = (
  folder: StorageTarget,
  {
    installation,
    records,
    key,
  }: { readonly installation: string; readonly records: readonly Revocation[]; readonly key: MasterKey },
  signal: AbortSignal,
): Promise<void> =>
  inFolder(folder, signal, async (files) => {
    const stored = await readRevocations(files, `${installation}/`, key);
    if (revokedSince(records, stored).length === 0) return;
    const all = JSON.stringify(revokedSince([...stored, ...records], []));
    await files.write(`${installation}/${REVOCATIONS_FILE}`, Buffer.from(seal(key, REVOCATIONS_FILE, all)));
  });

function choose(all: readonly string[], wanted: string, key: MasterKey): string {
  if (all.length === 0) throw notFound('the storage has no state backup', 'check its bucket and prefix');
  const own = all.filter((name) => name.endsWith(suffixOf(key)));
  if (own.includes(wanted)) return wanted;
  const latest = [...new Map(all.map((name) => [installationOf(name), name])).values()];
  // The newest backup of a rotated key is not the latest state.
  const [only, second] = latest.filter((name) => own.includes(name));
  if (wanted === 'latest' && only !== undefined && second === undefined) return only;
  if (wanted === 'latest' ? only === undefined : all.includes(wanted))
    throw permanent(
      'MasterKeyWrong',
      `master key ${keyId(key)} does not open ${wanted === 'latest' ? formatList(latest) : wanted}`,
      `pass the key of that backup with --master-key-file${own.length > 0 ? `, or restore ${own.at(-1)}` : ''}`,
    );
  throw usage(
    wanted === 'latest' ? 'several installations use this master key' : `the storage has no backup ${wanted}`,
    `name a backup, such as ${formatList(latest)}`,
  );
}

/** Decrypts the backup `wanted`, which may be `latest`, into `file`. Returns the revocations that are stored beside it. */
export const downloadBackup = (
  folder: StorageTarget,
  wanted: string,
  key: MasterKey,
  file: string,
): Promise<readonly Revocation[]> =>
  inFolder(folder, new AbortController().signal, async (files) => {
    const all = await namesIn(files, '');
    const name = choose(all, wanted, key);
    await decrypt(files, name, key, createWriteStream(file, { mode: 0o600 })).catch((error: Error) => {
      const previous = all
        .slice(0, all.indexOf(name))
        .findLast((other) => other.startsWith(installationOf(name)));
      throw permanent(
        'StorageUnavailable',
        new Redactor().add(folder).message(`cannot read ${name}: ${error.message}`),
        previous && `if it is damaged, restore ${previous}`,
      );
    });
    return readRevocations(files, installationOf(name), key);
  });
