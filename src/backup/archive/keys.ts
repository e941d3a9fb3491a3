/**
 * Segments are encrypted with an age key, which is stored encrypted with the storage's password. age does not authenticate
 * writers, so the public half of the key is never stored.
 */
import { randomBytes } from 'node:crypto';
import { setImmediate as yieldToOthers } from 'node:timers/promises';
import { Secret } from '../../base/secret.ts';
import { type Bytes, MINUTE } from '../../base/units.ts';
import { LINE_BREAK_HINT } from '../../model/kinds/storagePassword.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { DamagedFile, MissingFile } from '../storage/documents.ts';
import type { StorageFiles } from '../storage/files.ts';
import { keyFileOf } from './layout.ts';

/** As in restic, whose keys the same password protects. It takes 32 MiB, and age's default would not fit a small pod. */
const SCRYPT_WORK_FACTOR = 15;
/** The cipher runs on the main thread, so other work gets a turn after each piece. */
const PIECE: Bytes = 256 * 1024;

/** age's chunk. With larger pieces, an error would also discard intact chunks, and hide where the damage begins. */
const DECRYPTED_PIECE: Bytes = 64 * 1024;

const library = (): Promise<typeof import('age-encryption')> => import('age-encryption');

export type Data = AsyncIterable<Buffer> | Iterable<Buffer>;

async function* piecesOf(data: Data, size = PIECE): AsyncGenerator<Buffer> {
  for await (const chunk of data)
    for (let at = 0; at < chunk.length; at += size) yield await yieldToOthers(chunk.subarray(at, at + size));
}

async function* buffersOf(stream: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  for await (const { buffer, byteOffset, length } of stream) yield Buffer.from(buffer, byteOffset, length);
}

/** Another attempt needs another password. */
export class WrongKey extends Error {
  constructor(file: string) {
    super(
      `the password of the BackupStorage does not open ${file}; put the previous password back into its Secret (${LINE_BREAK_HINT}). If the file is damaged, put back a copy, or delete it to begin a new archive`,
    );
  }
}

/** The keys of one replica set's archive. There are several if members have begun it at the same time. */
export class ArchiveKeys {
  readonly set: string;
  readonly #password: Secret<string>;
  readonly #identities = new Map<string, Secret<string>>();
  /** The key files, still encrypted. */
  readonly #copies = new Map<string, Buffer>();

  constructor(set: string, password: Secret<string>) {
    this.set = set;
    this.#password = password;
  }

  /** Returns the id of a new key. */
  async create(files: StorageFiles): Promise<string> {
    const { Encrypter, generateX25519Identity } = await library();
    const encrypter = new Encrypter();
    encrypter.setPassphrase(this.#password.reveal());
    encrypter.setScryptWorkFactor(SCRYPT_WORK_FACTOR);
    const [id, identity] = [randomBytes(4).toString('hex'), await generateX25519Identity()];
    const file = Buffer.from(await encrypter.encrypt(`${identity}\n`));
    await files.write(keyFileOf(this.set, id), file);
    this.#remember(id, new Secret(identity), file);
    return id;
  }

  /** Keeps a key's file without the cost of opening it, so that `open` and `putBack` can repair it. */
  async keepCopy(files: StorageFiles, id: string): Promise<void> {
    const file = await files.read(keyFileOf(this.set, id));
    if (file !== null && !this.#copies.has(id)) this.#copies.set(id, file);
  }

  /** Reads a key from the storage, which proves that a restore could. A damaged file is replaced with an intact copy. */
  async open(files: StorageFiles, id: string): Promise<Secret<string>> {
    const key = keyFileOf(this.set, id);
    const file = await bounded(systemClock, files.read(key), MINUTE);
    if (file === null) throw new MissingFile(key);
    const copy = this.#copies.get(id);
    const isUnchanged = copy?.equals(file) === true;
    const identity = (isUnchanged && this.#identities.get(id)) || (await this.#unwrap(file));
    if (identity !== null) return this.#remember(id, identity, file);
    if (copy === undefined || isUnchanged) throw new WrongKey(key);
    const copied = this.#identities.get(id) ?? (await this.#unwrap(copy));
    if (copied === null) throw new WrongKey(key);
    // This password opens the earlier file, so the stored one has been damaged since.
    await bounded(systemClock, files.write(key, copy), MINUTE);
    return this.#remember(id, copied, copy);
  }

  /** Writes the known keys that are not among `stored`, and returns their ids. A bucket's lifecycle rule would delete them before their segments. */
  async putBack(files: StorageFiles, stored: readonly string[]): Promise<readonly string[]> {
    const missing = [...this.#copies].filter(([id]) => !stored.includes(id));
    for (const [id, file] of missing) await files.write(keyFileOf(this.set, id), file);
    return missing.map(([id]) => id);
  }

  /** Null if the password does not open the file. */
  async #unwrap(file: Buffer): Promise<Secret<string> | null> {
    const decrypter = new (await library()).Decrypter();
    decrypter.addPassphrase(this.#password.reveal());
    const text = await decrypter.decrypt(file, 'text').catch(() => null);
    return text === null ? null : new Secret(text.trim());
  }

  #remember(id: string, identity: Secret<string>, file: Buffer): Secret<string> {
    this.#identities.set(id, identity);
    this.#copies.set(id, file);
    return identity;
  }

  async #identity(files: StorageFiles, id: string): Promise<string> {
    return (this.#identities.get(id) ?? (await this.open(files, id))).reveal();
  }

  async encrypt(
    files: StorageFiles,
    id: string,
    plain: Data,
    plainBytes: Bytes,
  ): Promise<{ readonly data: AsyncIterable<Buffer>; readonly size: Bytes }> {
    const { Encrypter, identityToRecipient } = await library();
    const encrypter = new Encrypter();
    encrypter.addRecipient(await identityToRecipient(await this.#identity(files, id)));
    const stream = await encrypter.encrypt(ReadableStream.from(piecesOf(plain)));
    return { data: buffersOf(stream), size: stream.size(plainBytes) };
  }

  /** Yields only authenticated data. Throws `DamagedFile`, or the error of the storage. */
  async *decrypt(files: StorageFiles, id: string, key: string): AsyncGenerator<Buffer> {
    const decrypter = new (await library()).Decrypter();
    decrypter.addIdentity(await this.#identity(files, id));
    const stream = await files.stream(key);
    if (stream === null) throw new MissingFile(key);
    let failure: unknown;
    async function* stored(data: Data): AsyncGenerator<Buffer> {
      try {
        yield* piecesOf(data, DECRYPTED_PIECE);
      } catch (error) {
        failure = error;
        throw error;
      }
    }
    try {
      yield* buffersOf(await decrypter.decrypt(ReadableStream.from(stored(stream))));
    } catch (error) {
      throw failure ?? (/allocat/i.test(String(error)) ? error : new DamagedFile(key));
    } finally {
      stream.destroy();
    }
  }
}
