/** Whether a rehearsal can run, and on which member, snapshot and builds. */

import { belay } from '../../../../base/commandLine.ts';
import { err, ok, type Result } from '../../../../base/result.ts';
import { type Bytes, formatBytes, MIB } from '../../../../base/units.ts';
import { chooseBuild, type HostBuilds } from '../../../../model/mongodb/builds.ts';
import { resolveVersion } from '../../../../model/mongodb/catalog.ts';
import { compareSeries, seriesOf, upgradePath, upgradeStep } from '../../../../model/mongodb/series.ts';
import { JOB_MEMORY } from '../../../../protocol/recovery.ts';
import { meetingOf } from '../../core/activity/underWay.ts';
import { isHealthy, type MemberView, stateOf } from '../../core/interpret.ts';
import { catalogOf } from '../../core/patchOffers.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { backUpText } from '../../core/remedyScope.ts';
import { selectBackup } from '../backup/catalog/selection.ts';
import { databaseObstacle } from '../collectionRestore/checks.ts';
import { freeSpace, hasMemory, memoryRemedy, memoryShortage } from '../restore/snapshots/jobMemory.ts';
import { sourceOf } from '../restore/source.ts';
import type { RestoreSource } from '../restore/types.ts';
import type { RehearsalRequest, RehearsalSetup } from './types.ts';

/** For the samples, the temporary mongod's journal, and what the member needs in the meantime. */
const SPACE_MARGIN: Bytes = 512 * MIB;

/** `field` is the field of the spec at fault. Without one, the rehearsal waits instead of failing. */
export interface Obstacle {
  readonly field?: 'mongodbResourceRef' | 'version' | 'host';
  readonly message: string;
}

type Checked<T> = Result<T, Obstacle>;
type Running = Pick<RehearsalSetup, 'fromVersion' | 'fromFCV'>;

const refused = (field: NonNullable<Obstacle['field']>, message: string): Checked<never> =>
  err({ field, message });
const waiting = (message: string): Checked<never> => err({ message });

/** Null while the members run different builds, or the FCV is unknown. */
export function runningVersions({ state }: PlannerInput): Running | null {
  const [fromVersion, ...others] = new Set(state.members.flatMap((member) => member.deployedVersion ?? []));
  const fromFCV = state.replicaSets[0]?.fcv;
  return fromVersion === undefined || others.length > 0 || fromFCV === undefined
    ? null
    : { fromVersion, fromFCV };
}

export function snapshotNamed({ observed, desired }: PlannerInput, name: string): RestoreSource | null {
  const backup = observed.backup?.backups.find((each) => each.name === name) ?? null;
  const source = sourceOf({ namespace: desired.namespace, name }, backup);
  return 'unavailable' in source ? null : source;
}

function howToSnapshot({ desired, observed }: PlannerInput): string {
  const storage = desired.backup?.storage;
  const take = `take one with: ${backUpText(desired, true)}`;
  const password = 'a password (spec.encryption.passwordSecretKeyRef)';
  if (storage === undefined)
    return `create a BackupStorage with ${password}, name it in spec.backup.storage of ${desired.name}, then ${take}`;
  return observed.backup?.storages.get(storage)?.encrypted === false
    ? `give BackupStorage ${storage} ${password}, then ${take}`
    : take;
}

function chooseSnapshot(input: PlannerInput, { fromVersion, fromFCV }: Running): Checked<RestoreSource> {
  const { name: database, uid } = input.desired;
  const snapshots = (input.observed.backup?.backups ?? []).filter(
    ({ spec, deleting }) => spec.type === 'snapshot' && !deleting,
  );
  const chosen = selectBackup(snapshots, { database, uid });
  const source = chosen.ok ? snapshotNamed(input, chosen.value.name) : null;
  // The oplog of an upgrade cannot be replayed.
  if (source !== null && source.fcv === fromFCV && compareSeries(source.version, fromVersion) === 0)
    return ok(source);
  const coming = snapshots.find(({ status }) => ['Waiting', 'Running'].includes(status.state ?? 'Waiting'));
  if (coming !== undefined) return waiting(`snapshot ${coming.name} is being taken`);
  const cause =
    source === null
      ? `a rehearsal needs a snapshot, and ${database} has none`
      : `the newest snapshot, ${source.name}, is of MongoDB ${source.version} with FCV ${source.fcv}, and ${database} now runs ${fromVersion} with FCV ${fromFCV}`;
  return refused('mongodbResourceRef', `${cause}; ${howToSnapshot(input)}`);
}

