/** Forces the replica sets that have lost their majority to continue with their survivors, when a user has acknowledged that. */

import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { withSatisfiableModes } from '../../../../protocol/databaseSettings.ts';
import type { ReplSetConfig } from '../../../../protocol/facts.ts';
import type { OpTime } from '../../../../protocol/oplogRanges.ts';
import { forksOf, withForks, withSuperseded } from '../../core/activity/forks.ts';
import { hasAbandonedData } from '../../core/damage.ts';
import type { Decision, Step } from '../../core/decisions.ts';
import type { ForkedSet } from '../../core/forkState.ts';
import { hasEnded, type MemberView, primaryOf } from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { ended, type OperationRule, type Progress, RUNNING } from '../../core/operations/rule.ts';
import { runningWork } from '../../core/operations/running.ts';
import type { ForcedSet, OperationWork } from '../../core/operations/types.ts';
import {
  act,
  backingOff,
  mergeActions,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
} from '../../core/planner.ts';
import { withMember } from '../../core/state.ts';
import { memberHost } from '../../core/topology.ts';
import type { MemberStage, MemberState, State } from '../../core/types.ts';
import { type LostQuorum, lostQuorum, riskText, survivorsOnly } from './quorum.ts';

type Work = Extract<OperationWork, { kind: 'ForceReconfig' }>;

/** If a primary still reports the old configuration after this time, the forced one was not applied. */
const REPORT_TIMEOUT: Millis = MINUTE;
const JOINED: readonly MemberStage[] = ['syncing', 'active', 'reloading', 'upgrading'];
const FORKS_KEPT = 50;

export const forcedSets = ({ replicaSet, via, keep, others = [] }: Work): readonly ForcedSet[] => [
  { replicaSet, via, keep },
  ...others,
];

export const lostSets = (
  input: Pick<PlannerInput, 'state' | 'all'>,
): readonly { readonly name: string; readonly lost: LostQuorum }[] =>
  input.state.replicaSets.flatMap(({ name, stage }) => {
    const lost = stage === 'ready' ? lostQuorum(membersIn(input.all, name)) : null;
    return lost === null ? [] : { name, lost };
  });

const isReduced = (config: ReplSetConfig | null | undefined, keep: readonly string[]): boolean =>
  config?.members.every((row) => keep.includes(row.host)) === true;

const survivorsOf = (input: PlannerInput, { replicaSet, keep }: ForcedSet): readonly MemberView[] =>
  membersIn(input.all, replicaSet).filter(({ member }) => keep.includes(memberHost(member) ?? ''));

const leftOut = (state: State, { replicaSet, keep }: ForcedSet): readonly MemberState[] =>
  state.members.filter(
    (m) => m.replicaSet === replicaSet && m.host !== null && !keep.includes(memberHost(m) ?? ''),
  );

/** The survivors' last oplog entry. The election favours the highest term, and the latest write within it. */
function lastEntryOf(survivors: readonly MemberView[]): OpTime {
  const entries = survivors.map(({ database }) => ({
    seconds: Math.floor((database?.lastAppliedAt ?? 0) / SECOND),
    increment: 0,
    term: database?.appliedTerm ?? database?.term ?? 0,
  }));
  const [last] = entries.sort((a, b) => b.term - a.term || b.seconds - a.seconds);
  return last ?? { seconds: 0, increment: 0, term: 0 };
}

function force(input: PlannerInput, uid: string, set: ForcedSet): Decision | null {
  const { replicaSet, via, keep } = set;
  const members = membersIn(input.all, replicaSet);
  if (primaryOf(members) !== null) return null;
  const config = members.find((v) => v.member.name === via)?.database?.config ?? null;
  if (config === null) return wait('AgentNotConnected', `the state of ${via} is unknown`, via);
  if (isReduced(config, keep))
    return wait('WaitingForPrimary', `waiting for the remaining members of ${replicaSet} to elect a primary`);
  const left = survivorsOnly(config, keep);
  const change = `force a reconfiguration of ${replicaSet} to ${left.length} of ${config.members.length} members on ${via}`;
  const settings = config.settings && { settings: withSatisfiableModes(config.settings, left) };
  const lost = lostQuorum(members);
  const step: Step = {
    kind: 'reconfig',
    replicaSet,
    via,
    config: { ...config, ...settings, version: config.version + 1, members: left },
    change,
    forcedBy: uid,
    ...(lost && { risk: riskText(lost, input.now) }),
    last: lastEntryOf(survivorsOf(input, set)),
  };
  return backingOff(input, 'reconfig', replicaSet) ?? act('QuorumLost', [step], change);
}

export const planForcedReconfig: Planner = (input) => {
  const operation = runningWork(input.state, 'ForceReconfig');
  if (operation === undefined) return null;
  const decisions = forcedSets(operation.work).flatMap((set) => force(input, operation.uid, set) ?? []);
  const isBarrier = decisions.some((each) => each.kind !== 'wait' || each.on !== 'AgentNotConnected');
  return verdict(mergeActions(decisions), isBarrier);
};

