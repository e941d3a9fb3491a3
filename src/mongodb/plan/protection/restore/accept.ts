/** Checks a request, and decides how it replaces the data and how it keeps the previous data. */

import { belay } from '../../../../base/commandLine.ts';
import { err, ok, type Result } from '../../../../base/result.ts';
import { meet } from '../../../../protocol/concurrency.ts';
import { ownerManages } from '../../core/activity/adoption.ts';
import { workUnderWay } from '../../core/activity/underWay.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { storageOf } from '../backup/catalog/backups.ts';
import { collationProblems, restoreProblems } from './checks.ts';
import { safetySource, safetyType, setWithoutCopy } from './kept.ts';
import { methodRestoreObstacle, restoreMethodOf } from './methods.ts';
import { keptFor } from './state.ts';
import { systemNameProblems } from './systemNames.ts';
import { transformAgentProblems } from './transform.ts';
import { withDefaultPause } from './ttlExpiry.ts';
import type { AcceptedRestore, RestoreProblem, RestoreRequest } from './types.ts';
import { noPreviousData } from './undoRefusal.ts';

export function acceptRestore(
  input: PlannerInput,
  request: RestoreRequest,
): Result<AcceptedRestore, readonly RestoreProblem[]> {
  // Earlier data takes the place of a migration that has not begun.
  const others = workUnderWay(input).filter(
    ({ kind }) => kind !== 'Migration' || !input.state.searchesOwnData,
  );
  const { refusedBy } = meet('Restore', others);
  const obstacle =
    refusedBy?.kind === 'BackupsOnlyAdoption'
      ? notInPlace(input)
      : (refusedBy?.text ?? methodRestoreObstacle(input));
  if (obstacle !== null) return err([{ field: 'backup', message: obstacle }]);
  const resolved = withDefaultPause(input, resolveUndo(input, request));
  const { source } = resolved;
  const problems = [
    ...restoreProblems(resolved, input.desired, input.state),
    ...collationProblems(input, resolved),
    ...systemNameProblems(input, resolved),
    ...transformAgentProblems(input, resolved),
  ];
  if (problems.length > 0 || (source !== null && 'unavailable' in source))
    return err(
      request.undo === undefined ? problems : problems.map(({ message }) => ({ field: 'undo', message })),
    );
  if (source === null) return ok({ ...resolved, source, switches: true, keeps: 'directories' });
  const strategy = restoreMethodOf(source).strategy(input, resolved, source);
  return strategy.ok
    ? ok(withEncryptionNote(input, { ...resolved, source, ...strategy.value }))
    : err([strategy.error]);
}

const notInPlace = ({ desired: { namespace, name } }: PlannerInput): string =>
  `${ownerManages(name)}, so its data is not replaced; restore into a new database with ${belay(namespace, 'restore', 'clone', name, 'NEW_NAME')}, or restore collections with --replace or --as`;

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
  if (kept === undefined) return refused(noPreviousData(input.desired.name, undo));
  if (kept.backup !== undefined)
    return { ...request, source: safetySource(input, kept.backup), namespaces: kept.namespaces };
  const lost = kept.directories && setWithoutCopy(input, kept.directories);
  return lost === undefined
    ? request
    : refused(`no reachable member of ${lost} has the data from before restore ${undo}`);
}
