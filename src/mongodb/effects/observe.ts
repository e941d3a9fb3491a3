/**
 * Observes a cluster. Member reports come from memory. Operations, services and users are read in parallel, and
 * platform reads have timeouts, so that an unresponsive source does not affect the others.
 */

import { DAY, HOUR, MINUTE, type Millis } from '../../base/units.ts';
import type { Agents } from '../../channel/agents.ts';
import type { Informer } from '../../engine/informer.ts';
import type { Subject } from '../../engine/provider.ts';
import type { StoredObject } from '../../engine/store.ts';
import { memberKey } from '../../maintenance/availability/index.ts';
import { timingOf } from '../../model/kinds/timing.ts';
import type { CaInfo } from '../../protocol/trust.ts';
import type { Secrets } from '../../security/types.ts';
import { preflightsNeeded } from '../plan/changes/rollout/preflight.ts';
import { isAdopting } from '../plan/core/activity/adoption.ts';
import { leavingShards } from '../plan/core/activity/shardRemoval.ts';
import { type MemberView, view } from '../plan/core/interpret.ts';
import type {
  Desired,
  InMaintenance,
  MemberState,
  Observed,
  ObservedMember,
  State,
  StepDownRequest,
} from '../plan/core/types.ts';
import { activeOverride } from '../plan/core/windows.ts';
import { withReleaseToCheck } from '../plan/patches/preparation.ts';
import { readPreflights } from './changes/rollout/preflight.ts';
import { observeDrain } from './changes/shardRemoval/observe.ts';
import type { SuppliedCertificates } from './changes/tls/supplied.ts';
import {
  plannedUser,
  type UserIndex,
  type UserObject,
  type UserSecrets,
  userObjects,
} from './changes/users/userObjects.ts';
import { observeCollations } from './core/collation.ts';
import { needsServices, observePlatform, type PlatformDeps } from './core/observePlatform.ts';
import { hasEnded, type OperationIndex, requestOf } from './core/operationObjects.ts';
import type { ReconnectGrace } from './core/reconnectGrace.ts';
import { observeReleases, type ReleaseDeps } from './core/releases.ts';
import { externalLocks, observeAdoption } from './external/adoption/observe.ts';
import { observeMigration } from './external/migration/observe.ts';
import { observeDeletions } from './protection/backup/catalog/failedDeletions.ts';
import {
  type BackupDeps,
  cachedBackupInputs,
  observeBackups,
  usesBackups,
} from './protection/backup/observe.ts';
import { observeRehearsals, openRehearsals } from './protection/rehearsal/objects.ts';
import { observeRestores } from './protection/restore/objects.ts';
import { isDeclaredLost } from './repair/lostHosts.ts';
import type { PreservedFilesIndex } from './repair/preserved.ts';

/** The planner's observation with its source documents. */
export interface Observation extends Observed {
  readonly userObjects: readonly UserObject[];
  /** Documents behind `requests`. */
  readonly operationObjects: readonly StoredObject<'Operation'>[];
  readonly restoreObjects?: readonly StoredObject<'Restore'>[];
}

export interface ObserveDeps extends PlatformDeps, BackupDeps, ReleaseDeps {
  readonly informer: Informer;
  readonly userIndex: UserIndex;
  readonly operationIndex: OperationIndex;
  readonly userSecrets: UserSecrets;
  readonly certificates: SuppliedCertificates;
  readonly returning: ReconnectGrace;
  readonly preservedFiles: PreservedFilesIndex;
}

type Cluster = Subject<Desired, State, 'MongoDB'>;

