/** Sources for hosts without internet access: a mirror, and a single archive. */
import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { pathToFileURL } from 'node:url';
import { usage } from '../base/error.ts';
import { SECOND } from '../base/units.ts';
import { type Checksum, installArchive, readChecksums } from './archive.ts';
import { isForeignArchive, OWN_PROCESSOR } from './processor.ts';
import type { Source } from './source.ts';

/** The version in an archive's file name; undefined for other files. */
type VersionOf = (file: string) => string | undefined;

/** A directory or URL with release archives and a `SHA256SUMS` file, which is also its index. It can serve both processors. */
export function mirrorSource(location: string, versionOf: VersionOf): Source {
  const base = location.includes('://') ? URL.parse(location) : pathToFileURL(location);
  if (base === null || !['http:', 'https:', 'file:'].includes(base.protocol) || base.search !== '')
    throw usage(
      'the install mirror must be a directory, or an HTTP or HTTPS URL without a query',
      'correct --install-mirror or BELAY_INSTALL_MIRROR',
    );
  if (!base.pathname.endsWith('/')) base.pathname += '/';
  const index = new URL('SHA256SUMS', base);
  const archives = async (signal: AbortSignal): Promise<readonly Checksum[]> =>
    (await readChecksums(index, signal)).filter(({ file }) => !isForeignArchive(file));
  return {
    name: 'mirror',
    maxAge: 20 * SECOND,
    versions: async (signal) => (await archives(signal)).flatMap(({ file }) => versionOf(file) ?? []),
    install: async (job) => {
      const [entry, other] = (await archives(job.signal)).filter(
        ({ file }) => versionOf(file) === job.version,
      );
      if (entry === undefined)
        throw new Error(`SHA256SUMS lists no archive of ${job.version} for ${OWN_PROCESSOR.kernel}`);
      if (other !== undefined)
        throw new Error(
          `SHA256SUMS lists both ${entry.file} and ${other.file}; use one mirror per distribution`,
        );
      await installArchive(new URL(encodeURIComponent(entry.file), base), entry.sha256, job);
    },
  };
}

/** A local archive, checked against `FILE.sha256` or `FILE.sha256sum` if there is one. */
export function archiveSource(file: string, versionOf: VersionOf): Source {
  return {
    name: 'archive',
    maxAge: 0,
    versions: async () => {
      const version = versionOf(basename(file));
      if (version === undefined)
        throw new Error('its file name has no version, so an exact version is required');
      return [version];
    },
    install: async (job) => {
      const sums = [`${file}.sha256`, `${file}.sha256sum`].find(existsSync);
      if (sums === undefined) job.progress(`no ${basename(file)}.sha256, skipping the checksum`);
      const sha256 =
        sums === undefined ? null : (await readChecksums(pathToFileURL(sums), job.signal))[0].sha256;
      await installArchive(pathToFileURL(file), sha256, job);
    },
  };
}
