import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import { resolveVersion } from '../mongodb/catalog.ts';
import { isPatchOf } from '../mongodb/patchVersions.ts';
import { compareVersions, seriesOf, upgradePath, upgradeStep } from '../mongodb/series.ts';
import { type Loose, listAt, mapAt, numberAt, textAt, valueAt } from '../schema/paths.ts';
import type { Warning } from '../schema/problems.ts';
import { parseBytes } from '../schema/quantity.ts';
import { adoptionChangeProblems } from './adoption.ts';
import { isBackupsOnlySpec } from './backupsOnly.ts';
import { recoversOwnData } from './dataSource.ts';
import { kubernetesChangeProblems } from './kubernetes.ts';
import { migrationChange } from './migration.ts';
import { laterFcvWarnings } from './mongodbFcv.ts';
import { checkOptionChanges } from './mongodbOptions.ts';
import {
  allowsShardRemoval,
  inherited,
  REMOVAL_NOT_ALLOWED,
  shardSections,
  splitByOverride,
} from './shards.ts';
import { isWatched, watchChangeProblems } from './watch.ts';

type Found = { problems: Problem[]; warnings: Warning[] };

/** What may not change in an existing MongoDB, or not in this way. */
export function changeProblems(stored: Loose, after: Loose): Found {
  const before = withDrainingShards(stored);
  const found: Found = { problems: [], warnings: [] };
  const [old, next] = [mapAt(before, 'spec'), mapAt(after, 'spec')];
  if (isWatched(before) || isWatched(after))
    return { ...found, problems: [...watchChangeProblems(before, next)] };
  const mayChangeSource = mayStartAgain(before) || awaitsDataSource(before) || recoversOwnData(next);
  checkImmutable(old, mayChangeSource ? { ...next, dataSource: undefined } : next, found.problems);
  checkShards(before, old, next, found.problems);
  checkShrinking(before, old, next, found.problems);
  checkVersionChange(before, old, next, found);
  checkTlsWithMembers(old, next, found.problems);
  checkOptionChanges(before, after, found);
  found.problems.push(...kubernetesChangeProblems(before, next), ...adoptionChangeProblems(before, next));
  const migration = migrationChange(stored, next);
  if (!mayStartAgain(before)) found.problems.push(...migration.problems);
  found.warnings.push(...laterFcvWarnings(before, after), ...migration.warnings);
  return found;
}

const awaitsDataSource = (before: Loose): boolean => valueAt(before, ['status', 'awaitsDataSource']) === true;

/** Whether the database's Kubernetes resource was deleted, and perhaps its volumes too. */
const mayStartAgain = (before: Loose): boolean =>
  valueAt(before, ['spec', 'kubernetes']) !== undefined &&
  valueAt(before, ['metadata', 'annotations', 'belay.dev/kept-by-delete']) !== undefined;

const CLONE = 'take a backup and create a new database from it with spec.dataSource';
/** For data that a clone refuses: another topology or feature compatibility version. */
const COPY = 'copy the data with belay migrate';

function checkImmutable(old: Loose, next: Loose, problems: Problem[]): void {
  const sharded = [old['type'], next['type']].includes('ShardedCluster');
  const fixed: readonly (readonly [string, string])[] = [
    ['type', sharded ? `create a new database and ${COPY}` : CLONE],
    ['platform', 'restore the previous value'],
    ['persistent', CLONE],
    ['dataSource', 'remove it and replace the data with belay restore create, or use it in a new database'],
  ];
  for (const [key, instead] of fixed) {
    const [was, is] = [old[key], next[key]];
    // A data source may be taken out once it has done its work, but not exchanged or added later. Others are absent only
    // where another problem kept the defaults from being filled in, and mean what they meant.
    if (is === undefined) continue;
    if (equalValues(was, is)) continue;
    const shown = typeof was === 'object' || was === undefined ? '' : ` (currently ${String(was)})`;
    problems.push({ path: `spec.${key}`, message: `cannot be changed once created${shown}; ${instead}` });
  }
}

// Compared with what is there: a shard of which nothing was made yet can be taken back.
function checkShards(before: Loose, old: Loose, next: Loose, problems: Problem[]): void {
  const [shards, wanted] = [numberAt(old, 'shardCount'), numberAt(next, 'shardCount')];
  if (shards === undefined || wanted === undefined || wanted >= shards) return;
  const made = madeShards(before);
  if (made !== null && wanted >= made) return;
  const known =
    made === null || made >= shards ? '' : `; the minimum is ${made}, the number already provisioned`;
  const refuse = (why: string): void =>
    void problems.push({
      path: 'spec.shardCount',
      message: `cannot shrink from ${shards} to ${wanted}: ${why}`,
    });
  const groups = listAt(next, 'kubernetes', 'groups').length;
  if (!allowsShardRemoval(next)) refuse(REMOVAL_NOT_ALLOWED + known);
  else if (groups > 0 && groups - 2 < (made ?? shards))
    refuse('keep the processes of a shard, and list it in sharding[0].draining, until it has been removed');
}