/** `fresh` bypasses the caches, for guards. `everywhere` includes hosts without members, for previews. */
export async function observe(
  deps: ObserveDeps,
  cluster: Cluster,
  fresh: boolean,
  everywhere = false,
  pending?: Secrets,
): Promise<Observation> {
  const { object, state } = cluster;
  // First, because it takes longest and the cached reports must not be older.
  const read = (name: string) => (pending ? pending.get(name) : deps.userSecrets.password(name));
  const reports = (): Observed['members'] => state.members.map((member) => readMember(deps.agents, member));
  const finishes = (): boolean =>
    deps.operationIndex.open(object).some((one) => one.spec.type === 'FinishAdoption' && !hasEnded(one));
  const adoption =
    isAdopting(state) &&
    (await observeAdoption(deps, { ...cluster, members: reports() }, read, everywhere || finishes()));
  const viewOf = (member: MemberState): MemberView =>
    view(member, readMember(deps.agents, member), state.timing);
  const drain =
    leavingShards(cluster).length > 0 &&
    (await observeDrain(deps, cluster, state.members.map(viewOf), everywhere));
  // A preview must not start an installation.
  const checked = everywhere ? cluster.desired : withReleaseToCheck(cluster.desired, state);
  const checks = everywhere ? [] : readPreflights(deps, state, checked);
  const at = deps.clock.now();
  const wanted = deps.operationIndex.open(object);
  const mayPlace = everywhere || wanted.some(needsPlacement) || mayReplace(deps, cluster);
  const [preflights, platform, users] = await Promise.all([
    checks,
    observePlatform(deps, cluster, { fresh, mayPlace }),
    userObjects(deps.userIndex, deps.userSecrets, object, state, fresh),
  ]);
  const candidates = everywhere ? platform.hosts.map(({ name }) => name) : [];
  return {
    at,
    ...(await observeCollations(
      deps,
      { state, desired: checked },
      viewOf,
      candidates,
      adoption ? adoption.adoption : undefined,
    )),
    ...(usesBackups(deps, cluster) ? await observeBackups(deps, cluster) : {}),
    ...observeDeletions(deps, object),
    ...(await deps.certificates.observe(cluster, everywhere)),
    ...(await observeMigration(deps.userSecrets, cluster.desired)),
    members: reports(),
    ...platform,
    ...observeReleases(deps, state, cluster.desired),
    ...deps.preservedFiles.observe(state, platform.capabilities),
    ...adoption,
    ...(drain && { drain }),
    preflights,
    users: users.flatMap(plannedUser),
    userObjects: users,
    operationObjects: wanted,
    requests: wanted.map(requestOf),
    ...observeRestores(deps, object, state, deps.backupIndex.restoresOf(object)),
    ...observeRehearsals(deps, cluster),
    handOvers: stepDownsOf(deps, cluster),
    maintenance: maintenanceOf(deps, cluster),
    authority:
      deps.credentials.cachedAuthority(state.uid) ?? (await deps.credentials.loadAuthority(state.uid)),
  };
}

/**
 * After startup, defers the reconcile while a member's agent has yet to reconnect, so that it is not reported as
 * unreachable. An agent that connected and disconnected again is not waited for.
 */
export function reconnectDeadline(deps: ObserveDeps, { state }: Cluster): Millis | null {
  const until = deps.returning.until;
  if (deps.clock.now() >= until) return null;
  return state.members.some(({ host }) => host !== null && deps.agents.host(host) === null) ? until : null;
}

/**
 * The cached inputs of `observe`, compared by reference to skip an unchanged reconcile, which keeps idle clusters
 * cheap. Null if observing needs I/O.
 */
