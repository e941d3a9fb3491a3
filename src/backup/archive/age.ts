/**
 * Files in the age format (https://age-encryption.org/v1). The age library writes and checks the headers. Its cipher and its
 * scrypt are written in JavaScript, so the payload and the password go through OpenSSL, which is several times faster.
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes, scrypt } from 'node:crypto';
import { text } from 'node:stream/consumers';
import { setImmediate as yieldToOthers } from 'node:timers/promises';
import type { Identity } from 'age-encryption';
import { type Bytes, KIB } from '../../base/units.ts';

const CIPHER = 'chacha20-poly1305';
const CHUNK: Bytes = 64 * KIB;
const TAG: Bytes = 16;
const PAYLOAD_NONCE: Bytes = 16;
const KEY: Bytes = 32;
/** The cipher runs on the main thread, so other work gets a turn after this many chunks. */
const CHUNKS_PER_TURN = 8;
/** A header with one X25519 recipient has 168 bytes. */
const MAX_HEADER: Bytes = 16 * KIB;
/** The library's limit. This work factor takes 1 GiB. */
const MAX_WORK_FACTOR = 20;
/** The scrypt work factor of restic, whose keys the same password protects. It takes 32 MiB; age's default would not fit a small pod. */
const WORK_FACTOR = 15;

export type Data = AsyncIterable<Buffer> | Iterable<Buffer>;

export interface Encrypted {
  readonly data: AsyncIterable<Buffer>;
  readonly size: Bytes;
}

/** The file is damaged, or it was encrypted with another key. */
export class NotAuthentic extends Error {}

export const ageLibrary = (): Promise<typeof import('age-encryption')> => import('age-encryption');

/** Reads data in pieces of any length. */
class Slicer {
  readonly #source: AsyncIterator<Buffer> | Iterator<Buffer>;
  #rest: Buffer = Buffer.alloc(0);

  constructor(data: Data) {
    this.#source = Symbol.asyncIterator in data ? data[Symbol.asyncIterator]() : data[Symbol.iterator]();
  }

  async hasMore(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#source.next();
      if (next.done) return false;
      this.#rest = next.value;
    }
    return true;
  }

  /** The next `length` bytes, or fewer at the end of the data. They are copied only if they span several buffers. */
  async take(length: Bytes): Promise<Buffer> {
    const parts: Buffer[] = [];
    for (let missing = length; missing > 0 && (await this.hasMore());) {
      const part = this.#rest.subarray(0, missing);
      this.#rest = this.#rest.subarray(part.length);
      missing -= part.length;
      parts.push(part);
    }
    return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
  }

  putBack(bytes: Buffer): void {
    this.#rest = Buffer.concat([bytes, this.#rest]);
  }

  /** Does not wait, because a read that hangs would never let the source end. */
  close(): void {
    Promise.resolve(this.#source.return?.()).catch(() => {});
  }
}

const payloadKey = (fileKey: Uint8Array, nonce: Buffer): Buffer =>
  Buffer.from(hkdfSync('sha256', fileKey, nonce, 'payload', KEY));

/** The chunk's number and the mark of the last chunk make reordering and truncation evident. */
function chunkNonce(index: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(index, 5, 6);
  nonce[11] = isLast ? 1 : 0;
  return nonce;
}

/** Null unless the tag at the end of `sealed` is right. */
function unseal(key: Buffer, nonce: Buffer, sealed: Buffer): Buffer | null {
  if (sealed.length < TAG) return null;
  const decipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG });
  const plain = decipher.setAuthTag(sealed.subarray(-TAG)).update(sealed.subarray(0, -TAG));
  try {
    decipher.final();
    return plain;
  } catch {
    return null;
  }
}

async function newHeader(identity: string): Promise<{ header: Uint8Array; fileKey: Uint8Array }> {
  const { Encrypter, identityToRecipient } = await ageLibrary();
  const encrypter = new Encrypter();
  encrypter.addRecipient(await identityToRecipient(identity));
  // The library passes the file key only to recipients. This one adds nothing to the header.
  const { promise: fileKey, resolve } = Promise.withResolvers<Uint8Array>();
  encrypter.addRecipient({
    wrapFileKey(key) {
      resolve(Uint8Array.from(key));
      return [];
    },
  });
  const emptyFile = await encrypter.encrypt(new Uint8Array());
  return { header: emptyFile.subarray(0, -(PAYLOAD_NONCE + TAG)), fileKey: await fileKey };
}

async function* encryptedFile(header: Uint8Array, fileKey: Uint8Array, plain: Data): AsyncGenerator<Buffer> {
  const nonce = randomBytes(PAYLOAD_NONCE);
  const key = payloadKey(fileKey, nonce);
  const input = new Slicer(plain);
  let output = [header, nonce];
  try {
    for (let index = 0, isLast = false; !isLast; index++) {
      const chunk = await input.take(CHUNK);
      isLast = !(await input.hasMore());
      const cipher = createCipheriv(CIPHER, key, chunkNonce(index, isLast), { authTagLength: TAG });
      output.push(cipher.update(chunk), cipher.final(), cipher.getAuthTag());
      if (!isLast && (index + 1) % CHUNKS_PER_TURN !== 0) continue;
      yield await yieldToOthers(Buffer.concat(output));
      output = [];
    }
  } finally {
    input.close();
  }
}