/** A change also applies to the shards that are still draining. */
function withDrainingShards(stored: Loose): Loose {
  const spec = mapAt(stored, 'spec');
  const count = numberAt(spec, 'shardCount');
  if (count === undefined || !allowsShardRemoval(spec)) return stored;
  return { ...stored, spec: { ...spec, shardCount: Math.max(count, madeShards(stored) ?? 0) } };
}

/** What the status tells of a member as soon as anything of it may be on a host. */
const PLACED = ['hostName', 'serviceId', 'importSent'];

/** How many shards there are up to the last of which anything was made; null: the status does not tell. */
function madeShards(before: Loose): number | null {
  const { members, replicaSets } = mapAt(before, 'status');
  if (!Array.isArray(members) || !Array.isArray(replicaSets)) return null;
  const begun = (replicaSets as Loose[])
    .filter((set) => set['stage'] !== 'planned' || set['registered'] === true)
    .map((set) => set['name']);
  const placed = (members as Loose[])
    .filter((member) => PLACED.some((field) => member[field] !== undefined))
    .map((member) => member['replicaSet']);
  const listed = listAt(before, 'spec', 'kubernetes', 'groups').map(
    (group) => textAt(group, 'replicaSet') ?? '',
  );
  if (listed.length > 0)
    return Math.max(0, ...[...begun, ...placed].map((name) => listed.indexOf(name as string)));
  const prefix = `${textAt(before, 'metadata', 'name')}-s`;
  const indexes = [...begun, ...placed]
    .filter((name): name is string => typeof name === 'string' && name.startsWith(prefix))
    .map((name) => Number(name.slice(prefix.length)));
  return Math.max(0, ...indexes.map((index) => index + 1));
}

/** Where a size is set, and for which members: parts of a sharded cluster follow the cluster where they say nothing. */
const SIZES: readonly (readonly [readonly string[], readonly string[]])[] = [
  [[], ['replica', 'shard', 'config']],
  [['shard'], ['shard']],
  [['configSrv'], ['config']],
];

// Compared with what is there, not with what was once wished for: a wish that no disk could hold can be taken back.
function checkShrinking(before: Loose, old: Loose, next: Loose, problems: Problem[]): void {
  const { shards, rest } = splitByOverride(before, next);
  for (const [place, roles] of SIZES) {
    const path = [...place, 'storage', 'size'];
    const own = place.length > 0 ? roles : roles.filter((role) => !hasOwnSize(next, role));
    const message = shrinkProblem(sizeChange(old, next, path), largestVolume(rest, own));
    if (message !== null) problems.push({ path: `spec.${path.join('.')}`, message });
  }
  for (const { index, stored } of shards) {
    const [was, is] = [old, next].map((spec) => inherited(shardSections(spec, index), 'storage', 'size'));
    const message = shrinkProblem([textAt(was?.value), textAt(is?.value)], largestVolume(stored, ['shard']));
    if (is !== undefined && message !== null) problems.push({ path: is.path, message });
  }
}

function shrinkProblem(
  [was, is]: readonly (string | undefined)[],
  there: ReturnType<typeof largestVolume>,
): string | null {
  const [from, to] = [parseBytes(was ?? ''), parseBytes(is ?? '')];
  if (!from.ok || !to.ok || to.value >= from.value) return null;
  if (there !== null && to.value >= there.bytes) return null;
  const what = there === null ? was : `${sizeText(there.bytes)} (the current volume size of ${there.member})`;
  return `cannot shrink from ${what} to ${is}: volumes can only be expanded`;
}

/** The old and new size at a path. A component without a size inherits spec.storage.size. */
function sizeChange(old: Loose, next: Loose, path: readonly string[]): readonly (string | undefined)[] {
  const [was, is] = [textAt(old, ...path), textAt(next, ...path)];
  if (is === undefined && was === undefined) return [];
  return [was ?? textAt(old, 'storage', 'size'), is ?? textAt(next, 'storage', 'size')];
}

const hasOwnSize = (spec: Loose, role: string): boolean => {
  const part = role === 'shard' ? 'shard' : role === 'config' ? 'configSrv' : null;
  return part !== null && textAt(spec, part, 'storage', 'size') !== undefined;
};

/** The largest volume of members of these roles, 0 bytes when none was made yet; null: the status does not tell. */
function largestVolume(before: Loose, roles: readonly string[]): { member: string; bytes: number } | null {
  const members: unknown = mapAt(before, 'status').members;
  if (!Array.isArray(members)) return null;
  let largest = { member: '', bytes: 0 };
  for (const member of members as Loose[]) {
    const [role, stage] = [textAt(member, 'role') ?? '', textAt(member, 'stage')];
    if (!roles.includes(role) || stage === 'removing') continue;
    const bytes = numberAt(member, 'volumeBytes');
    // Only a member that was never placed is known to have none.
    if (bytes === undefined && stage !== 'planned') return null;
    if ((bytes ?? 0) > largest.bytes) largest = { member: textAt(member, 'name') ?? '', bytes: bytes ?? 0 };
  }
  return largest;
}

