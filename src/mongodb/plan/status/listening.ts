/** The problem of members that listen on more addresses than the user has declared. */
import { manual, patchSpec, type Remedy } from '../../../model/remedies/remedy.ts';
import { limitation } from '../../../protocol/features.ts';
import { listensWidely, undeclaredText, withUnknownAddresses } from '../changes/exposure/listening.ts';
import { restartBlock } from '../changes/rollout/availability.ts';
import { needsConfig } from '../core/pendingChange.ts';
import type { PlannerInput } from '../core/planner.ts';
import { type ProblemDraft, problem } from '../core/problems.ts';

const CODE = 'ListensOnAllAddresses';

export function listeningProblems(input: PlannerInput): readonly ProblemDraft[] {
  const { desired, state, all } = input;
  if (desired.listenOn === 'AllAddresses' || desired.deleting !== null) return [];
  const confined = state.goal?.confined === true;
  const wide = all.filter((view) => listensWidely(view) && !view.facts?.listening?.allByFlag);
  if (wide.length > 0) {
    const keep = patchSpec('if clients use these addresses, keep them', 'spec.listenOn', {
      spec: { listenOn: 'AllAddresses' },
    });
    if (!confined) return [problem(CODE, undeclaredText(wide), confine(input), keep)];
    // A rollout that is still due applies the addresses.
    const restart: readonly Remedy[] = wide.some(({ member }) => needsConfig(state, member))
      ? []
      : [{ action: 'RestartMembers', description: 'restart the members one at a time' }];
    return [problem(CODE, undeclaredText(wide), ...restart)];
  }
  const [unknown] = confined ? withUnknownAddresses(input) : [];
  if (unknown === undefined) return [];
  const { name, host } = unknown.member;
  return [
    problem(
      CODE,
      `${name} may listen on all addresses, because ${limitation(host, 'hostAddress')}`,
      manual(`upgrade the agent on ${host}`),
    ),
  ];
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