/** Encrypts for an X25519 identity. `size` is that of the result, if `plain` has `plainBytes`. */
export async function encrypt(identity: string, plain: Data, plainBytes: Bytes): Promise<Encrypted> {
  const { header, fileKey } = await newHeader(identity);
  const chunks = Math.max(1, Math.ceil(plainBytes / CHUNK));
  return {
    data: encryptedFile(header, fileKey, plain),
    size: header.length + PAYLOAD_NONCE + plainBytes + chunks * TAG,
  };
}

/** Reads the header, and returns the file key. */
async function openHeader(identity: string | Identity, input: Slicer): Promise<Uint8Array> {
  const decrypter = new (await ageLibrary()).Decrypter();
  decrypter.addIdentity(identity);
  const start = await input.take(MAX_HEADER);
  const macAt = start.indexOf('\n--- ');
  const length = macAt < 0 ? 0 : start.indexOf('\n', macAt + 1) + 1;
  input.putBack(start.subarray(length));
  return decrypter.decryptHeader(start.subarray(0, length)).catch((error: unknown) => {
    throw /allocat|malloc/i.test(String(error)) ? error : new NotAuthentic();
  });
}

/** Yields each chunk once it is authenticated. Throws `NotAuthentic`, or the error of `stored`. */
export async function* decrypt(identity: string | Identity, stored: Data): AsyncGenerator<Buffer> {
  const input = new Slicer(stored);
  try {
    const fileKey = await openHeader(identity, input);
    const key = payloadKey(fileKey, await input.take(PAYLOAD_NONCE));
    for (let index = 0, isLast = false; !isLast; index++) {
      const sealed = await input.take(CHUNK + TAG);
      isLast = !(await input.hasMore());
      const chunk = unseal(key, chunkNonce(index, isLast), sealed);
      // Only an empty file may end with an empty chunk.
      if (chunk === null || (chunk.length === 0 && index > 0)) throw new NotAuthentic();
      yield chunk;
      if ((index + 1) % CHUNKS_PER_TURN === 0) await yieldToOthers();
    }
  } finally {
    input.close();
  }
}

/** Keys are derived one at a time. Those of a fleet would otherwise occupy all the threads that files and DNS lookups need. */
let lastDerivation: Promise<unknown> = Promise.resolve();

function passwordKey(password: string, salt: Buffer, workFactor: number): Promise<Buffer> {
  const labelled = Buffer.concat([Buffer.from('age-encryption.org/v1/scrypt'), salt]);
  const options = { N: 2 ** workFactor, r: 8, p: 1, maxmem: 2 ** (MAX_WORK_FACTOR + 11) };
  const derive = (): Promise<Buffer> =>
    new Promise((resolve, reject) =>
      scrypt(password, labelled, KEY, options, (error, key) => (error ? reject(error) : resolve(key))),
    );
  const derivation = lastDerivation.then(derive);
  lastDerivation = derivation.catch(() => {});
  return derivation;
}

/** Opens a file that was encrypted with a password. Unlike the library's identity, it does not block the main thread. */
const passwordIdentity = (password: string): Identity => ({
  async unwrapFileKey([stanza, ...others]) {
    const [, salt, workFactor] = /^scrypt (\S{22}) ([1-9]\d*)$/.exec(stanza?.args.join(' ') ?? '') ?? [];
    if (!stanza || !salt || others.length > 0 || Number(workFactor) > MAX_WORK_FACTOR) return null;
    const key = await passwordKey(password, Buffer.from(salt, 'base64'), Number(workFactor));
    return unseal(key, Buffer.alloc(12), Buffer.from(stanza.body));
  },
});

/** Encrypts a small file. Unlike the library's recipient, this one does not block the main thread. */
export async function encryptWithPassword(password: string, plain: string): Promise<Buffer> {
  const { Encrypter, Stanza } = await ageLibrary();
  const salt = randomBytes(16);
  const key = await passwordKey(password, salt, WORK_FACTOR);
  const encrypter = new Encrypter();
  encrypter.addRecipient({
    wrapFileKey(fileKey) {
      const cipher = createCipheriv(CIPHER, key, Buffer.alloc(12), { authTagLength: TAG });
      const body = Buffer.concat([cipher.update(fileKey), cipher.final(), cipher.getAuthTag()]);
      return [new Stanza(['scrypt', salt.toString('base64').replaceAll('=', ''), String(WORK_FACTOR)], body)];
    },
  });
  return Buffer.from(await encrypter.encrypt(plain));
}

/** Null if the password does not open the file, or the file is damaged. */
export async function decryptWithPassword(password: string, file: Buffer): Promise<string | null> {
  try {
    return await text(decrypt(passwordIdentity(password), [file]));
  } catch (error) {
    if (error instanceof NotAuthentic) return null;
    throw error;
  }
}
