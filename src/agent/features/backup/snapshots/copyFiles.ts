/**
 * A process that makes one pass of a local copy. Its arguments are the pass, `first` or `second`, and the copy's directory. It begins
 * when a line arrives on its input, reads its `CopyOrder` from that directory, and prints a `CopyMessage` on each line.
 *
 * The first pass copies the files while mongod changes them, and keeps a digest of each block that it has written. The second
 * reads the files that have changed since, and writes only the blocks with another digest. It never reads the copy.
 */
import { createCipheriv } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Bytes, KIB, MIB, type Millis, SECOND } from '../../../../base/units.ts';

export type CopyPass = 'first' | 'second';

export interface CopyOrder {
  readonly from: string;
  readonly to: string;
  /** A directory precedes its contents. */
  readonly directories: readonly string[];
  readonly files: readonly string[];
  /** The key of the digests, in hexadecimal. */
  readonly key: string;
}

export interface CopiedFile {
  readonly name: string;
  readonly size: Bytes;
  /** The size of the pieces of 1 MiB in which the pass has written something. restic's blobs are about as large. */
  readonly changedBytes: Bytes;
}

export type CopyMessage =
  | { readonly doneBytes: Bytes; readonly totalBytes: Bytes }
  | { readonly copied: readonly CopiedFile[] }
  | { readonly error: string; readonly code: string | undefined };

/** What the first pass knows of a file. */
interface Known {
  readonly size: Bytes;
  /** Identifies the state of the file that was copied. Null if the file may change without getting another one. */
  readonly stamp: string | null;
  /** The position of its first digest in the file of digests. */
  readonly digestsAt: Bytes;
}

const BLOCK: Bytes = 64 * KIB;
const PIECE: Bytes = MIB;
const DIGEST: Bytes = 16;
/** The first pass rests after this much. */
const TURN: Bytes = 8 * MIB;
/** Above the coarsest resolution of a file system's modification times. */
const TIME_RESOLUTION: Millis = 2 * SECOND;
const REPORT_INTERVAL: Millis = SECOND / 4;
const ZEROS = Buffer.alloc(BLOCK);
const NONCE = Buffer.alloc(12);

const [pass, root = ''] = process.argv.slice(2);
const isFirst = pass === 'first';
const piece = Buffer.allocUnsafe(PIECE);

const print = (message: CopyMessage): void => void process.stdout.write(`${JSON.stringify(message)}\n`);
const readJson = <T>(name: string): T => JSON.parse(fs.readFileSync(join(root, name), 'utf8'));
const stampOf = ({ ino, size, mtimeNs }: fs.BigIntStats): string => `${ino} ${size} ${mtimeNs}`;

/** GMAC takes a fraction of the time of SHA-256. The key is random, so no application can produce two blocks with one digest. */
function digestOf(block: Buffer, key: Buffer): Buffer {
  const mac = createCipheriv('aes-128-gcm', key, NONCE).setAAD(block);
  mac.final();
  return mac.getAuthTag();
}

/** Returns fewer bytes only at the end of the file. */
function read(file: number, buffer: Buffer, position: Bytes): Buffer {
  let filled = 0;
  for (let count = 1; count > 0 && filled < buffer.length; filled += count)
    count = fs.readSync(file, buffer, filled, buffer.length - filled, position + filled);
  return buffer.subarray(0, filled);
}

function write(file: number, data: Buffer, position: Bytes): void {
  for (let done = 0; done < data.length;)
    done += fs.writeSync(file, data, done, data.length - done, position + done);
}

