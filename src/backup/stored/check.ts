/** Checks that a storage works, with Belay's own client and with restic. */
import { createHash, randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { posix } from 'node:path';
import { asBelayError } from '../../base/error.ts';
import { Redactor } from '../../base/redact.ts';
import { secret } from '../../base/secret.ts';
import { DAY, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { type S3Storage, type StorageTarget, storageLocation } from '../../protocol/storage.ts';
import type { ResticTrial } from '../../protocol/storageCommands.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import type { WorkGroup } from '../../system/work.ts';
import { type Restic, runRestic } from '../snapshots/cli.ts';
import { type ResticTools, withRestic } from '../snapshots/method.ts';
import { type Operation, OperationFailed } from '../storage/failure.ts';
import { listFiles, type StorageFiles } from '../storage/files.ts';
import { withStorage } from '../storage/open.ts';
import type { TestNames } from './testNames.ts';

/** A check waits this long for restic. A later check collects the result. */
const TRIAL_WAIT: Millis = 10 * SECOND;
/** restic itself retries a request for 15 minutes. */
const TRIAL_LIMIT: Millis = 2 * MINUTE;
const TRIAL_RETRIES = 3;
/** How long a result is used. */
const TRIAL_KEPT: Readonly<Record<ResticTrial['state'], Millis>> = {
  works: DAY,
  fails: MINUTE,
  untested: MINUTE,
};

const attempt = <T>(operation: Operation, work: Promise<T>): Promise<T> =>
  work.catch((error: unknown) => Promise.reject(new OperationFailed(operation, error)));

export async function checkFiles(files: StorageFiles, storage: StorageTarget, key: string): Promise<void> {
  // Listing comes first, because some services create a missing bucket on the first write.
  await attempt('list', files.list(`${key}.d/`)[Symbol.asyncIterator]().next());
  if (storage.readOnly) return;
  try {
    await attempt('write', files.write(key, key));
    if (String(await attempt('read', files.read(key))) !== key)
      throw new Error('a test file could not be read back');
    await attempt('delete', files.remove(key));
  } catch (error) {
    await files.remove(key).catch(() => {});
    throw error;
  }
}

/** restic has a table of Amazon's endpoints, and sends the requests for any other region to us-east-1. */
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

/** Returns the number of deleted files. */
const emptyDirectory = (directory: S3Storage): Promise<number> =>
  withStorage(directory, AbortSignal.timeout(MINUTE), async (files) => {
    const listed = await listFiles(files, '');
    for (const { key } of listed) await files.remove(key);
    return listed.length;
  });

/** Creates a repository in a directory of its own, and deletes it. */
async function createRepository(
  tools: ResticTools,
  storage: S3Storage,
  name: string,
  stopped: AbortSignal,
): Promise<ResticTrial> {
  const scratch = { ...storage, prefix: posix.join(storage.prefix, name) };
  const repository = { storage: scratch, password: secret(randomUUID()) };
  return withRestic(tools, repository, async (restic) => {
    // An interrupted trial may have left its repository.
    await emptyDirectory(scratch);
    const refused = new AbortController();
    const signal = AbortSignal.any([stopped, refused.signal, AbortSignal.timeout(TRIAL_LIMIT)]);
    let retries = 0;
    const onRetry = (error: string | null): void => {
      if (error !== null && ++retries >= TRIAL_RETRIES) refused.abort(new Error(error));
    };
    const failure = await runRestic(restic, ['init'], { signal, onRetry }).then(() => null, asBelayError);
    const stored = await emptyDirectory(scratch);
    if (failure === null && stored > 0) return { state: 'works' };
    const cause = failure?.message ?? 'its files did not arrive in the bucket';
    const parts = [`restic cannot store snapshots: ${cause}`, await resticAdvice(restic, storage)];
    return { state: 'fails', message: parts.filter(Boolean).join('; ') };
  });
}

/**
 * restic has its own S3 client, which can fail where Belay's works. For the other types of storage, it makes the same system
 * calls as `checkFiles`, or uses rclone too.
 */
export class ResticTrials {
  readonly #tools: ResticTools;
  readonly #work: WorkGroup;
  readonly #names: TestNames;
  /** By a hash of the storage and its keys. */
  readonly #trials = new Map<string, Promise<ResticTrial>>();

  constructor(tools: ResticTools, work: WorkGroup, names: TestNames) {
    this.#tools = tools;
    this.#work = work;
    this.#names = names;
  }

  resultOn(storage: S3Storage): Promise<ResticTrial> {
    const keys = [storage.credentials?.accessKeyId.reveal(), storage.credentials?.secretAccessKey.reveal()];
    const id = createHash('sha256')
      .update(JSON.stringify([storage, keys]))
      .digest('hex');
    const untested = (cause: string): ResticTrial => ({
      state: 'untested',
      message: new Redactor().add(storage).message(`restic has not been tried on the storage: ${cause}`),
    });
    const start = async (signal: AbortSignal): Promise<ResticTrial> => {
      const result = await this.#names
        .use(`restic ${storageLocation(storage)}`, (name) =>
          createRepository(this.#tools, storage, name, signal),
        )
        .catch((error: unknown) => untested(asBelayError(error).message));
      setTimeout(() => this.#trials.delete(id), TRIAL_KEPT[result.state]).unref();
      return result;
    };
    const trial = this.#trials.get(id) ?? this.#work.run('restic trial', start);
    this.#trials.set(id, trial);
    return bounded(systemClock, trial, TRIAL_WAIT).catch(() =>
      untested('it is being installed, or is still running'),
    );
  }
}
