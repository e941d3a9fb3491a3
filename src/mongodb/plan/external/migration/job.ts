/** The job that a migration needs now, and what its agent reports. */

import { hash } from '../../../../base/rng.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { selectionOf } from '../../../../model/kinds/migration.ts';
import { parseBytes } from '../../../../model/schema/quantity.ts';
import type { MigrationControls, MigrationJob, MigrationReport } from '../../../../protocol/migration.ts';
import { awaitsCutover } from '../../core/activity/migration.ts';
import { type JobState, jobState } from '../../core/agentJob.ts';
import { stable } from '../../core/configInputs.ts';
import type { MemberView } from '../../core/interpret.ts';
import { runningWork } from '../../core/operations/running.ts';
import type { Running, RunningOperation } from '../../core/operations/types.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { retryOf } from '../../core/state.ts';
import { isRouter, memberHost } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import type { AssignedJob } from './types.ts';

/** After this, another member takes the job over from an agent that is not connected. */
const SILENCE_LIMIT: Millis = 30 * SECOND;

type Input = Omit<PlannerInput, 'all'>;

export const runningCutover = (state: State): Running<'Cutover'> | undefined => runningWork(state, 'Cutover');

const digest = (value: unknown): string => hash(stable(value)).toString(36);

/** Identifies the copied data. Another value means that the copy must be verified again. */
export const copyId = ({ desired, state }: Input): string =>
  digest([selectionOf(desired.migration), state.migration?.restart ?? null]);

export const isVerified = (input: Input): boolean => input.state.migration?.verified === copyId(input);

export const taskOf = (state: State): MigrationJob['task'] =>
  awaitsCutover(state) && !runningCutover(state)?.work.force ? 'copy' : 'watch';

/** The driver finds the other members of a replica set by itself, but no other routers. */
export const targetAddresses = ({ desired, state }: Input): readonly string[] =>
  state.members
    .filter((member) => desired.sharded === null || (isRouter(member) && member.stage !== 'removing'))
    .filter(({ activated }) => activated !== null)
    .flatMap((member) => memberHost(member) ?? []);

/** Null while the database needs no job, or cannot have one. */
export function wantedJobId(input: Input): string | null {
  const { desired, state, observed } = input;
  const { migration } = state;
  if (migration === undefined || desired.migration === undefined) return null;
  if (desired.suspend || desired.deleting !== null || state.restore?.active) return null;
  // The write block must reach every shard.
  if (!migration.blocked && awaitsCutover(state) && state.phase !== 'running') return null;
  const routers = desired.sharded === null ? [] : targetAddresses(input);
  return digest([copyId(input), taskOf(state), observed.migrationSecret ?? null, routers]);
}

export const canRunJob = ({ member, facts }: MemberView): boolean =>
  !isRouter(member) && member.activated !== null && member.stage !== 'removing' && facts !== null;

/** The report of the assigned job. Undefined unless its agent is connected. */
export function jobReport({ state, all }: PlannerInput): MigrationReport | undefined {
  const job = state.migration?.job;
  const report = all.find(({ member }) => member.name === job?.member)?.facts?.migration;
  return report?.id === job?.id ? report : undefined;
}

export function assignedJobState(input: PlannerInput, job: AssignedJob): JobState<unknown> {
  const { state, all, now } = input;
  const report = jobReport(input);
  const fault = report?.failure?.resumable === false ? 'source' : 'transient';
  const seen = {
    connected: all.some(({ member, facts }) => member.name === job.member && facts !== null),
    report: report && ({ state: report.state, message: report.failure?.message ?? '', fault } as const),
    retry: retryOf(state, 'runMigration', job.member),
  };
  return jobState(job, seen, now, SILENCE_LIMIT);
}

/** A deleted Operation counts as cancelled. */
export const isCancelled = ({ observed }: Input, { uid }: RunningOperation): boolean =>
  !observed.requests.some((request) => request.uid === uid && !request.cancelRequested);

export function wantedControls(input: Input): MigrationControls {
  const rate = parseBytes(input.desired.migration?.maxBytesPerSecond ?? '');
  const ignoredWrites = input.desired.migration?.ignoreWritesTo;
  const settings = {
    ...(rate.ok && { bytesPerSecond: rate.value }),
    ...(ignoredWrites && { ignoredWrites }),
  };
  const cutover = runningCutover(input.state);
  if (cutover === undefined || isCancelled(input, cutover)) return settings;
  const elapsed = Math.max(0, input.now - cutover.startedAt);
  const timeoutMillis = Math.max(0, cutover.work.timeoutMillis - elapsed);
  const { waitsForClients } = cutover.work;
  return {
    ...settings,
    cutover: { id: cutover.uid, timeoutMillis, ...(waitsForClients && { waitsForClients }) },
  };
}
