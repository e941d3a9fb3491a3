/**
 * Moves the members between a keyfile and X.509, one `clusterAuthMode` at a time. The mode is part of each member's
 * config fingerprint, so the rollout does the restarts.
 */
import { equalValues } from '../../../../base/equal.ts';
import { CLUSTER_AUTH_MODES, type ClusterAuthMode, hasUnit } from '../../../../model/mongodb/clusterAuth.ts';
import { editSpec, type Remedy } from '../../../../model/remedies/remedy.ts';
import { sharesKey } from '../../core/activity/adoption.ts';
import { exclusiveRestore } from '../../core/activity/restore.ts';
import { assignedAuthMode, type ClusterAuthState, clusterAuthModeOf } from '../../core/clusterAuth.ts';
import { hasUnacknowledgedConfig, type MemberView, runsAssignedConfig } from '../../core/interpret.ts';
import { type Planner, type PlannerInput, verdict, wait } from '../../core/planner.ts';
import { type ProblemDraft, problem, problemsOf } from '../../core/problems.ts';
import { everyMember } from '../../core/state.ts';
import { isBeforeInitiate } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { FIELD, impostors, x509Obstacle } from './obstacles.ts';

/** The external members of an adoption may have only a keyfile. */
const wantedAuthMode = ({ desired, state }: Pick<PlannerInput, 'desired' | 'state'>): ClusterAuthMode =>
  desired.internalCluster === 'X509' && !sharesKey(state) ? 'x509' : 'keyFile';

const direction = (from: ClusterAuthMode, to: ClusterAuthMode): number =>
  Math.sign(CLUSTER_AUTH_MODES.indexOf(to) - CLUSTER_AUTH_MODES.indexOf(from));

const mayRun = (member: MemberState): boolean => member.activated !== null || hasUnacknowledgedConfig(member);

function reportsMode(view: MemberView, mode: ClusterAuthMode): boolean {
  const { member, database } = view;
  const restarting =
    hasUnacknowledgedConfig(member) || member.stage === 'reloading' || member.stage === 'upgrading';
  return !restarting && runsAssignedConfig(view) && database?.clusterAuthMode === mode;
}

/** The members that may run another mode than the current one. Those that have no config yet will start in it. */
function unconfirmedMembers({ state, all }: PlannerInput): readonly MemberView[] {
  const mode = clusterAuthModeOf(state);
  const confirmed = state.clusterAuth?.from === undefined;
  return all.filter(
    (view) =>
      mayRun(view.member) &&
      !(assignedAuthMode(view.member) === mode && (confirmed || reportsMode(view, mode))),
  );
}

export function updateClusterAuth(input: PlannerInput): State {
  const { state, desired } = input;
  if (state.clusterAuth === undefined && desired.internalCluster !== 'X509') return state;
  if (exclusiveRestore(state) !== null || state.clusterAuth?.stopping) return state;
  const next = nextStage(input);
  const clusterAuth = next.mode === 'keyFile' && next.from === undefined ? undefined : next;
  return equalValues(clusterAuth, state.clusterAuth) ? state : { ...state, clusterAuth };
}

function nextStage(input: PlannerInput): ClusterAuthState {
  const { state } = input;
  const current = state.clusterAuth ?? { mode: 'keyFile' };
  const { mode, from = mode } = current;
  const wanted = wantedAuthMode(input);
  // All members start together.
  const isNew = state.replicaSets.every(isBeforeInitiate);
  if (isNew || (!state.members.some(mayRun) && !state.retired?.length)) return { mode: wanted };
  const step = direction(mode, wanted);
  // The spec was changed back. Every member has one of the two modes, so the rollout can turn around at once.
  if (step !== 0 && step === direction(mode, from)) return { mode: from, from: mode };
  if (unconfirmedMembers(input).length > 0) return current;
  if (step === 0 || (mode === 'keyFile' && x509Obstacle(input) !== null)) return { mode };
  return { mode: CLUSTER_AUTH_MODES[CLUSTER_AUTH_MODES.indexOf(mode) + step] ?? wanted, from: mode };
}

/** Says why the members do not authenticate to each other as the spec asks. */
export const planClusterAuth: Planner = (input) => {
  const { state } = input;
  const mode = clusterAuthModeOf(state);
  const confirmed = state.clusterAuth?.from === undefined;
  if (confirmed && mode === wantedAuthMode(input)) return null;
  if (confirmed && mode === 'keyFile') return verdict([x509Obstacle(input)]);
  const waits = unconfirmedMembers(input).map(({ member: { name } }) =>
    wait('WaitingForMembers', `${name} has not reported clusterAuthMode ${mode} yet`, name),
  );
  return verdict(waits.slice(0, 1));
};

function broadAttributes({ observed }: PlannerInput): readonly string[] {
  const attributes = observed.certificates?.memberAttributes;
  return attributes === undefined || hasUnit(attributes)
    ? []
    : [
        `${FIELD}: the members' certificates have no OU, so every certificate from their CA with ${attributes} can have full access; give them an OU of their own`,
      ];
}

export function clusterAuthWarnings(input: PlannerInput): readonly ProblemDraft[] {
  const { state, desired } = input;
  if (clusterAuthModeOf(state) !== 'keyFile')
    return [
      ...impostors(input).map(({ message, remedy }) => problem('X509Impostor', message, remedy)),
      ...problemsOf('X509WithoutUnit', broadAttributes(input)),
    ];
  const notEnforced = (message: string, ...remedies: readonly Remedy[]) => [
    problem('NotEnforced', `${FIELD}: ${message}`, ...remedies),
  ];
  if (desired.internalCluster === 'deferred')
    return notEnforced(
      'is not in effect: the database has run without it, and its members use a keyfile',
      editSpec(`set ${FIELD} to X509, which restarts each member three times`, FIELD),
    );
  if (desired.internalCluster !== 'X509') return [];
  if (sharesKey(state))
    return notEnforced('takes effect after the adoption; until then the members use the keyfile');
  const missed = everyMember(state).filter(({ awaitsStart }) => awaitsStart);
  if (missed.length === 0 || exclusiveRestore(state) !== null) return [];
  return notEnforced(
    `the members use a keyfile, because a restore could not stop ${missed.map(({ name }) => name).join(', ')}; they return to X.509 when no member has the replaced data`,
  );
}
