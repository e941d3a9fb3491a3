import { MINUTE, type Millis } from '../../../../base/units.ts';
import { hasEnded, primaryOf } from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import type { OperationRule, Progress } from '../../core/operations/rule.ts';
import { runningWork } from '../../core/operations/running.ts';
import type { OperationWork } from '../../core/operations/types.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { withMember } from '../../core/state.ts';
import { memberHost } from '../../core/topology.ts';
import type { MemberStage, State } from '../../core/types.ts';
import { isReduced, type LostQuorum, lostQuorum } from './quorum.ts';

type Work = Extract<OperationWork, { kind: 'ForceReconfig' }>;

/**
 * ForceReconfig: a replica set that has lost its majority continues with the surviving members, and loses the writes
 * that only the others had. It requires the user's acknowledgement and a confirmed loss, and is run by
 * `planForcedReconfig`. Excluded members later rejoin or are replaced.
 */
export const FORCE_RECONFIG: OperationRule = {
  refuse: (input) =>
    lostSet(input) === null
      ? 'no replica set is confirmed to have lost its majority; a reconfiguration cannot be forced while a replica set has a primary, can elect one, or is in an unknown state'
      : null,
  waitFor: () => null,
  isRepair: ({ state }) => runningWork(state, 'ForceReconfig') === undefined,
  begin: (input) => {
    const found = lostSet(input);
    const up = found?.lost.up ?? [];
    const keep = up.flatMap((v) => memberHost(v.member) ?? []);
    const work: Work = {
      kind: 'ForceReconfig',
      replicaSet: found?.name ?? '',
      via: up[0]?.member.name ?? '',
      keep,
      sentAt: null,
    };
    return { begun: { members: up.map((v) => v.member.name), work }, state: input.state };
  },
  progress: (input, { work, members }) => {
    if (work.kind !== 'ForceReconfig') return { completed: [], ended: null };
    const config = primaryOf(membersIn(input.all, work.replicaSet))?.database?.config ?? null;
    if (config === null) return { completed: [], ended: survivorsChanged(input, work) };
    if (!isReduced(config, work.keep)) {
      if (work.sentAt !== null && input.now - work.sentAt < REPORT_TIMEOUT)
        return { completed: [], ended: null };
      const message = `${work.replicaSet} has a primary again; no reconfiguration was forced`;
      return { completed: [], ended: { state: 'Failed', message } };
    }
    const out = leftOut(input.state, work);
    const removed = out.filter((m) => m.stage === 'removing').map((m) => m.name);
    const staying = out.filter((m) => m.stage !== 'removing');
    const excluded = staying.filter((m) => !m.lost).map((m) => m.name);
    const message = [
      `${work.replicaSet} was reconfigured with ${members.join(', ')}`,
      ...(removed.length === 0 ? [] : [`removed: ${removed.join(', ')}`]),
      ...(staying.some((m) => m.lost) ? ['the members on lost hosts will be replaced'] : []),
      ...(excluded.length === 0
        ? []
        : [`excluded: ${excluded.join(', ')}; recover their hosts, or replace them`]),
    ].join('; ');
    return {
      completed: members,
      ended: { state: 'Succeeded', message },
      // An excluded member rejoins like a new one, without a vote until it has caught up.
      left: out.reduce(
        (s, m) =>
          withMember(s, m.name, {
            stage: JOINED.includes(m.stage) ? 'healthy' : m.stage,
            caughtUpSince: null,
            voteSent: false,
            excluded: true,
          }),
        input.state,
      ),
    };
  },
};

/** If a primary still reports the old configuration after this time, the forced one was not applied. */
const REPORT_TIMEOUT: Millis = MINUTE;

const JOINED: readonly MemberStage[] = ['syncing', 'active', 'reloading', 'upgrading'];

/** The acknowledgement covered these survivors. Waiting for them would keep any other recovery from starting. */
function survivorsChanged(input: PlannerInput, { replicaSet, keep, via, sentAt }: Work): Progress['ended'] {
  if (sentAt !== null && input.now - sentAt < REPORT_TIMEOUT) return null;
  const members = membersIn(input.all, replicaSet);
  const up = lostQuorum(members)?.up.map((v) => memberHost(v.member) ?? '') ?? keep;
  const failed = members.some((v) => v.member.name === via && (hasEnded(v) || v.member.lost));
  if (!failed && up.length === keep.length && up.every((host) => keep.includes(host))) return null;
  return {
    state: 'Failed',
    message: `the surviving members of ${replicaSet} have changed; check the status again`,
  };
}

function lostSet(input: PlannerInput): { readonly name: string; readonly lost: LostQuorum } | null {
  for (const { name, stage } of input.state.replicaSets) {
    const lost = stage === 'ready' ? lostQuorum(membersIn(input.all, name)) : null;
    if (lost !== null) return { name, lost };
  }
  return null;
}

const leftOut = (state: State, { replicaSet, keep }: Work) =>
  state.members.filter(
    (m) => m.replicaSet === replicaSet && m.host !== null && !keep.includes(memberHost(m) ?? ''),
  );