/** Records the fork of each replica set as soon as a survivor has the forced configuration, however the operation ends. */
export function trackForks(input: PlannerInput): State {
  const { uid, work } = runningWork(input.state, 'ForceReconfig') ?? {};
  if (uid === undefined || work === undefined) return input.state;
  return forcedSets(work).reduce((state, set) => {
    const { sets = {} } = forksOf(state).find((fork) => fork.uid === uid) ?? {};
    const last = work.last?.[set.replicaSet];
    const isForced = survivorsOf(input, set).some(({ database }) => isReduced(database?.config, set.keep));
    if (last === undefined || !isForced || sets[set.replicaSet] !== undefined) return state;
    // A member that an earlier fork has left out has the data from before that one.
    const out = leftOut(state, set).filter(
      (member) => member.activated !== null && !hasAbandonedData(member),
    );
    const versions = out.flatMap(({ volumeId, deployedVersion }) =>
      volumeId === null || deployedVersion === null ? [] : [[volumeId, deployedVersion] as const],
    );
    const forked: ForkedSet = { survivors: set.keep, leftOut: Object.fromEntries(versions), last };
    const earlier = forksOf(state).filter((fork) => fork.uid !== uid);
    const forks = [...earlier, { uid, sets: { ...sets, [set.replicaSet]: forked } }].slice(-FORKS_KEPT);
    return withForks(out.reduce(withSuperseded, state), forks);
  }, input.state);
}

const awaitsReport = ({ now }: PlannerInput, { sentAt }: Work): boolean =>
  sentAt !== null && now - sentAt < REPORT_TIMEOUT;

/**
 * Whether the survivors differ from those that the acknowledgement covered. Waiting for those would
 * keep any other recovery from starting.
 */
function haveSurvivorsChanged(input: PlannerInput, { replicaSet, keep, via }: ForcedSet): boolean {
  const members = membersIn(input.all, replicaSet);
  const up = lostQuorum(members)?.up.map((v) => memberHost(v.member) ?? '') ?? keep;
  const failed = members.some((v) => v.member.name === via && (hasEnded(v) || v.member.lost));
  return failed || up.length !== keep.length || up.some((host) => !keep.includes(host));
}

function successText(input: PlannerInput, set: ForcedSet): string {
  const out = leftOut(input.state, set);
  const removed = out.filter((m) => m.stage === 'removing').map((m) => m.name);
  const staying = out.filter((m) => m.stage !== 'removing');
  const excluded = staying.filter((m) => !m.lost).map((m) => m.name);
  const survivors = survivorsOf(input, set).map(({ member }) => member.name);
  return [
    `${set.replicaSet} was reconfigured with ${survivors.join(', ')}`,
    ...(removed.length === 0 ? [] : [`removed: ${removed.join(', ')}`]),
    ...(staying.some((m) => m.lost) ? ['the members on lost hosts will be replaced'] : []),
    ...(excluded.length === 0
      ? []
      : [`excluded: ${excluded.join(', ')}; recover their hosts, or replace them`]),
  ].join('; ');
}

function progressOf(input: PlannerInput, work: Work, set: ForcedSet): Progress {
  const { replicaSet, keep } = set;
  const config = primaryOf(membersIn(input.all, replicaSet))?.database?.config ?? null;
  if (isReduced(config, keep)) return ended('Succeeded', successText(input, set));
  if (awaitsReport(input, work)) return RUNNING;
  if (config !== null)
    return ended('Failed', `${replicaSet} has a primary again; no reconfiguration was forced`);
  return haveSurvivorsChanged(input, set)
    ? ended('Failed', `the surviving members of ${replicaSet} have changed; check the status again`)
    : RUNNING;
}

/** Marks the members that were left out as excluded. Each rejoins like a new member, without a vote until it has caught up. */
const withExcluded = (state: State, set: ForcedSet): State =>
  leftOut(state, set).reduce(
    (next, { name, stage }) =>
      withMember(next, name, {
        stage: JOINED.includes(stage) ? 'healthy' : stage,
        caughtUpSince: null,
        voteSent: false,
        excluded: true,
      }),
    state,
  );

/**
 * ForceReconfig: each replica set that has lost its majority continues with the surviving members, and gives up the writes
 * that only the others had. It requires the user's acknowledgement and a confirmed loss, and is run by
 * `planForcedReconfig`. Excluded members later rejoin or are replaced.
 */
export const FORCE_RECONFIG: OperationRule<'ForceReconfig', 'ForceReconfig'> = {
  refuse: (input) =>
    lostSets(input).length === 0
      ? 'no replica set is confirmed to have lost its majority; a reconfiguration cannot be forced while a replica set has a primary, can elect one, or is in an unknown state'
      : null,
  begin: (input) => {
    const found = lostSets(input);
    const [first = { replicaSet: '', via: '', keep: [] }, ...others] = found.map(
      ({ name, lost: { up } }) => ({
        replicaSet: name,
        via: up[0]?.member.name ?? '',
        keep: up.flatMap((v) => memberHost(v.member) ?? []),
      }),
    );
    const work: Work = {
      kind: 'ForceReconfig',
      ...first,
      ...(others.length > 0 && { others }),
      sentAt: null,
    };
    return { members: found.flatMap(({ lost }) => lost.up.map((v) => v.member.name)), work };
  },
  progress: (input, { work, members }) => {
    const results = forcedSets(work).map((set) => ({ set, end: progressOf(input, work, set).ended }));
    if (results.some(({ end }) => end === undefined)) return RUNNING;
    const forced = results.flatMap(({ set, end }) => (end?.state === 'Succeeded' ? set : []));
    const message = results.map(({ end }) => end?.message).join('; ');
    const left = forced.reduce(withExcluded, input.state);
    return forced.length === results.length
      ? { completed: members, ...ended('Succeeded', message), left }
      : { ...ended('Failed', message), left };
  },
  cancel: (input, { work }) =>
    awaitsReport(input, work) ? 'the forced configuration may already be in effect' : input.state,
};
