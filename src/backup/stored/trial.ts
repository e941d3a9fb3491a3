/**
 * Sends the largest kind of request to a bucket or an SFTP server, with Belay's own client and with restic. A limit of a proxy, a
 * policy or a link that drops large packets shows only then. It costs 34 MiB of uploads, so its result is kept.
 */
import { createHash, hash, randomBytes, randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { backoff } from '../../base/backoff.ts';
import { asBelayError } from '../../base/error.ts';
import { Redactor } from '../../base/redact.ts';
import { secret } from '../../base/secret.ts';
import { type Bytes, DAY, KIB, MIB, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { type S3Storage, type StorageTarget, storageLocation } from '../../protocol/storage.ts';
import type { ClientTrial, StorageTrial } from '../../protocol/storageCommands.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { usageOf } from '../../system/procfs.ts';
import { whileProgressing } from '../../system/progress.ts';
import type { WorkGroup } from '../../system/work.ts';
import { type Restic, ResticError, runRestic } from '../snapshots/cli.ts';
import { type ResticTools, withRestic } from '../snapshots/method.ts';
import { during, goClientAdvice, storageFailure } from '../storage/failure.ts';
import { listFiles, type StorageFiles } from '../storage/files.ts';
import { directoryAt, withStorage, withStorageProgress } from '../storage/open.ts';
import type { TestNames } from './testNames.ts';

/** The size of the trial's file: more than one part of Belay's uploads, and more than one pack of restic. */
const SIZE: Bytes = 17 * MIB;
const LARGE_FILE = `a file of ${SIZE / MIB} MiB`;
/** How long a command waits for the trial. A later command collects the result. */
const WAIT: Millis = 10 * SECOND;
/** The time limit without progress. It is longer than two silent attempts at an upload. */
const STALL_LIMIT: Millis = 4 * MINUTE;
/** The trial fails after this many retries, because restic itself would repeat a request for minutes. */
const RESTIC_RETRIES = 3;
/** The memory for the trial's restic. It is small, because the trial may run beside a snapshot. */
const RESTIC_MEMORY: Bytes = 96 * MIB;
const PASS_KEPT: Millis = 7 * DAY;
const FIRST_RETRY: Millis = 30 * SECOND;
const LONGEST_RETRY: Millis = 15 * MINUTE;

const WORKS: ClientTrial = { state: 'works' };

/** Random data, which no client can compress. */
async function* randomData(onChunk?: (chunk: Buffer) => void): AsyncGenerator<Buffer> {
  for (let size = 0; size < SIZE; size += MIB) {
    const chunk = randomBytes(MIB);
    onChunk?.(chunk);
    yield chunk;
  }
}

async function writeAndRead(files: StorageFiles, key: string): Promise<void> {
  const [written, read] = [createHash('sha256'), createHash('sha256')];
  const download = async (): Promise<void> => {
    for await (const chunk of (await files.stream(key)) ?? []) read.update(chunk);
  };
  await during(
    'write',
    files.write(
      key,
      randomData((chunk) => written.update(chunk)),
    ),
    LARGE_FILE,
  );
  await during('read', download(), LARGE_FILE);
  if (!written.digest().equals(read.digest()))
    throw new Error(
      `${LARGE_FILE} does not read back as it was written; check the storage and any proxy before it`,
    );
}

/**
 * Whether restic knows an Amazon region. restic has a table of Amazon's endpoints, and sends the
 * requests for any other region to us-east-1.
 */
export async function knowsRegion(executable: string, region: string): Promise<boolean> {
  const endpoint = `s3.${region}.amazonaws.com`;
  let overlap = '';
  for await (const chunk of createReadStream(executable, 'latin1')) {
    const text = overlap + chunk;
    if (text.includes(endpoint)) return true;
    overlap = text.slice(-endpoint.length);
  }
  return false;
}

/** Explains why restic fails on a bucket that the S3 client can use. */
async function resticAdvice(
  { build }: Restic,
  { region, endpointUrl, serverSideEncryption }: S3Storage,
): Promise<string | undefined> {
  const endpoint = endpointUrl === undefined ? undefined : new URL(endpointUrl);
  const isAmazon = endpoint?.hostname.endsWith('.amazonaws.com') ?? true;
  if (isAmazon && !(await knowsRegion(build.executable, region)))
    return `restic ${build.version} does not know ${region} in spec.region, so use a bucket in another region`;
  if (endpoint !== undefined && endpoint.pathname !== '/')
    return 'restic ignores the path in spec.endpointUrl';
  return (
    serverSideEncryption &&
    'restic does not send spec.serverSideEncryption, so make it the default of the bucket instead of requiring it'
  );
}

/** Deletes the trial's directory, and returns the size of the deleted files. This also runs while the agent stops. */
const removeDirectory = (storage: StorageTarget, name: string): Promise<Bytes> =>
  withStorage(storage, AbortSignal.timeout(STALL_LIMIT), async (files) => {
    const listed = await listFiles(files, `${name}/`);
    for (const { key } of listed) await files.remove(key);
    await files.removeEmpty?.(`${name}/`);
    return listed.reduce((sum, { size }) => sum + size, 0);
  });

/** Creates a repository with one snapshot. */
function takeSnapshot(restic: Restic, stopped: AbortSignal): Promise<void> {
  const refused = new AbortController();
  let [retries, pid] = [0, 0];
  const measure = (): string => `${pid} ${Math.floor((usageOf(pid)?.ioBytes ?? 0) / (64 * KIB))}`;
  const signal = AbortSignal.any([stopped, refused.signal]);
  const limit = { what: 'its upload', limit: STALL_LIMIT, measure, signal, grace: WAIT };
  return whileProgressing(limit, async (progress) => {
    const run = {
      signal: progress.signal,
      memory: RESTIC_MEMORY,
      onSpawn: (started: number) => {
        pid = started;
      },
      onRetry: (error: string | null) => {
        if (error !== null && ++retries >= RESTIC_RETRIES) refused.abort(new Error(error));
      },
    };
    await runRestic(restic, ['init'], run);
    // restic fills two packs at once, and joins them at the end only if one pack can hold both.
    await runRestic(restic, ['backup', '--quiet', '--no-cache', '--pack-size=32', '--stdin'], {
      ...run,
      input: randomData(),
    });
  });
}

/** Tries the storage with restic. Throws if restic could not be tried. */
function tryRestic(
  tools: ResticTools,
  storage: StorageTarget,
  name: string,
  stopped: AbortSignal,
): Promise<ClientTrial> {
  const repository = { storage: directoryAt(storage, name), password: secret(randomUUID()) };
  return withRestic(tools, repository, async (restic) => {
    const failure = await takeSnapshot(restic, stopped).then(
      () => null,
      (error: Error) => error,
    );
    const stored = await removeDirectory(storage, name);
    if (failure === null && stored >= SIZE) return WORKS;
    if (stopped.aborted || (failure instanceof ResticError && failure.killed)) throw failure;
    const cause = failure?.message ?? 'its files did not arrive in the storage';
    const advice = goClientAdvice(cause) ?? (storage.type === 's3' && (await resticAdvice(restic, storage)));
    return {
      state: 'fails',
      message: [`restic cannot store snapshots: ${cause}`, advice].filter(Boolean).join('; '),
    };
  });
}

const hasPassed = ({ own, restic }: StorageTrial): boolean =>
  [own, restic ?? WORKS].every(({ state }) => state === 'works');

/** The trials of one process. */
export class StorageTrials {
  readonly #tools: ResticTools;
  readonly #work: WorkGroup;
  readonly #names: TestNames;
  /** The trials, by a hash of the storage and its keys. */
  readonly #trials = new Map<string, Promise<StorageTrial>>();
  readonly #failures = new Map<string, number>();

  constructor(tools: ResticTools, work: WorkGroup, names: TestNames) {
    this.#tools = tools;
    this.#work = work;
    this.#names = names;
  }

  resultOn(
    storage: Exclude<StorageTarget, { type: 'filesystem' }>,
    withRestic: boolean,
  ): Promise<StorageTrial> {
    const keys = storage.type === 's3' ? Object.values(storage.credentials ?? {}) : [storage.credential];
    const id = hash('sha256', JSON.stringify([storage, withRestic, keys.map((key) => key?.reveal())]));
    const start = async (signal: AbortSignal): Promise<StorageTrial> => {
      const result = await this.#try(storage, withRestic, signal);
      const failures = hasPassed(result) ? 0 : (this.#failures.get(id) ?? 0) + 1;
      this.#failures.set(id, failures);
      const kept = failures === 0 ? PASS_KEPT : backoff(failures, FIRST_RETRY, LONGEST_RETRY);
      setTimeout(() => this.#trials.delete(id), kept).unref();
      return result;
    };
    const trial = this.#trials.get(id) ?? this.#work.run('storage trial', start);
    this.#trials.set(id, trial);
    return bounded(systemClock, trial, WAIT).catch(() => ({ own: { state: 'running' } }));
  }

  /** Runs one trial, and never rejects. */
  async #try(storage: StorageTarget, withRestic: boolean, stopped: AbortSignal): Promise<StorageTrial> {
    const inDirectory = <T>(work: (name: string) => Promise<T>): Promise<T> =>
      this.#names.use(`trial ${storageLocation(storage)}`, async (name) => {
        // An interrupted trial may have left its files.
        await removeDirectory(storage, name);
        return work(name);
      });
    const untested = (what: string, error: unknown): ClientTrial => ({
      state: 'untested',
      message: new Redactor()
        .add(storage)
        .message(`${what} has not been tried on the storage: ${asBelayError(error).message}`),
    });
    const own = await inDirectory((name) =>
      withStorageProgress(
        storage,
        stopped,
        (files) => writeAndRead(files, `${name}/large`),
        STALL_LIMIT,
      ).finally(() => removeDirectory(storage, name)),
    ).then(
      () => WORKS,
      (error: unknown): ClientTrial =>
        stopped.aborted
          ? untested(LARGE_FILE, error)
          : { state: 'fails', message: storageFailure(storage, error).message },
    );
    if (own !== WORKS || !withRestic) return { own };
    const restic = await inDirectory((name) => tryRestic(this.#tools, storage, name, stopped)).catch(
      (error: unknown) => untested('restic', error),
    );
    return { own, restic };
  }
}