/** Null if mongod has deleted the file. */
function openSource(path: string): number | null {
  try {
    return fs.openSync(path, 'r');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

class FileCopier {
  readonly known = new Map<string, Known>(isFirst ? [] : readJson<[string, Known][]>('known.json'));
  readonly #order: CopyOrder;
  readonly #key: Buffer;
  readonly #digests = fs.openSync(join(root, 'digests'), isFirst ? 'w' : 'r', 0o600);
  readonly #totalBytes: Bytes;
  #digestsEnd: Bytes = 0;
  #doneBytes: Bytes = 0;
  #reportedAt: Millis = Number.NEGATIVE_INFINITY;
  #turn = { endsAt: TURN, began: performance.now() };

  constructor(order: CopyOrder) {
    this.#order = order;
    this.#key = Buffer.from(order.key, 'hex');
    const sizeOf = (name: string): Bytes =>
      fs.statSync(join(order.from, name), { throwIfNoEntry: false })?.size ?? 0;
    this.#totalBytes = order.files.reduce((sum, name) => sum + sizeOf(name), 0);
  }

  /** Null if the file is gone. */
  async copy(name: string): Promise<CopiedFile | null> {
    const source = openSource(join(this.#order.from, name));
    if (source === null) return null;
    const [stats, earlier] = [fs.fstatSync(source, { bigint: true }), this.known.get(name)];
    const [stamp, digestsAt] = [stampOf(stats), this.#digestsEnd];
    const isSettled = Math.abs(Date.now() - Number(stats.mtimeMs)) > TIME_RESOLUTION;
    let copied: CopiedFile = { name, size: Number(stats.size), changedBytes: 0 };
    if (earlier?.stamp === stamp) this.#advance(copied.size);
    else {
      const target = fs.openSync(join(this.#order.to, name), earlier ? 'r+' : 'w', 0o600);
      copied = { name, ...(await this.#copyBlocks(source, target, copied.size, earlier)) };
      fs.ftruncateSync(target, copied.size);
      fs.closeSync(target);
    }
    fs.closeSync(source);
    const isWhole = copied.size === Number(stats.size);
    if (isFirst)
      this.known.set(name, { size: copied.size, stamp: isSettled && isWhole ? stamp : null, digestsAt });
    return copied;
  }

  async #copyBlocks(
    source: number,
    target: number,
    length: Bytes,
    earlier: Known | undefined,
  ): Promise<Omit<CopiedFile, 'name'>> {
    let [size, changedBytes] = [0, 0];
    while (size < length) {
      const data = read(source, piece.subarray(0, Math.min(PIECE, length - size)), size);
      if (this.#copyPiece(data, target, size, earlier)) changedBytes += data.length;
      size += data.length;
      this.#advance(data.length);
      if (isFirst && this.#doneBytes >= this.#turn.endsAt) await this.#rest(target);
      if (data.length < PIECE) break;
    }
    return { size, changedBytes };
  }

  /** Returns whether it has written anything. */
  #copyPiece(data: Buffer, target: number, position: Bytes, earlier: Known | undefined): boolean {
    const digests = Buffer.alloc(Math.ceil(data.length / BLOCK) * DIGEST);
    const { size: knownSize = 0, digestsAt = 0 } = earlier ?? {};
    if (position < knownSize) read(this.#digests, digests, digestsAt + (position / BLOCK) * DIGEST);
    let hasWritten = false;
    for (let at = 0; at < data.length; at += BLOCK) {
      const block = data.subarray(at, at + BLOCK);
      const digest = digests.subarray((at / BLOCK) * DIGEST, (at / BLOCK + 1) * DIGEST);
      if (isFirst) digest.set(digestOf(block, this.#key));
      // A block that was never written reads as zeros, which most of a new journal file is.
      const isSame =
        position + at < knownSize
          ? digestOf(block, this.#key).equals(digest)
          : block.equals(ZEROS.subarray(0, block.length));
      if (!isSame) write(target, block, position + at);
      hasWritten ||= !isSame;
    }
    if (isFirst) {
      write(this.#digests, digests, this.#digestsEnd);
      this.#digestsEnd += digests.length;
    }
    return hasWritten;
  }

  /** Leaves half of the disk's time to mongod. Without the flush, the kernel would write gigabytes at once, ahead of the journal. */
  async #rest(target: number): Promise<void> {
    fs.fdatasyncSync(target);
    await sleep(performance.now() - this.#turn.began);
    this.#turn = { endsAt: this.#doneBytes + TURN, began: performance.now() };
  }

  #advance(bytes: Bytes): void {
    this.#doneBytes += bytes;
    if (performance.now() - this.#reportedAt < REPORT_INTERVAL) return;
    this.#reportedAt = performance.now();
    print({ doneBytes: this.#doneBytes, totalBytes: Math.max(this.#doneBytes, this.#totalBytes) });
  }
}

async function copyAll(): Promise<readonly CopiedFile[]> {
  const order = readJson<CopyOrder>(`${pass}.json`);
  for (const name of ['', ...order.directories])
    fs.mkdirSync(join(order.to, name), { recursive: true, mode: 0o700 });
  const [copier, copied] = [new FileCopier(order), [] as CopiedFile[]];
  for (const name of order.files) {
    const file = await copier.copy(name);
    if (file !== null) copied.push(file);
  }
  if (isFirst) fs.writeFileSync(join(root, 'known.json'), JSON.stringify([...copier.known]));
  return copied;
}

await once(process.stdin, 'data');
process.stdin.destroy();
print(
  await copyAll().then(
    (copied) => ({ copied }),
    ({ message, code }: NodeJS.ErrnoException) => ({ error: message, code }),
  ),
);
