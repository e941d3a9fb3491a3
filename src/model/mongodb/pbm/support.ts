/** What a release of Percona Backup for MongoDB (PBM) can do with a version of MongoDB. */
import { PBM_VERSION } from '../catalog.ts';
import { type BackupKind, compareSeries, compareVersions, findSeries, seriesOf } from '../series.ts';

const FALSE_SUCCESSES = [
  { fixedIn: '2.10.0', of: 'a backup whose oplog upload failed (PBM-1538)' },
  { fixedIn: '2.11.0', of: 'a point-in-time restore whose oplog replay failed (PBM-1497)' },
];

/** Since PBM 2.13, this name means the main storage. */
export const RESERVED_PROFILE = 'main';
/** No BackupStorage has an underscore in its name. */
const RENAMED_PROFILE = 'belay_main';

/** The PBM profile of a BackupStorage. */
export const profileName = (storage: string): string =>
  storage === RESERVED_PROFILE ? RENAMED_PROFILE : storage;
export const storageOfProfile = (profile: string): string =>
  profile === RENAMED_PROFILE ? RESERVED_PROFILE : profile;

const RESTORES: Readonly<Record<BackupKind, string>> = {
  logical: 'from a logical backup',
  physical: 'from a physical backup',
  pitr: 'to a point in time',
};

/** The release that agents install. */
export const pbmVersionFor = (mongodb: string): string => findSeries(mongodb)?.pbm.until ?? PBM_VERSION;

/** Whether Percona supports the combination. */
export function pbmSupports(pbm: string, mongodb: string): boolean {
  const { since = null, until = pbm } = findSeries(mongodb)?.pbm ?? {};
  return since !== null && compareVersions(pbm, since) >= 0 && compareSeries(pbm, until) <= 0;
}

/** The kinds that a backup, or its restore, depends on. */
export const backupKinds = (physical: boolean, pitr: boolean): readonly BackupKind[] => [
  physical ? 'physical' : 'logical',
  ...(pitr ? ['pitr' as const] : []),
];

/** Why one of the installed releases cannot restore one of these kinds of backup. */
export function pbmRefusal(
  installed: readonly string[],
  mongodb: string,
  kinds: readonly BackupKind[],
): string | null {
  for (const kind of kinds) {
    const needed = findSeries(mongodb)?.pbm.restores?.[kind];
    const old = needed && installed.find((pbm) => compareVersions(pbm, needed) < 0);
    if (old)
      return `PBM ${old} cannot restore MongoDB ${seriesOf(mongodb)} ${RESTORES[kind]}; upgrade PBM to ${needed} or later`;
  }
  return null;
}

/** `installed` has each release once. */
export function pbmWarnings(installed: readonly string[], mongodb: string): readonly string[] {
  const wanted = pbmVersionFor(mongodb);
  const warnings = installed.flatMap((pbm) => {
    const defects = FALSE_SUCCESSES.filter(({ fixedIn }) => compareVersions(pbm, fixedIn) < 0).map(
      ({ of }) => of,
    );
    const findings = [
      ...(pbmSupports(pbm, mongodb) ? [] : [`is not known to support MongoDB ${seriesOf(mongodb)}`]),
      ...(defects.length === 0 ? [] : [`can report success for ${defects.join(' or ')}`]),
    ];
    const fix =
      pbm === wanted || !pbmSupports(wanted, mongodb) ? 'run restore drills' : `install PBM ${wanted}`;
    return findings.length === 0 ? [] : [`PBM ${pbm} ${findings.join(', and ')}; ${fix}`];
  });
  return installed.length < 2
    ? warnings
    : [
        ...warnings,
        `members run different PBM releases (${installed.join(', ')}); install PBM ${wanted} on every host`,
      ];
}