/** An agent with an installation source may get a release that it does not list. */
const mayInstall = ({ installable }: HostBuilds): boolean => installable === null || installable.length > 0;

/** Chooses the build as applying this version to the database would. */
function chooseTarget(
  { desired, observed }: PlannerInput,
  { spec, builds }: RehearsalRequest,
  { fromVersion, fromFCV }: Running,
): Checked<Pick<RehearsalSetup, 'toVersion' | 'toFCV'>> {
  const { version, raiseFCV = true } = spec;
  if (version === undefined) return ok({});
  const series = seriesOf(version) ?? version;
  const step = upgradeStep(fromVersion, version);
  const runs = `${desired.name} runs ${fromVersion}`;
  if (step === 'down') return refused('version', `${runs}; only an upgrade can be rehearsed`);
  if (step === 'skip') {
    const [first = 'the next series'] = upgradePath(fromVersion, version);
    return refused('version', `${runs}, which cannot upgrade directly to ${series}; rehearse ${first} first`);
  }
  if (step === 'next' && fromFCV !== seriesOf(fromVersion))
    return refused(
      'version',
      `${runs} with FCV ${fromFCV}, which must be raised before the upgrade; rehearse that with: ${belay(desired.namespace, 'rehearse', desired.name, '--to', fromVersion)}`,
    );
  const target = (toVersion: string): Checked<Pick<RehearsalSetup, 'toVersion' | 'toFCV'>> =>
    ok({ toVersion, ...(raiseFCV && series !== fromFCV && { toFCV: series }) });
  const hosts = Object.values(builds);
  const isExact = resolveVersion(version).kind === 'exact';
  if (step === 'same' && (!isExact || version === fromVersion)) return target(fromVersion);
  // In pods, a Community release is only a preference, unless the image is all that they have.
  const isPreference = desired.kubernetes !== undefined && !version.includes('-') && hosts.some(mayInstall);
  if (isExact && !isPreference) return target(version);
  const choice = chooseBuild(
    {
      series,
      current: fromVersion,
      preferred: isExact ? version : undefined,
      sharded: desired.sharded !== null,
    },
    hosts,
    catalogOf(observed),
  );
  if (choice.kind === 'probing' || hosts.length === 0)
    return waiting('the agents have not reported their builds yet');
  if (choice.kind !== 'chosen')
    return refused('version', missingBuild(desired, `a build of series ${series}`, series));
  return target(step === 'same' && choice.version !== version ? fromVersion : choice.version);
}

const missingBuild = ({ kubernetes }: PlannerInput['desired'], build: string, version: string): string =>
  kubernetes === undefined
    ? `${build} is not on the host and cannot be installed; run ${belay(null, 'install', version)} there`
    : `the pods do not have ${build} and cannot install it; static containers need an image with both versions`;

function memberObstacle(
  input: PlannerInput,
  { builds }: RehearsalRequest,
  view: MemberView,
  needs: { readonly space: Bytes; readonly toVersion?: string },
): Obstacle | null {
  const { name, host, stage } = view.member;
  const { space, toVersion } = needs;
  const offered = builds[host ?? ''];
  if (offered === undefined || stage === 'removing' || !isHealthy(view, input.all))
    return { message: `${name} is not healthy` };
  if (toVersion !== undefined && !offered.installed.includes(toVersion) && !mayInstall(offered))
    return { field: 'version', message: missingBuild(input.desired, `MongoDB ${toVersion}`, toVersion) };
  const shortage =
    freeSpace(view) < space
      ? `${name} has ${formatBytes(freeSpace(view))} of disk space free and needs ${formatBytes(space)} for the copy; free or add disk space`
      : !hasMemory(input, view, JOB_MEMORY.small) &&
        `${memoryShortage(view, JOB_MEMORY.small)}; ${memoryRemedy(input, view)}`;
  if (shortage === false) return null;
  // Another job may be using the space or the memory for now.
  return view.facts?.recoveries?.length ? { message: shortage } : { field: 'host', message: shortage };
}

