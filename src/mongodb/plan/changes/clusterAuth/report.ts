/** Says why the members do not authenticate to each other as the spec asks. */

import { hasUnit } from '../../../../model/mongodb/clusterAuth.ts';
import { editSpec, type Remedy } from '../../../../model/remedies/remedy.ts';
import { sharesKey } from '../../core/activity/adoption.ts';
import { exclusiveRestore } from '../../core/activity/restore.ts';
import { clusterAuthModeOf } from '../../core/clusterAuth.ts';
import { type Planner, type PlannerInput, soon, verdict, wait } from '../../core/planner.ts';
import { type ProblemDraft, problem, problemsOf } from '../../core/problems.ts';
import { everyMember } from '../../core/state.ts';
import { unconfirmedMembers, wantedAuthMode } from './mode.ts';
import { FIELD, impostors, x509Obstacle } from './obstacles.ts';

export const planClusterAuth: Planner = (input) => {
  const { state } = input;
  const mode = clusterAuthModeOf(state);
  const confirmed = state.clusterAuth?.from === undefined;
  if (confirmed && mode === wantedAuthMode(input)) return null;
  if (confirmed && mode === 'keyFile') return verdict([x509Obstacle(input)]);
  const waits = unconfirmedMembers(input).map(({ member: { name } }) =>
    wait('WaitingForMembers', soon(input), `${name} has not reported clusterAuthMode ${mode} yet`, name),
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
