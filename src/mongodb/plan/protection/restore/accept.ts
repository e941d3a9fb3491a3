/** Checks a request, and decides how it replaces the data and how it keeps the previous data. */

import { err, ok, type Result } from '../../../../base/result.ts';
import { type Bytes, formatBytes, MIB } from '../../../../base/units.ts';
import { backupKinds, pbmRefusal } from '../../../../model/mongodb/pbm/support.ts';
import { lacks } from '../../../../protocol/features.ts';
import { adoptionObstacle } from '../../core/activity/adoption.ts';
import { awaitsClone, damageOf } from '../../core/activity/restore.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import { type MemberView, majority } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isRouter } from '../../core/topology.ts';
import { storageOf } from '../backup/catalog/backups.ts';
import { restoreClaimObstacle } from '../backup/pbm/existingPbm.ts';
import { runningPbm } from '../backup/pbm/pbmVersions.ts';
import { agentProblems, collationProblems, type RestoreProblem, restoreProblems, selects } from './checks.ts';
import { safetySource, safetyType, setWithoutCopy } from './kept.ts';
import { awaitsResume, hasPrimaries } from './members.ts';
import { snapshotMethod } from './snapshots/method.ts';
import { keptFor } from './state.ts';
import { expiryProblem } from './ttlExpiry.ts';
import type { AcceptedRestore, RestoreMethod, RestoreRequest, RestoreSource } from './types.ts';

/** A restore writes the data, its indexes and its oplog. */
const SPACE_FACTOR = 3;
/** The journal of an empty mongod. */
const SPACE_BASE: Bytes = 400 * MIB;

const NO_POLICY = 'a safety backup needs spec.backup';

export function acceptRestore(
  input: PlannerInput,
  request: RestoreRequest,
): Result<AcceptedRestore, readonly RestoreProblem[]> {
  const adopting = adoptionObstacle(input.state, input.desired) ?? restoreClaimObstacle(input);
  if (adopting !== null) return err([{ field: 'backup', message: adopting }]);
  const cannotPause = expiryProblem(input, request);
  if (cannotPause !== null) return err([cannotPause]);
  const resolved = resolveUndo(input, request);
  const { source } = resolved;
  const problems = [
    ...restoreProblems(resolved, input.desired, input.state),
    ...agentProblems(input.all, resolved),
    ...collationProblems(input, resolved),
  ];
  if (problems.length > 0 || (source !== null && 'unavailable' in source))
    return err(
      request.undo === undefined ? problems : problems.map(({ message }) => ({ field: 'undo', message })),
    );
  if (source === null) return ok({ ...resolved, source, switches: true, keeps: 'directories' });
  if (source.snapshot !== undefined) {
    const method = snapshotMethod(
      input,
      resolved,
      source,
      input.desired.backup ? whyNoBackup(input, true) : NO_POLICY,
    );
    return method.ok
      ? ok(withEncryptionNote(input, { ...resolved, source, ...method.value }))
      : err([method.error]);
  }
  const unsupported = pbmRestoreRefusal(input, resolved);
  if (unsupported !== null) return err([{ field: 'backup', message: unsupported }]);
  const method = chooseMethod(input, resolved, source);
  if (typeof method !== 'string') return ok(withEncryptionNote(input, { ...resolved, source, ...method }));
  const message = `the current data cannot be kept: ${method}; to restore without a way back, set previousData to Discard (--previous-data discard)`;
  return err([{ field: 'previousData', message }]);
}

function withEncryptionNote(input: PlannerInput, request: AcceptedRestore): AcceptedRestore {
  const { keeps, safetyStorage, sourceStorage } = request;
  const storage = storageOf(input, safetyStorage ?? input.desired.backup?.storage) ?? sourceStorage;
  return keeps === 'backup' && safetyType(input, request) === 'logical' && storage?.encrypted
    ? { ...request, unencrypted: true }
    : request;
}

function resolveUndo(input: PlannerInput, request: RestoreRequest): RestoreRequest {
  const { undo } = request;
  if (undo === undefined) return request;
  const refused = (unavailable: string): RestoreRequest => ({ ...request, source: { unavailable } });
  const kept = keptFor(input.state, undo);
  const active = input.state.restore?.active;
  if (active?.name === undo && active.outcome === undefined)
    return refused(`restore ${undo} is still running`);
  if (kept === undefined)
    return refused(
      `${input.desired.name} has no data from before restore ${undo}: it was not kept, has expired or is in use again`,
    );
  if (kept.backup !== undefined)
    return { ...request, source: safetySource(input, kept.backup), namespaces: kept.namespaces };
  const lost = kept.directories && setWithoutCopy(input, kept.directories);
  return lost === undefined
    ? request
    : refused(`no reachable member of ${lost} has the data from before restore ${undo}`);
}

