/** Downloads, verifies and unpacks release archives from `http:`, `https:` and `file:` URLs. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { chmod, mkdir, rename, rm } from 'node:fs/promises';
import { basename, extname, join } from 'node:path';
import { unescape as percentDecode } from 'node:querystring';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { formatBytes, GIB, MIB, SECOND } from '../base/units.ts';
import { connectionFailure } from '../net/failures.ts';
import { proxiedFetch } from '../net/proxy.ts';
import type { InstallJob } from './source.ts';

const MAX_ARCHIVE = 4 * GIB;
const STALL_TIMEOUT = 30 * SECOND;

/** The site answers, but does not serve the file. */
export class NotPublished extends Error {}

/** Reads a URL in chunks. Its credentials are sent as basic authentication and never appear in an error. */
async function* read(
  url: URL,
  limit: number,
  signal: AbortSignal,
  percent?: (done: number) => void,
): AsyncGenerator<Uint8Array> {
  const request = new AbortController();
  const timer = setTimeout(
    () => request.abort(new Error(`no data for ${STALL_TIMEOUT / SECOND} s`)),
    STALL_TIMEOUT,
  );
  try {
    const { body, size } = await open(url, AbortSignal.any([signal, request.signal]));
    let received = 0;
    for await (const chunk of body) {
      timer.refresh();
      received += chunk.length;
      if (Math.max(size, received) > limit) throw new Error(`larger than ${formatBytes(limit)}`);
      if (size >= received) percent?.(Math.floor((10 * received) / size) * 10);
      yield chunk;
    }
  } catch (error) {
    const { message, cause } = error as Error;
    const reason = connectionFailure(error) ?? ((cause instanceof Error && cause.message) || message);
    throw new (error instanceof NotPublished ? NotPublished : Error)(
      `cannot read ${url.host}${url.pathname}: ${reason}`,
    );
  } finally {
    clearTimeout(timer);
    request.abort();
  }
}

async function open(
  url: URL,
  signal: AbortSignal,
): Promise<{ body: AsyncIterable<Uint8Array>; size: number }> {
  if (url.protocol === 'file:') return { body: createReadStream(url, { signal }), size: 0 };
  const login = Buffer.from(percentDecode(`${url.username}:${url.password}`)).toString('base64');
  const headers = url.username + url.password === '' ? {} : { authorization: `Basic ${login}` };
  const response = await proxiedFetch(`${url.origin}${url.pathname}`, { headers, signal });
  // Object stores answer 403 for a missing file.
  if ([403, 404].includes(response.status)) throw new NotPublished(`HTTP ${response.status}`);
  if (!response.ok || response.body === null) throw new Error(`HTTP ${response.status}`);
  return { body: response.body, size: Number(response.headers.get('content-length')) };
}

/** Reads a text of at most `limit` bytes. */
export const readDocument = (url: URL, limit: number, signal: AbortSignal): Promise<string> =>
  text(read(url, limit, signal));

export interface Checksum {
  readonly sha256: string;
  readonly file: string;
}

/** Reads a file in the output format of `sha256sum`. */
export async function readChecksums(
  url: URL,
  signal: AbortSignal,
): Promise<readonly [Checksum, ...Checksum[]]> {
  const lines = (await readDocument(url, MIB, signal)).matchAll(/^([0-9a-f]{64})\b[ \t*]*(.*)$/gim);
  const [first, ...rest] = [...lines].map(([, sum = '', file = '']) => ({
    sha256: sum.toLowerCase(),
    file: basename(file.trim()),
  }));
  if (first === undefined) throw new Error(`${basename(url.pathname)} contains no SHA-256 checksum`);
  return [first, ...rest];
}

/** The versions for which `locate` finds an archive. If there is none, throws the first error. */
export async function published(
  versions: readonly string[],
  locate: (version: string) => Promise<unknown>,
): Promise<readonly string[]> {
  const results = await Promise.allSettled(versions.map(locate));
  if (results.every((result) => result.status === 'rejected')) throw results[0]?.reason;
  return versions.filter((_, index) => results[index]?.status === 'fulfilled');
}

/** `name` is `PROGRAM_VERSION_PLATFORM.bz2`, or `PROGRAM-VERSION-PLATFORM.zip` with one top-level directory. */
async function unpackExecutable(file: string, name: string, job: InstallJob): Promise<void> {
  const [bin, program] = [join(job.target, 'bin'), name.replace(/[_-].*/, '')];
  const [executable, packed] = [join(bin, program), join(bin, program + extname(name))];
  await mkdir(bin);
  await rename(file, packed);
  const [tool, args] = name.endsWith('.zip')
    ? ['unzip', ['-j', packed, `*/${program}`, '-d', bin]]
    : ['bzip2', ['-d', packed]];
  await promisify(execFile)(tool, args, { signal: job.signal }).catch((error) => {
    const reason = error.code === 'ENOENT' ? `${tool} is not on PATH` : error.stderr?.trim().split('\n')[0];
    throw new Error(`cannot unpack ${name}: ${reason || error.message}`);
  });
  await rm(packed, { force: true });
  await chmod(executable, 0o755);
}

/**
 * Unpacks a tar archive with one top-level directory, or a compressed executable, into the job's target. Its SHA-256 is checked
 * first, if one is given.
 */
export async function installArchive(url: URL, sha256: string | null, job: InstallJob): Promise<void> {
  const name = basename(url.pathname);
  const file = `${job.target}.archive`;
  const hash = createHash('sha256');
  job.progress(`fetching ${name}`);
  await pipeline(async function* () {
    for await (const chunk of read(url, MAX_ARCHIVE, job.signal, (done) =>
      job.progress(`fetching ${name}, ${done} %`),
    )) {
      hash.update(chunk);
      yield chunk;
    }
  }, createWriteStream(file));
  const actual = hash.digest('hex');
  if (sha256 !== null && actual !== sha256)
    throw new Error(`checksum mismatch: ${name} has SHA-256 ${actual}, expected ${sha256}`);
  job.progress('unpacking');
  await mkdir(job.target);
  if (/\.(bz2|zip)$/.test(name)) return unpackExecutable(file, name, job);
  const { extract } = await import('tar');
  await extract({ file, cwd: job.target, strip: 1, strict: true, preserveOwner: false }).catch(
    (error: Error) => {
      throw new Error(`cannot unpack ${name}: ${error.message}`);
    },
  );
  await rm(file);
}
