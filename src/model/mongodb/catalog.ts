import {
  DEFAULT_SERIES,
  type Distribution,
  findSeries,
  SUPPORTED_SERIES,
  seriesOf,
  upgradePath,
} from './series.ts';

/** One build of Percona Server for MongoDB that clusters may run. */
export interface CatalogBuild {
  /** Full version, `8.0.32-14`. */
  readonly version: string;
  /** Release series and feature compatibility version, `8.0`. */
  readonly series: string;
  readonly isDefault: boolean;
  /** Accepted with a warning. */
  readonly deprecated: boolean;
  /** Name of the vendor's repository product, `psmdb-80`. */
  readonly repository: string;
  readonly source: CatalogSource;
}

/** Where a pin was read and when. */
export interface CatalogSource {
  readonly index: string;
  readonly readOn: string;
}

/** One command of the preparation of a machine. Never run through a shell: `argv` is the whole command. */
export interface PreparationCommand {
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** Distribution suffix of all package pins. */
export const PACKAGE_SUFFIX = '.noble';
/** Percona Backup for MongoDB for every series that it still supports. */
export const PBM_VERSION = '2.16.0';
export const PBM_PACKAGE_VERSION = `${PBM_VERSION}-1${PACKAGE_SUFFIX}`;
/** Set while installing packages and when running the executables. */
export const TELEMETRY_ENV: Readonly<Record<string, string>> = { PERCONA_TELEMETRY_DISABLE: '1' };
/** The Percona pin of the default series. */
export const DEFAULT_VERSION = '8.0.38-16';
/** The vendor's package that sets up its repositories; not checked from here, so it stands in one place. */
const RELEASE_PACKAGE_URL = 'https://repo.percona.com/apt/percona-release_latest.generic_all.deb';
const RELEASE_PACKAGE_FILE = '/tmp/percona-release.deb';

const PACKAGE_INDEX: CatalogSource = { index: 'noble amd64 package index', readOn: '2026-11-29' };
const RELEASE_NOTES: CatalogSource = { index: 'release notes', readOn: '2026-12-28' };

const build = (version: string, { index, readOn }: CatalogSource = PACKAGE_INDEX): CatalogBuild => {
  const series = seriesOf(version) ?? '';
  const repository = `psmdb-${series.replace('.', '')}`;
  return {
    version,
    series,
    repository,
    isDefault: version === DEFAULT_VERSION,
    deprecated: findSeries(series)?.deprecated ?? false,
    source: { index: `${repository} ${index}`, readOn },
  };
};

/** All builds on offer, newest first. */
export const CATALOG: readonly CatalogBuild[] = [
  build('8.0.38-16', RELEASE_NOTES),
  build('8.0.32-14'),
  build('8.0.29-13'),
  build('7.0.48-25', RELEASE_NOTES),
  build('7.0.43-23'),
  build('7.0.40-22'),
  build('6.0.30-24', { ...RELEASE_NOTES, readOn: '2027-01-09' }),
  build('6.0.29-23'),
];

/** The catalog's entry for an exact version. */
export function findBuild(version: string): CatalogBuild | undefined {
  return CATALOG.find((entry) => entry.version === version);
}

/** The newest build of a series. */
export function newestOfSeries(series: string): CatalogBuild | undefined {
  return CATALOG.find((entry) => entry.series === series);
}

/** The distribution of an exact version: `8.0.32-14` is Percona, `8.0.23` is Community. Undefined for any other text. */
export function distributionOf(version: string): Distribution | undefined {
  const match = /^\d+\.\d+\.(?:0|[1-9]\d{0,3})(-[1-9]\d{0,3})?$/.exec(version);
  if (match === null) return undefined;
  return match[1] === undefined ? 'community' : 'percona';
}

/** A parsed `spec.version`: an exact build, a release series, or the reason why it is refused. */
export type VersionResolution =
  | { readonly kind: 'exact' | 'series'; readonly series: string; readonly warning?: string }
  | { readonly kind: 'refused'; readonly message: string };

/** Accepts a known series and any of its Percona or Community patch releases. A deprecated or untested one gets a warning. */
export function resolveVersion(text: string): VersionResolution {
  const series = seriesOf(text);
  if (series === undefined) return refused('is not a valid version');
  const known = findSeries(series);
  if (known === undefined) return refused(`series ${series} is not supported`);
  if (text !== series && distributionOf(text) === undefined)
    return refused('is not a Percona Server or MongoDB Community release');
  const accepted = { kind: text === series ? 'series' : 'exact', series } as const;
  if (!isSupported(text))
    return {
      ...accepted,
      warning: `${text} is untested with Belay; try upgrades and restores on a copy first`,
    };
  const [next] = known.deprecated ? upgradePath(series, DEFAULT_SERIES) : [];
  return next === undefined
    ? accepted
    : { ...accepted, warning: `${text} is deprecated; plan the upgrade to ${next}` };
}

/** A series alone is supported if one of its distributions is. */
export const isSupported = (version: string): boolean =>
  findSeries(version)?.supported.some((name) => name === (distributionOf(version) ?? name)) === true;

function refused(cause: string): VersionResolution {
  const series = SUPPORTED_SERIES.map((name) => `"${name}"`).join(', ');
  const examples = `${DEFAULT_VERSION} (Percona) or 8.0.23 (Community)`;
  return {
    kind: 'refused',
    message: `${cause}; use a supported series (${series}) or one of its releases, such as ${examples}`,
  };
}

/** Exact package pins (`name=version`) of one build, the same on every member. */
export function packagePins(entry: CatalogBuild): readonly string[] {
  const version = `${entry.version}${PACKAGE_SUFFIX}`;
  return [
    `percona-server-mongodb-server=${version}`,
    `percona-server-mongodb-mongos=${version}`,
    `percona-backup-mongodb=${PBM_PACKAGE_VERSION}`,
  ];
}

/** The Debian packages that an agent needs: Node needs libatomic, and the downloads need the others. */
export const AGENT_PACKAGES: readonly string[] = ['bzip2', 'ca-certificates', 'curl', 'libatomic1'];

/** Prepares a machine for one build: pinned, identical for every member, plain data. */
export function preparationCommands(entry: CatalogBuild): readonly PreparationCommand[] {
  const env = { DEBIAN_FRONTEND: 'noninteractive', ...TELEMETRY_ENV };
  const lines: readonly (readonly string[])[] = [
    ['apt-get', 'update'],
    ['apt-get', 'install', '-y', '--no-install-recommends', ...AGENT_PACKAGES, 'gnupg', 'lsb-release'],
    ['curl', '-fsSL', '-o', RELEASE_PACKAGE_FILE, RELEASE_PACKAGE_URL],
    ['apt-get', 'install', '-y', RELEASE_PACKAGE_FILE],
    ['percona-release', 'enable', entry.repository, 'release', '--scheme', 'https'],
    ['percona-release', 'enable', 'pbm', 'release', '--scheme', 'https'],
    ['apt-get', 'update'],
    ['apt-get', 'install', '-y', '--no-install-recommends', '--allow-downgrades', ...packagePins(entry)],
  ];
  return lines.map((argv) => ({ argv, env }));
}
