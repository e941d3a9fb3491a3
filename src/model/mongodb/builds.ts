/** Chooses the exact build for a document that names a release series, no version, or a build that no host offers. */

import { type BuildCatalog, EMPTY_CATALOG } from './buildCatalog.ts';
import { distributionOf, isSupported, newestOfSeries } from './catalog.ts';
import { BUNDLED_ICU, condaIcu } from './collation.ts';
import { alertedFaults, withdrawalOf } from './faults.ts';
import { compareVersions, seriesOf } from './series.ts';

/** The builds that one host can run. */
export interface HostBuilds {
  readonly installed: readonly string[];
  /** Null while the agent is still querying its installation sources. */
  readonly installable: readonly string[] | null;
  readonly unusable?: readonly string[] | undefined;
  /** See `icu` and `conda` in `HostFacts`. */
  readonly icu?: Readonly<Record<string, number>> | undefined;
  readonly conda?: readonly string[] | undefined;
}

export interface BuildRequest {
  readonly series: string;
  /** The build to use if the hosts offer it. */
  readonly preferred?: string | undefined;
  /** The build that the database runs now. An upgrade stays with its distribution if it can. */
  readonly current?: string | undefined;
  /** The ICU of the data that a new database gets. */
  readonly icu?: number | undefined;
  /** The build that wrote the backup which a new database gets. */
  readonly backupVersion?: string | undefined;
  readonly sharded?: boolean;
  /** The database may use a feature that only Percona Server has, so a Community build with fewer faults is no substitute. */
  readonly needsPercona?: boolean;
}

export type BuildChoice =
  { readonly kind: 'chosen'; readonly version: string } | { readonly kind: 'probing' | 'none' };

/**
 * Ranks the builds of a series: not known to fail on a host, offered by the most hosts, preferred, same ICU as the data,
 * the distribution that the database runs or needs, the backup's distribution, not withdrawn, not older than the backup,
 * fewest faults that raise an alert, the Percona pin, any Percona build, not conda-forge's, already installed, newest.
 * Waits for hosts that are probing their sources, unless that cannot change the result.
 */
export function chooseBuild(
  request: BuildRequest,
  hosts: readonly HostBuilds[],
  catalog: BuildCatalog = EMPTY_CATALOG,
): BuildChoice {
  const pin = newestOfSeries(request.series)?.version;
  const offers = hosts.map(({ installed, installable }) => [...installed, ...(installable ?? [])]);
  const sameDistribution = (version: string): boolean =>
    distributionOf(version) === distributionOf(request.current ?? '');
  const { backupVersion } = request;
  const hasBackupDistribution = (version: string): boolean =>
    backupVersion !== undefined && distributionOf(version) === distributionOf(backupVersion);
  const isOlderThanBackup = (version: string): boolean =>
    backupVersion !== undefined && compareVersions(version, backupVersion) < 0;
  const wanted =
    request.icu || hosts.map(({ icu }) => icu?.[request.current ?? '']).find(Boolean) || BUNDLED_ICU;
  const fits = (version: string): boolean =>
    hosts.every(
      ({ icu, conda }) =>
        wanted === (icu?.[version] || (conda?.includes(version) ? condaIcu(version) : BUNDLED_ICU)),
    );
  const faultCount = (version: string): number =>
    alertedFaults(catalog, version, request.sharded === true).length;
  const rank = (version: string): readonly number[] =>
    [
      !hosts.some(({ unusable }) => unusable?.includes(version)),
      offers.filter((offer) => offer.includes(version)).length,
      version === request.preferred,
      fits(version),
      sameDistribution(version),
      request.needsPercona === true && distributionOf(version) === 'percona',
      hasBackupDistribution(version),
      withdrawalOf(catalog, version) === undefined,
      !isOlderThanBackup(version),
      -faultCount(version),
      version === pin,
      distributionOf(version) === 'percona',
      !hosts.some(({ conda }) => conda?.includes(version)),
      hosts.filter(({ installed }) => installed.includes(version)).length,
    ].map(Number);
  const [best] = [...new Set(offers.flat())]
    .filter((version) => seriesOf(version) === request.series && distributionOf(version) !== undefined)
    // A supported series resolves to an untested distribution only for a database that runs it already, or its clone.
    .filter(
      (version) =>
        isSupported(version) ||
        !isSupported(request.series) ||
        sameDistribution(version) ||
        hasBackupDistribution(version),
    )
    .map((version) => ({ version, rank: rank(version) }))
    .sort((a, b) => compareRanks(b.rank, a.rank) || compareVersions(b.version, a.version));
  const isIdeal = (version: string): boolean =>
    fits(version) &&
    faultCount(version) === 0 &&
    (backupVersion === undefined || (hasBackupDistribution(version) && !isOlderThanBackup(version)));
  const isFinal =
    best?.version === (request.preferred ?? pin) &&
    best?.rank[1] === hosts.length &&
    (request.preferred !== undefined || isIdeal(best.version));
  if (!isFinal && hosts.some(({ installable }) => installable === null)) return { kind: 'probing' };
  return best === undefined ? { kind: 'none' } : { kind: 'chosen', version: best.version };
}

const compareRanks = (a: readonly number[], b: readonly number[]): number =>
  a.map((value, i) => value - (b[i] ?? 0)).find((order) => order !== 0) ?? 0;