/** In the largest unit that gives a whole number, as sizes are written in documents. */
export function sizeText(bytes: number): string {
  const units = ['', 'Ki', 'Mi', 'Gi', 'Ti', 'Pi'];
  let [size, unit] = [bytes, 0];
  while (size >= 1024 && size % 1024 === 0 && unit < units.length - 1) [size, unit] = [size / 1024, unit + 1];
  return `${size}${units[unit]}`;
}

/** The version must be corrected before the first member is created. */
const awaitsAdoption = (before: Loose): boolean =>
  textAt(before, 'status', 'adoption', 'stage') === 'Checking' &&
  listAt(before, 'status', 'members').every((member) => textAt(member, 'stage') === 'planned');

/** Whether no pod has started a member yet, for example because the declared build cannot be downloaded. */
function awaitsPods(before: Loose): boolean {
  const members = listAt(before, 'status', 'members');
  const hasRun = (member: unknown): boolean =>
    textAt(member, 'newestRun') !== undefined ||
    !['planned', 'imported', 'deployed'].includes(textAt(member, 'stage') ?? '');
  return valueAt(before, ['spec', 'kubernetes']) !== undefined && members.length > 0 && !members.some(hasRun);
}

function checkVersionChange(before: Loose, old: Loose, next: Loose, found: Found): void {
  const [was, is] = [textAt(old, 'version'), textAt(next, 'version')];
  if (was === undefined || is === undefined || was === is || resolveVersion(is).kind === 'refused') return;
  // No member exists while the stored version is still a series.
  if (resolveVersion(was).kind === 'series' || awaitsAdoption(before) || awaitsPods(before)) return;
  if (
    awaitsDataSource(before) &&
    listAt(before, 'status', 'members').every((member) => textAt(member, 'stage') === 'planned')
  )
    return;
  // A backup member must follow any change of the owner's, if necessary by being replaced.
  if (isBackupsOnlySpec(old) && isBackupsOnlySpec(next)) return;
  const [from, to] = [seriesOf(was), seriesOf(is)];
  if (from === undefined || to === undefined) return;
  const path = 'spec.version';
  const step = upgradeStep(from, to);
  const patched = textAt(before, 'status', 'patch', 'version');
  if (upgradeStep(to, from) === 'next' && neverRan(before, to)) {
    found.warnings.push({
      path,
      message: `reverts the upgrade to ${was}, which no member runs yet`,
      once: true,
    });
  } else if (step === 'down') {
    const message = `cannot downgrade from ${was} to ${is}: downgrades across release series are not supported; clone a backup from before the upgrade with belay restore clone --backup, or create a new database and ${COPY}`;
    found.problems.push({ path, message });
  } else if (step === 'skip') {
    const message = `cannot upgrade from ${was} to ${is} in one step: upgrade to ${upgradePath(from, to)[0]} first, then raise its feature compatibility version`;
    found.problems.push({ path, message });
  } else if (step === 'next') {
    checkFcvBeforeUpgrade(before, is, from, found);
  } else if (isPatchOf(patched, is) && isPatchOf(patched, was)) {
    const message = `the members keep the later patch release ${patched}; to go back, first set spec.version to ${patched}`;
    found.warnings.push({ path, message, once: true });
  } else if (compareVersions(is, was) < 0) {
    found.warnings.push({ path, message: `${is} is older than the running version ${was}`, once: true });
  }
}

// An upgrade whose first member fails to start is put back, not downgraded: its FCV is in force, and no newer binary has
// ever answered with anybody's data. A member of which that is not known may have run it.
function neverRan(before: Loose, series: string): boolean {
  if (textAt(before, 'status', 'featureCompatibilityVersion') !== series) return false;
  const neverStarted = (m: Loose): boolean =>
    textAt(m, 'stage') === 'planned' || (m['configVersion'] === 0 && m['newestRun'] === undefined);
  const listed: unknown = mapAt(before, 'status').members;
  const members = (Array.isArray(listed) ? listed : []).filter(
    (m: Loose) => textAt(m, 'role') !== 'router' && !neverStarted(m),
  );
  const isOlder = (m: Loose): boolean =>
    [textAt(m, 'version'), textAt(m, 'newestRun')].every((v) => v === undefined || seriesOf(v) === series) &&
    textAt(m, 'newestRun') !== undefined;
  return members.length > 0 && members.every(isOlder);
}

// An upgrade starts from the FCV of the running series. The status lacks it until it is first observed.
function checkFcvBeforeUpgrade(before: Loose, version: string, from: string, found: Found): void {
  const fcv = textAt(before, 'status', 'featureCompatibilityVersion');
  if (fcv === undefined || fcv === from) return;
  const message = `cannot upgrade to ${version} while the feature compatibility version is ${fcv}: it must be ${from}; raise it with belay raise-fcv`;
  found.problems.push({ path: 'spec.version', message });
}

function checkTlsWithMembers(old: Loose, next: Loose, problems: Problem[]): void {
  const mode = ['security', 'tls', 'mode'];
  const off = valueAt(old, mode) !== 'disabled' && valueAt(next, mode) === 'disabled';
  if (!off || old['members'] === next['members']) return;
  const message =
    'cannot be disabled in the same update that changes spec.members; apply the changes separately';
  problems.push({ path: 'spec.security.tls.mode', message });
}
