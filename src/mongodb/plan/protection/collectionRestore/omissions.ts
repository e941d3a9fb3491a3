/** Which users a restore of collections may bring back, and what its result says about omitted TTLs, users and roles. */

import { belay } from '../../../../base/commandLine.ts';
import { formatCount, formatList, SECOND } from '../../../../base/units.ts';
import { accountText, ttlText } from '../../../../model/display/omissions.ts';
import { MCP_READER, MCP_WRITER } from '../../../../model/kinds/dataAccess.ts';
import { isWholeDatabase } from '../../../../model/kinds/restoreNames.ts';
import type { Omissions } from '../../../../model/kinds/restoreOmissions.ts';
import { kubectlCreate } from '../../../../model/remedies/kubectl.ts';
import { remedyCommand } from '../../../../model/remedies/remedy.ts';
import type { UserRules } from '../../../../protocol/recovery.ts';
import { staysWithOwner } from '../../core/activity/adoption.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { scopeOf } from '../../core/remedyScope.ts';
import type { Desired } from '../../core/types.ts';
import { formatTime } from '../restore/source.ts';
import { sourceOf } from './checks.ts';
import type { CollectionRequest } from './types.ts';

/** A result names this many entries of a list. The status has the others. */
const MAX_NAMED = 4;
const ACTIONS = { Include: 'restore', Only: 'only' } as const;

/**
 * Which users a restore may bring back. A caller who may create a Restore through the API may also
 * create a MongoDBUser with any role but `__system`. That does not follow on Kubernetes, whose RBAC
 * tells the two apart, or in a replica set that Belay only backs up, which has no MongoDBUsers.
 */
export function userRulesOf(
  input: Pick<PlannerInput, 'state' | 'desired' | 'observed'>,
  request: CollectionRequest,
  managedInBackup: readonly string[],
): UserRules {
  const { state, desired, observed } = input;
  const current = [...state.users, ...observed.users].map(({ db, username }) => `${db}.${username}`);
  const revoked = request.access?.revocations.map(({ name }) => name) ?? [];
  const earlier = [...(state.droppedUsers ?? []), ...managedInBackup, ...revoked];
  return {
    action: request.users === undefined ? 'name' : ACTIONS[request.users],
    managedUsers: [...new Set([...current, ...earlier, `admin.${MCP_READER}`, `admin.${MCP_WRITER}`])],
    managedRoles: desired.roles.map(({ db, role }) => `${db}.${role}`),
    withinDatabases: desired.kubernetes !== undefined || staysWithOwner(input),
  };
}

/** The command for a Restore that brings back only the users and roles of this one. */
function usersOnlyCommand(desired: Desired, request: CollectionRequest): string {
  const { namespace, name, kubernetesNamespace } = scopeOf(desired);
  const { time, increment } = request;
  const source = sourceOf(request);
  const namespaces = request.namespaces.filter(isWholeDatabase);
  const oplogPosition =
    time !== null && increment !== undefined ? `${time / SECOND}:${increment}` : undefined;
  const pointInTime = time !== null && increment === undefined ? formatTime(time) : undefined;
  if (kubernetesNamespace !== undefined) {
    const spec = { backup: source?.name, pointInTime, oplogPosition, namespaces, users: 'Only' };
    return kubectlCreate(kubernetesNamespace, name, 'Restore', spec);
  }
  const options = Object.entries({
    '--backup': source?.name,
    '--backup-namespace': source?.namespace === namespace ? undefined : source?.namespace,
    '--time': pointInTime,
    '--position': oplogPosition,
  }).flatMap(([option, value]) => (value === undefined ? [] : [option, value]));
  const selection = namespaces.flatMap((each) => ['--collection', each]);
  return belay(namespace, 'restore', 'create', name, ...options, ...selection, '--users-only');
}

/** `texts` are the first of `total` entries. */
function shortList(texts: readonly string[], total: number): string {
  const named = texts.slice(0, total > MAX_NAMED ? MAX_NAMED - 1 : total);
  return formatList(total > named.length ? [...named, `${total - named.length} more`] : named);
}

/** The sentences of a result about its omissions, each with the command that makes up for it. */
export function omissionNotes(
  desired: Desired,
  request: CollectionRequest,
  { ttls, missingUsers, restoredUsers, totals }: Omissions,
): readonly string[] {
  const scope = scopeOf(desired);
  const notes: string[] = [];
  if (totals.restoredUsers > 0)
    notes.push(`brought back ${shortList(restoredUsers.map(accountText), totals.restoredUsers)}`);
  if (totals.missingUsers > 0)
    notes.push(`missing now: ${shortList(missingUsers.map(accountText), totals.missingUsers)}`);
  if (missingUsers.some(({ obstacle }) => obstacle === undefined))
    notes.push(`to bring users and roles back, run: ${usersOnlyCommand(desired, request)}`);
  if (totals.ttls > 0) {
    const command = remedyCommand({ action: 'ResumeExpiry', restore: request.name, description: '' }, scope);
    notes.push(
      `left out ${formatCount(totals.ttls, 'TTL')}, so that no restored document expires: ${shortList(ttls.map(ttlText), totals.ttls)}`,
      `to set ${totals.ttls === 1 ? 'it' : 'them'}, run: ${command}`,
    );
  }
  if (Object.values(totals).every((total) => total <= MAX_NAMED)) return notes;
  const describe = belay(scope.namespace, 'restore', 'describe', request.name);
  const location = scope.kubernetesNamespace === undefined ? `run: ${describe}` : 'see status.omissions';
  return [...notes, `for the whole lists, ${location}`];
}