/** Prefers a secondary, so that the primary keeps its disk and memory. */
function chooseMember(
  input: PlannerInput,
  request: RehearsalRequest,
  needs: Parameters<typeof memberObstacle>[3],
): Checked<string> {
  const { host } = request.spec;
  const isPrimary = (view: MemberView): number => Number(stateOf(view) === 'PRIMARY');
  const candidates = input.all
    .filter(({ member }) => host === undefined || host === member.host || host === member.name)
    .sort((a, b) => isPrimary(a) - isPrimary(b))
    .map((view) => ({ name: view.member.name, obstacle: memberObstacle(input, request, view, needs) }));
  const best =
    candidates.find(({ obstacle }) => obstacle === null) ??
    candidates.find(({ obstacle }) => obstacle?.field) ??
    candidates[0];
  if (best !== undefined) return best.obstacle === null ? ok(best.name) : err(best.obstacle);
  const inPods = input.desired.kubernetes !== undefined;
  const names = new Set(input.all.flatMap(({ member }) => (inPods ? member.name : (member.host ?? []))));
  return refused(
    'host',
    `${host} runs no member of ${input.desired.name}, and the samples must stay with the database; choose one of ${[...names].join(', ')}`,
  );
}

/** Why a running rehearsal must end. */
export function interruption(input: PlannerInput): string | null {
  if (input.desired.deleting !== null) return 'the database is being deleted';
  if (input.desired.suspend) return 'the database is suspended';
  return meetingOf(input, 'Rehearsal').stoppedBy?.text ?? null;
}

function otherWork(input: PlannerInput, { uid }: RehearsalRequest): string | null {
  const { active, ended = [] } = input.state.rehearsal ?? {};
  const first = input.observed.rehearsals?.find((each) =>
    active ? each.uid === active.uid : !ended.some((result) => result.uid === each.uid),
  );
  if (first !== undefined && first.uid !== uid) return `rehearsal ${first.name} is ahead in the queue`;
  return interruption(input) ?? databaseObstacle(input, meetingOf(input, 'Rehearsal').waitsFor);
}

/** Checked at admission, and again until the rehearsal begins. */
export function setUp(input: PlannerInput, request: RehearsalRequest): Checked<RehearsalSetup> {
  const { desired } = input;
  const never = (message: string): Checked<never> =>
    refused('mongodbResourceRef', `${desired.name} ${message}`);
  if (desired.sharded !== null)
    return never(
      'is a sharded cluster, which cannot be rehearsed: one temporary server cannot route and merge queries as its routers do',
    );
  if (desired.deleting !== null) return never('is being deleted');
  const { refusedBy } = meetingOf(input, 'Rehearsal');
  if (refusedBy !== undefined) return never(`cannot be rehearsed: ${refusedBy.text}`);
  const running = runningVersions(input);
  if (running === null) return waiting('the database is being created or upgraded');
  const target = chooseTarget(input, request, running);
  if (!target.ok) return target;
  const source = chooseSnapshot(input, running);
  if (!source.ok) return source;
  const other = otherWork(input, request);
  const space = (source.value.snapshot?.filesBytes ?? 0) + SPACE_MARGIN;
  const member = chooseMember(input, request, { ...target.value, space });
  if (!member.ok) return other === null || member.error.field ? member : waiting(other);
  if (other !== null) return waiting(other);
  return ok({ member: member.value, backup: source.value.name, ...running, ...target.value });
}
