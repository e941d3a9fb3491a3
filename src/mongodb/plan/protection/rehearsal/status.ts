/** The status and the preview of a rehearsal. */

import type { Plan } from '../../../../api/preview.ts';
import { changeText } from '../../../../model/display/rehearsalText.ts';
import type { RehearsalStatus } from '../../../../model/kinds/rehearsal.ts';
import { textAt } from '../../../../model/schema/paths.ts';
import type { RecoveryStage } from '../../../../protocol/recovery.ts';
import { JOB_PHASES, progressText, recoveryOf } from '../../core/agentJob.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { NO_IMPACT } from '../../core/stepDefinition.ts';
import { formatTime } from '../restore/source.ts';
import { setUp } from './checks.ts';
import { requestIdOf, viewOf } from './progress.ts';
import type { EndedRehearsal, RehearsalRequest } from './types.ts';

const STAGES: Readonly<Partial<Record<RecoveryStage, RehearsalStatus['stage']>>> = {
  sample: 'Sampling',
  change: 'Changing',
  run: 'Replaying',
};

function statusOf(
  state: NonNullable<RehearsalStatus['state']>,
  message: string,
  { setup, startedAt, at, result, warnings = [] }: Partial<EndedRehearsal> = {},
): RehearsalStatus {
  const { fromFCV: _, ...shown } = setup ?? {};
  return {
    state,
    phase: JOB_PHASES[state],
    message,
    conditions: [],
    warnings,
    ...shown,
    ...result,
    ...(startedAt !== undefined && { startedAt: formatTime(startedAt) }),
    ...(at !== undefined && { finishedAt: formatTime(at) }),
  };
}

export function rehearsalStatus(input: PlannerInput, request: RehearsalRequest): RehearsalStatus {
  const { active, ended } = input.state.rehearsal ?? {};
  const result = ended?.find(({ uid }) => uid === request.uid);
  if (result !== undefined) return statusOf(result.state, result.message, result);
  if (active?.uid !== request.uid) {
    const setup = setUp(input, request);
    return statusOf('Waiting', setup.ok ? 'about to begin' : setup.error.message);
  }
  const report = recoveryOf(viewOf(input, active), requestIdOf(active.uid));
  const doing = active.silentSince === undefined ? progressText(report) : 'waiting for its agent';
  const held = request.cancelRequested ? '; it cannot be cancelled while the database is paused' : '';
  return {
    ...statusOf('Running', `${active.setup.member}: ${doing}${held}`, active),
    ...(report && { stage: STAGES[report.stage] ?? 'Restoring' }),
  };
}

/** A profiler that records everything is only read. */
function profilerWarnings({ desired }: PlannerInput): Plan['warnings'] {
  if (textAt(desired.mongodConfig, 'operationProfiling', 'mode') !== 'slowOp') return [];
  const message = `can miss short or rare queries, because the profiler of ${desired.name} is in use, and Belay leaves its system.profile alone`;
  return [{ path: 'spec.sampling', message }];
}

const SECONDARIES_WARNING = {
  path: 'spec.sampling.secondaries',
  message: "can leave parts of sampled reads in a secondary's data files, and so in a physical backup",
};

export function previewRehearsal(input: PlannerInput, request: RehearsalRequest): Omit<Plan, 'changes'> {
  const { spec } = request;
  const setup = setUp(input, request);
  const chosen = setup.ok ? setup.value : undefined;
  const { duration, perSecond, limit, secondaries } = spec.sampling;
  const targets = [chosen?.member ?? input.desired.name];
  const steps = [
    {
      verb: 'sample',
      targets: [input.desired.name],
      detail: `profile about ${perSecond} commands per second on ${secondaries ? 'each member' : 'the primary'} for ${duration}, and keep at most ${limit}`,
    },
    {
      verb: 'prepareCopy',
      targets,
      detail: `restore ${chosen ? `snapshot ${chosen.backup}` : 'the newest snapshot'} and the oplog after it into a temporary server`,
    },
    {
      verb: 'compare',
      targets,
      detail: `run the samples there before and after: ${changeText(spec, chosen)}`,
    },
    {
      verb: 'cleanUp',
      targets,
      detail: 'delete the samples and the copy',
    },
  ];
  return {
    steps: steps.map((step, index) => ({ ...step, number: index + 1, ...NO_IMPACT, reason: 'Rehearsing' })),
    refusals: [],
    warnings: [...profilerWarnings(input), ...(secondaries ? [SECONDARIES_WARNING] : [])],
    waits: setup.ok ? [] : [{ on: 'RehearsalQueued', detail: setup.error.message }],
    converges: true,
  };
}
