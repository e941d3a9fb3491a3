/** The release archives of Percona Server for MongoDB and MongoDB Community, with their published checksums. */

import { z } from 'zod';
import { attempt } from '../base/attempt.ts';
import { HOUR, MIB, type Millis, SECOND } from '../base/units.ts';
import { CATALOG, distributionOf, seriesOf } from '../model/index.ts';
import { proxiedFetch } from '../net/proxy.ts';
import { installArchive, NotPublished, published, readChecksums, readDocument } from './archive.ts';
import { OWN_PROCESSOR, type Processor } from './processor.ts';
import type { Source } from './source.ts';

/** Longer than one lost DNS query takes, and shorter than admission waits for the sources. */
const ANSWER_WITHIN: Millis = 8 * SECOND;

/** Behind a firewall that drops packets, the next source should not wait for the timeouts of a download. Any status will do. */
async function reach(site: string, signal: AbortSignal): Promise<void> {
  const timeout = AbortSignal.timeout(ANSWER_WITHIN);
  try {
    await proxiedFetch(site, {
      method: 'HEAD',
      redirect: 'manual',
      signal: AbortSignal.any([signal, timeout]),
    });
  } catch {
    // The next request fails as quickly on any other error, and describes it.
    if (timeout.aborted)
      throw new Error(`${new URL(site).host} did not respond within ${ANSWER_WITHIN / SECOND} s`);
  }
}

/** The first of these archives that has a checksum file, and its SHA-256. */
async function firstPublished(
  urls: readonly string[],
  suffix: string,
  signal: AbortSignal,
): Promise<readonly [URL, string]> {
  let missing: unknown;
  for (const url of urls) {
    try {
      const [{ sha256 }] = await readChecksums(new URL(url + suffix), signal);
      return [new URL(url), sha256];
    } catch (error) {
      if (!(error instanceof NotPublished)) throw error;
      missing ??= error;
    }
  }
  throw missing;
}

/** Percona publishes no index: the pinned and the expected builds are probed, and any other release is found by its URL. */
export function perconaSource(
  targets: () => readonly string[],
  site = 'https://downloads.percona.com/downloads',
  processor: Processor = OWN_PROCESSOR,
): Source {
  const locate = async (version: string, signal: AbortSignal): Promise<readonly [URL, string]> => {
    if (processor.kernel !== 'x86_64') throw new Error(`no archives are published for ${processor.go}`);
    const release = `percona-server-mongodb-${version}`;
    const directory = `${site}/percona-server-mongodb-${seriesOf(version)}/${release}/binary/tarball`;
    const urls = targets().map((target) => `${directory}/${release}-x86_64.${target}-minimal.tar.gz`);
    return firstPublished(urls, '.sha256sum', signal);
  };
  const pinned = CATALOG.map(({ version }) => version);
  let candidates: readonly string[] = pinned;
  return {
    name: 'vendor (Percona)',
    maxAge: 6 * HOUR,
    versions: async (signal) => {
      await reach(site, signal);
      return published(candidates, (version) => locate(version, signal));
    },
    expect: (versions) => {
      const before = candidates;
      candidates = [...new Set([...pinned, ...versions.filter((one) => distributionOf(one) === 'percona')])];
      return candidates.some((version) => !before.includes(version));
    },
    install: async (job) => {
      if (distributionOf(job.version) !== 'percona') throw new Error('not a Percona version');
      await installArchive(...(await locate(job.version, job.signal)), job);
    },
  };
}

/** Several times the size of the list. Parsing it takes a few times as much memory, which a pod's member shares. */
const LARGEST_LIST = 4 * MIB;
const releaseList = z.object({
  versions: z.array(
    z.object({
      version: z.string(),
      downloads: z.array(z.object({ archive: z.object({ url: z.string() }).optional() })),
    }),
  ),
});

/**
 * Offers the newest release of each series, and finds any release by its URL. The list of all releases, `full.json`, is never
 * read, because parsing it takes hundreds of MiB.
 */
export function communitySource(
  targets: () => readonly string[],
  sites = { list: 'https://downloads.mongodb.org', archives: 'https://fastdl.mongodb.org' },
  processor: Processor = OWN_PROCESSOR,
): Source {
  const pathsOf = (version: string): readonly string[] =>
    targets().map((target) => `/linux/mongodb-linux-${processor.kernel}-${target}-${version}.tgz`);
  return {
    name: 'vendor (Community)',
    maxAge: 6 * HOUR,
    versions: async (signal) => {
      const url = new URL(`${sites.list}/current.json`);
      await reach(url.href, signal);
      const text = await readDocument(url, LARGEST_LIST, signal);
      const list = attempt(() => releaseList.parse(JSON.parse(text)), null);
      if (list === null) throw new Error(`${url.host}${url.pathname} is not a list of releases`);
      return list.versions
        .filter(({ version, downloads }) =>
          pathsOf(version).some((path) => downloads.some(({ archive }) => archive?.url.endsWith(path))),
        )
        .map(({ version }) => version);
    },
    install: async (job) => {
      if (distributionOf(job.version) !== 'community') throw new Error('not a Community version');
      const urls = pathsOf(job.version).map((path) => sites.archives + path);
      await reach(sites.archives, job.signal);
      await installArchive(...(await firstPublished(urls, '.sha256', job.signal)), job);
    },
  };
}
