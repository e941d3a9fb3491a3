/** The problems of members that listen on more or on other addresses than the user has declared. */
import { manual, patchSpec, type Remedy } from '../../../model/remedies/remedy.ts';
import {
  elsewhereText,
  listensElsewhere,
  listensWidely,
  undeclaredText,
} from '../changes/exposure/listening.ts';
import { restartBlock } from '../changes/rollout/availability.ts';
import { peerReportingDown } from '../core/interpret.ts';
import { membersIn } from '../core/memberIndex.ts';
import { needsConfig } from '../core/pendingChange.ts';
import type { PlannerInput } from '../core/planner.ts';
import { type ProblemDraft, problem } from '../core/problems.ts';

export const listeningProblems = (input: PlannerInput): readonly ProblemDraft[] => [
  ...wideProblems(input),
  ...elsewhereProblems(input),
];

/**
 * Reports members whose declared address is on no interface. Behind NAT that is normal, so it counts
 * only while the member has not joined, or a peer cannot reach it.
 */
const elsewhereProblems = ({ all }: PlannerInput): readonly ProblemDraft[] =>
  all
    .filter((view) => listensElsewhere(view) && !view.facts?.unrecognized)
    .filter(
      (view) =>
        view.member.stage !== 'active' ||
        peerReportingDown(view, membersIn(all, view.member.replicaSet)) !== null,
    )
    .map((view) => ({
      ...problem(
        'AddressNotOnHost',
        elsewhereText(view),
        manual(
          'if connections arrive at another address, give it to the agent as --bind-ip, and restart the member if it has served',
        ),
      ),
      subject: view.member.name,
    }));

function wideProblems(input: PlannerInput): readonly ProblemDraft[] {
  const { desired, state, all } = input;
  if (desired.listenOn === 'AllAddresses' || desired.deleting !== null) return [];
  const wide = all.filter((view) => listensWidely(view) && !view.facts?.listening?.allByFlag);
  if (wide.length === 0) return [];
  const keep = patchSpec('if clients use these addresses, keep them', 'spec.listenOn', {
    spec: { listenOn: 'AllAddresses' },
  });
  const restart: Remedy = { action: 'RestartMembers', description: 'restart the members one at a time' };
  // Members that an older agent started need a restart. A rollout that is still due provides one.
  const restarts = wide.some(({ member }) => needsConfig(state, member)) ? [] : [restart];
  const remedies = state.goal?.confined ? restarts : [confine(input), keep];
  return [problem('ListensOnAllAddresses', undeclaredText(wide), ...remedies)];
}

function confine(input: PlannerInput): Remedy {
  const description = "listen only on each host's address and on loopback";
  const spec = { listenOn: 'HostAddress' };
  return input.all.some((view) => restartBlock(input, view) !== null)
    ? patchSpec(`${description}, and allow restarts to interrupt the database`, 'spec.listenOn', {
        spec: { ...spec, maintenance: { interruption: 'Allowed' } },
      })
    : patchSpec(`${description}, which restarts one member at a time`, 'spec.listenOn', { spec });
}
