/**
 * The files of a versioned S3 bucket as they were at an earlier time. The bucket keeps every segment that was merged, so each hour
 * of an archive fills a page of a listing. The directories are therefore listed in parallel, and the long ones are remembered.
 */
import { hash } from 'node:crypto';
import type { ListObjectVersionsCommandOutput, ObjectVersion, S3 } from '@aws-sdk/client-s3';
import { HOUR, type Millis } from '../../base/units.ts';
import type { S3Storage } from '../../protocol/storage.ts';
import { PARALLEL } from './files.ts';

/** A directory with this many other versions is remembered, so that a listing continues where an interrupted one ended. */
const MANY_VERSIONS = 100;
const KEPT: Millis = HOUR;

interface Version extends ObjectVersion {
  readonly isDeletion?: true;
}

/** A directory of versions, in the form of a page of an ordinary listing. */
interface Directory {
  readonly Contents: readonly ObjectVersion[];
  readonly CommonPrefixes: readonly { readonly Prefix: string }[];
}

const remembered = new Map<string, Directory>();

/**
 * Whether a version is newer than the known one. Some services give times in whole seconds. In a tie,
 * a deletion follows the write, and versions are listed newest first.
 */
function isNewer(version: Version, known: Version): boolean {
  const later = Number(version.LastModified) - Number(known.LastModified);
  return later === 0 ? !known.IsLatest && Boolean(version.IsLatest || version.isDeletion) : later > 0;
}

export class EarlierVersions {
  readonly #client: S3;
  readonly #bucket: string;
  readonly #time: Millis;
  /** Identifies the cached listing. It depends on the access keys, because other keys may see other files. */
  readonly #id: string;

  constructor(client: S3, { bucket, endpointUrl, credentials }: S3Storage, asOf: string) {
    this.#client = client;
    this.#bucket = bucket;
    this.#time = Date.parse(asOf);
    const keys = [credentials?.accessKeyId.reveal(), credentials?.secretAccessKey.reveal()];
    this.#id = hash('sha256', JSON.stringify([endpointUrl, bucket, asOf, keys]));
  }

  async *list(root: string, shallow: boolean): AsyncGenerator<Partial<Directory>> {
    if (shallow) return yield await this.#directory(root);
    for (const pending = [root]; pending.length > 0;) {
      const batch = pending.splice(0, PARALLEL).map((prefix) => this.#directory(prefix));
      for (const { Contents, CommonPrefixes } of await Promise.all(batch)) {
        for (const { Prefix } of CommonPrefixes) pending.push(Prefix);
        yield { Contents };
      }
    }
  }

  /** The id of a file's version at that time. Throws NoSuchKey, like a read of the current version. */
  async versionOf(key: string): Promise<string | undefined> {
    const version = (await this.#directory(key)).Contents.find(({ Key }) => Key === key);
    if (version === undefined) throw Object.assign(new Error(`${key} does not exist`), { name: 'NoSuchKey' });
    return version.VersionId;
  }

  async #directory(prefix: string): Promise<Directory> {
    const id = this.#id + prefix;
    const known = remembered.get(id);
    if (known !== undefined) return known;
    const isPast = this.#time < Date.now();
    const [newest, directories] = [new Map<string | undefined, Version>(), new Set<string>()];
    let listed = 0;
    for await (const { Versions = [], DeleteMarkers = [], CommonPrefixes = [] } of this.#pages(prefix)) {
      for (const { Prefix } of CommonPrefixes) if (Prefix && Prefix !== prefix) directories.add(Prefix);
      for (const version of [
        ...Versions,
        ...DeleteMarkers.map((each): Version => ({ ...each, isDeletion: true })),
      ]) {
        listed++;
        const other = newest.get(version.Key);
        if (Number(version.LastModified) <= this.#time && (!other || isNewer(version, other)))
          newest.set(version.Key, version);
      }
    }
    // The parsed texts would keep their whole pages in memory.
    const directory = structuredClone({
      Contents: [...newest.values()].filter(({ isDeletion }) => !isDeletion),
      CommonPrefixes: [...directories].map((Prefix) => ({ Prefix })),
    });
    if (isPast && listed - directory.Contents.length >= MANY_VERSIONS) remember(id, directory);
    return directory;
  }

  async *#pages(Prefix: string): AsyncGenerator<ListObjectVersionsCommandOutput> {
    let [KeyMarker, VersionIdMarker]: readonly (string | undefined)[] = [];
    for (;;) {
      const request = { Bucket: this.#bucket, Prefix, Delimiter: '/', KeyMarker, VersionIdMarker };
      const page: ListObjectVersionsCommandOutput = await this.#client.listObjectVersions(request);
      yield page;
      if (!page.IsTruncated) return;
      // A page that ends with a directory has an empty version marker, which Amazon S3 refuses in a request.
      const nextVersion = page.NextVersionIdMarker || undefined;
      if (!page.NextKeyMarker || (page.NextKeyMarker === KeyMarker && nextVersion === VersionIdMarker))
        throw new Error(`the service does not continue its listing of the versions in ${Prefix}`);
      [KeyMarker, VersionIdMarker] = [page.NextKeyMarker, nextVersion];
    }
  }
}

function remember(id: string, directory: Directory): void {
  remembered.set(id, directory);
  setTimeout(() => remembered.delete(id), KEPT).unref();
}
