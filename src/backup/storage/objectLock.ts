/** Tests the versioning and Object Lock of an S3 bucket, and extends the locks of its files. Imported on demand, like the S3 client. */
import { randomUUID } from 'node:crypto';
import { posix } from 'node:path';
import type { HeadObjectOutput, ObjectLockRetention, S3 } from '@aws-sdk/client-s3';
import { DAY, type Millis } from '../../base/units.ts';
import type { BucketProtection } from '../../model/kinds/backupStorage.ts';
import type { S3Storage } from '../../protocol/storage.ts';
import { inBatches } from './files.ts';
import { s3Client, s3Files } from './s3.ts';

/** The number of listed files whose locks are extended before the listing continues. */
const PAGE = 1_000;

const statusOf = (error: unknown): number | undefined =>
  (error as { readonly $metadata?: { readonly httpStatusCode?: number } }).$metadata?.httpStatusCode;

/** Null if the service refuses the request or does not implement it. An outage must not look like protection. */
const unlessRefused = <T>(request: Promise<T>): Promise<T | null> =>
  request.catch((error: unknown) =>
    [400, 403, 404, 405, 409, 501].includes(statusOf(error) ?? 0) ? null : Promise.reject(error),
  );

export class Bucket {
  readonly #storage: S3Storage;
  readonly #client: S3;
  readonly #options: { readonly abortSignal: AbortSignal };

  /** The client ends with the signal. */
  constructor(storage: S3Storage, abortSignal: AbortSignal) {
    this.#storage = storage;
    this.#client = s3Client(storage);
    this.#options = { abortSignal };
    abortSignal.addEventListener('abort', () => this.#client.destroy());
  }

  /** Does what an attacker with the keys would do, to a test file. */
  async protection(): Promise<BucketProtection> {
    const [client, options] = [this.#client, this.#options];
    const settings = await unlessRefused(
      client.getBucketVersioning({ Bucket: this.#storage.bucket }, options),
    );
    const { key, head } = await this.#testFile();
    const { VersionId = 'null', ObjectLockMode: mode, ObjectLockRetainUntilDate: until, LastModified } = head;
    const version = { ...this.#objectAt(key), VersionId };
    const isVersioned = VersionId !== 'null';
    const deleted =
      !isVersioned ||
      (await unlessRefused(client.deleteObject(version, options))) ||
      (await unlessRefused(client.deleteObject({ ...version, BypassGovernanceRetention: true }, options)));
    if (!isVersioned || !deleted) await client.deleteObject(this.#objectAt(key), options);
    const days = Math.round((Number(until) - Number(LastModified)) / DAY);
    return {
      versioning:
        isVersioned || settings?.Status === 'Enabled' ? 'Enabled' : settings ? 'Disabled' : 'Unknown',
      ...(mode && days > 0 && { lock: { mode, days } }),
      keysCanDelete: Boolean(deleted),
    };
  }

  /**
   * Gives all current files in these folders the lock of a new file, and returns its end. The service computes that date, so a
   * host with a wrong clock cannot lock the files for years.
   */
  async extendLocks(folders: readonly string[], advance: () => void): Promise<Millis> {
    const { key, head } = await this.#testFile();
    const files = s3Files(this.#storage, this.#options.abortSignal);
    try {
      await files.remove(key);
      const { ObjectLockMode: Mode, ObjectLockRetainUntilDate: RetainUntilDate } = head;
      if (!Mode || !RetainUntilDate) throw new Error('a new file gets no lock');
      const extend = (keys: readonly string[]): Promise<unknown> =>
        inBatches(keys, (each) => this.#extend(each, { Mode, RetainUntilDate }).then(advance));
      for (const folder of folders) {
        const keys: string[] = [];
        for await (const file of files.list(`${folder}/`))
          if (keys.push(file.key) === PAGE) await extend(keys.splice(0));
        await extend(keys);
        // A service may accept the request without storing the lock.
        if (keys[0] && !(await this.#isLocked(keys[0], RetainUntilDate)))
          throw new Error(`the service accepted a new lock for ${keys[0]}, but did not store it`);
      }
      return Number(RetainUntilDate);
    } finally {
      files.close?.();
    }
  }

  /** The service refuses to shorten a lock, and to lock a file that has been deleted since the listing. Neither is a failure. */
  async #extend(key: string, Retention: ObjectLockRetention & { RetainUntilDate: Date }): Promise<void> {
    try {
      await this.#client.putObjectRetention({ ...this.#objectAt(key), Retention }, this.#options);
    } catch (error) {
      if (!(await this.#isLocked(key, Retention.RetainUntilDate))) throw error;
    }
  }

  /** Also true if the file is gone. */
  #isLocked(key: string, until: Date): Promise<boolean> {
    return this.#client.headObject(this.#objectAt(key), this.#options).then(
      ({ ObjectLockRetainUntilDate }) => Number(ObjectLockRetainUntilDate) >= Number(until),
      (error: unknown) => (statusOf(error) === 404 ? true : Promise.reject(error)),
    );
  }

  async #testFile(): Promise<{ readonly key: string; readonly head: HeadObjectOutput }> {
    const key = `.belay-check-${randomUUID()}`;
    const files = s3Files(this.#storage, this.#options.abortSignal);
    await files.write(key, key).finally(() => files.close?.());
    return { key, head: await this.#client.headObject(this.#objectAt(key), this.#options) };
  }

  #objectAt(key: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#storage.bucket, Key: posix.join('/', this.#storage.prefix, key).slice(1) };
  }
}