/** A string says why nothing can be kept. */
function chooseMethod(
  input: PlannerInput,
  request: RestoreRequest,
  source: RestoreSource,
): RestoreMethod | string {
  const { state, desired, all } = input;
  const { namespaces, previousData } = request;
  if (awaitsClone(state) && state.restore?.hold === undefined) return { switches: false, keeps: 'nothing' };
  const outdated = all.find(({ facts }) => lacks(facts, 'dataDirectories'))?.member;
  const switches = namespaces.length === 0 && outdated === undefined;
  if (previousData === 'Discard') return { switches, keeps: 'nothing' };
  const maySetAside = switches && previousData !== 'Backup';
  const cramped = all.filter(
    (view) => (view.facts?.volume?.freeBytes ?? Number.POSITIVE_INFINITY) < spaceNeeded(input, view, source),
  );
  if (maySetAside && cramped.length === 0) return { switches, keeps: 'directories' };
  const noStorage = whyNoStorage(input, request, source);
  const noBackup = noStorage ?? whyNoBackup(input, switches);
  if (noBackup === null)
    return {
      switches,
      keeps: 'backup',
      ...(desired.backup === undefined && { safetyStorage: source.storage }),
    };
  // Belay 0.2.0 ran such a restore, and its clients cannot set previousData.
  const refused = (reason: string): RestoreMethod | string =>
    previousData === undefined && noStorage !== null
      ? { switches, keeps: 'nothing', notKept: reason }
      : reason;
  const damaged = damageOf(state)?.namespaces;
  if (
    damaged?.length === 0 ||
    (damaged !== undefined && namespaces.length > 0 && namespaces.every((name) => selects(damaged, name)))
  )
    return { switches, keeps: 'nothing' };
  const [first] = cramped;
  if (!maySetAside || first === undefined)
    return refused(
      outdated === undefined
        ? noBackup
        : `the agent on ${outdated.host} needs an upgrade to set data aside, and ${noBackup}`,
    );
  const mostHaveRoom = state.replicaSets.every(({ name }) => {
    const reachable = viewsOfSet(input, name).filter(({ facts }) => facts !== null);
    return reachable.filter((view) => !cramped.includes(view)).length >= majority(reachable.length);
  });
  if (mostHaveRoom) return { switches, keeps: 'directories' };
  const free = formatBytes(first.facts?.volume?.freeBytes ?? 0);
  return refused(
    `the disk of ${first.member.name} has ${free} free and needs about ${formatBytes(spaceNeeded(input, first, source))} for a second copy, and ${noBackup}`,
  );
}

/** For all members on this member's host. */
function spaceNeeded({ state }: PlannerInput, { member }: MemberView, source: RestoreSource): Bytes {
  if (isRouter(member)) return 0;
  const shards = Math.max(1, source.replicaSets.filter(({ shardIndex }) => shardIndex !== null).length);
  const data = (SPACE_FACTOR * (source.sizeBytes ?? 0)) / shards;
  return state.members
    .filter((other) => other.host === member.host && !isRouter(other))
    .reduce((sum, { role }) => sum + SPACE_BASE + (role === 'configServer' ? 0 : data), 0);
}

/** Without `spec.backup`, the safety backup goes to the storage of the source, in the database's own directory. */
function whyNoStorage(input: PlannerInput, request: RestoreRequest, source: RestoreSource): string | null {
  if (input.desired.backup !== undefined) return null;
  // The users of that namespace could read it.
  if (source.namespace !== input.desired.namespace)
    return `${NO_POLICY}, because the storage of backup ${source.name} is in another namespace`;
  const readOnly =
    request.sourceStorage?.readOnly ||
    storageOf(input, source.storage)?.problem?.reason === 'StorageAccessDenied';
  return readOnly ? `${NO_POLICY}, because BackupStorage ${source.storage} refuses writes` : null;
}

/** A restore in place waits for a primary in any case. */
function whyNoBackup(input: PlannerInput, switches: boolean): string | null {
  if (damageOf(input.state) !== undefined) return 'no safety backup is taken after a failed restore';
  return switches && !hasPrimaries(input) && !awaitsResume(input) ? 'a safety backup needs a primary' : null;
}

export const pbmRestoreRefusal = (
  { desired, all }: Pick<PlannerInput, 'desired' | 'all'>,
  { source, time }: Pick<RestoreRequest, 'source' | 'time'>,
): string | null =>
  source === null || 'unavailable' in source
    ? null
    : pbmRefusal(runningPbm(all), desired.version, backupKinds(source.physical, time !== null));