export function cachedInputs(deps: ObserveDeps, cluster: Cluster): readonly unknown[] | null {
  const { object, state } = cluster;
  if (state.pending.length > 0 || needsServices(cluster)) return null;
  if (preflightsNeeded(state, cluster.desired).length > 0 || isAdopting(state)) return null;
  if (cluster.desired.migration !== undefined || state.patch?.attempt !== undefined) return null;
  if (state.rehearsal !== undefined || openRehearsals(deps.backupIndex, object).length > 0) return null;
  const certificates = deps.certificates.cached(cluster);
  const authority = deps.credentials.cachedAuthority(state.uid);
  const backups = usesBackups(deps, cluster) ? cachedBackupInputs(deps, cluster) : [];
  if (certificates === undefined || authority === null || backups === null) return null;
  const parts: unknown[] = [certificates, deps.releases?.known, ...backups];
  for (const { host, serviceId } of state.members) {
    if (host === null || serviceId === null) return null;
    const report = deps.agents.host(host);
    const facts = deps.agents.member({ host, serviceId })?.facts;
    const revision = facts && deps.archiveEnds.revisionOf(object.metadata.uid, facts);
    parts.push(revision, report?.facts, report?.connected, deps.informer.get(hostKey(host)));
    parts.push(
      deps.agents.refusedVersion?.(host),
      ...(deps.agents.findings?.(host) ?? []).map(({ message }) => message),
    );
  }
  const asked = deps.operationIndex.open(object);
  if (asked.some(needsPlacement) || mayReplace(deps, cluster)) return null;
  parts.push(
    ...asked,
    ...certificateInputs(authority, state, deps.clock.now()),
    JSON.stringify([stepDownsOf(deps, cluster), maintenanceOf(deps, cluster)]),
    // An override expires without an event, and the status must show that.
    activeOverride(cluster.desired, state, deps.clock.now()) !== null,
    // The warning RestartApplications also expires without an event.
    state.clients && Math.floor(deps.clock.now() / HOUR),
    // A patch release waits for a time or a window.
    object.status?.patch?.state === 'Waiting' && Math.floor(deps.clock.now() / MINUTE),
  );
  for (const user of deps.userIndex.of(object.metadata)) {
    const fingerprint = deps.userSecrets.known(user);
    if (fingerprint === undefined) return null;
    parts.push(user, fingerprint, deps.userIndex.lockOutOf(user));
  }
  return parts;
}

/** The members that must step down for a maintenance task. */
function stepDownsOf({ gate }: ObserveDeps, { desired, state }: Cluster): readonly StepDownRequest[] {
  const all = gate?.stepDownRequests() ?? [];
  if (all.length === 0) return [];
  const names = new Map(state.members.map(({ name }) => [memberKey(desired.namespace, name), name]));
  return all.flatMap(({ node, ...asked }) => {
    const member = names.get(node);
    return member === undefined ? [] : [{ ...asked, member }];
  });
}

/** The members locked by a user's maintenance task. */
function maintenanceOf(
  { gate, informer }: ObserveDeps,
  { desired, state }: Cluster,
): readonly InMaintenance[] {
  if (gate === undefined) return [];
  const managed = state.members.flatMap(({ name }) => {
    const holder = gate.holderOf(memberKey(desired.namespace, name));
    return holder === null ? [] : [{ member: name, ...holder }];
  });
  return [...managed, ...externalLocks(gate, informer, { desired, state })];
}

/** No event signals an approaching expiry, so the inputs include the days left once renewal is due. */
function certificateInputs(
  { trust, issuer, notAfter }: CaInfo,
  state: State,
  now: Millis,
): readonly unknown[] {
  const ends = state.members.map((m) => m.activated?.certificate?.notAfter ?? notAfter);
  const left = Math.floor((Math.min(notAfter, ...ends) - now) / DAY);
  return [trust, issuer, left * DAY <= timingOf(state).certificateRenewBefore ? left : null];
}

const hostKey = (name: string) => ({ kind: 'Host', namespace: 'default', name }) as const;

export function readMember(agents: Agents, member: MemberState): ObservedMember {
  const { name, host, serviceId } = member;
  if (host === null || serviceId === null) return { name, facts: null, observedAt: null, connected: false };
  const report = agents.member({ host, serviceId });
  const refusedAgent = agents.refusedVersion?.(host);
  const hostFindings = agents.findings?.(host) ?? [];
  return {
    name,
    facts: report?.facts ?? null,
    observedAt: report?.observedAt ?? null,
    connected: agents.host(host)?.connected ?? false,
    ...(refusedAgent !== undefined && { refusedAgent }),
    ...(hostFindings.length > 0 && { hostFindings }),
  };
}

/** Whether an operation checks placement before it starts. */
const needsPlacement = ({ spec }: StoredObject<'Operation'>): boolean =>
  spec.type === 'Replace' || spec.type === 'Move';

/** Members of lost and absent hosts are replaced without an operation. */
const mayReplace = ({ agents, informer }: ObserveDeps, { desired, state }: Cluster): boolean =>
  state.members.some(
    ({ host }) =>
      host !== null &&
      !agents.host(host)?.connected &&
      (desired.autoReplaceMillis !== undefined || isDeclaredLost(informer.get(hostKey(host)))),
  );
