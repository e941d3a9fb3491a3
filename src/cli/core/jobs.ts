/** Waiting for a Backup, Restore, RestoreDrill or Rehearsal. Unlike a database, each runs once and ends. */

import { belay } from '../../base/commandLine.ts';
import { BelayError } from '../../base/error.ts';
import type { Millis } from '../../base/units.ts';
import { nextSteps, nextStepText } from '../../model/display/summary.ts';
import { statusOf } from '../features/resources/rows.ts';
import type { ApiObject } from './connection/client.ts';
import { hasKind } from './connection/client.ts';
import { type ApiKind, type Context, kindOf, structured } from './context.ts';
import { follow } from './display/progress.ts';
import { EXIT, Exit } from './exit.ts';
import { asText, inLine } from './output.ts';

const STATES: Readonly<Record<string, readonly string[]>> = {
  Backup: ['Waiting', 'Running', 'Succeeded', 'Failed', 'Cancelled', 'Missing'],
  Restore: ['Waiting', 'Running', 'Succeeded', 'Failed', 'Unknown'],
  RestoreDrill: ['Waiting', 'Running', 'Succeeded', 'Failed'],
  Rehearsal: ['Waiting', 'Running', 'Succeeded', 'Failed', 'Cancelled'],
};

export const isJob = (kind: string): boolean => kind in STATES;
export const stateOf = (job: ApiObject): string =>
  (hasKind(job, 'Backup') ? job.status?.problem?.reason : undefined) ?? statusOf(job).state ?? 'Waiting';

type JobRef = Pick<ApiObject, 'kind'> & {
  readonly metadata: Pick<ApiObject['metadata'], 'namespace' | 'name'>;
};

/** Shows progress until the job ends or has the wanted state. A timeout or Ctrl-C leaves it running. */
export async function followJob(
  context: Context,
  job: JobRef,
  timeoutMillis: Millis,
  wanted = 'Succeeded',
): Promise<ApiObject> {
  const kind = await kindOf(job.kind);
  const { namespace, name } = job.metadata;
  const what = `${kind.plural}/${name}`;
  const reached = (object: ApiObject | null): boolean =>
    object !== null && (stateOf(object) === wanted || !['Waiting', 'Running'].includes(stateOf(object)));
  try {
    return (await follow(context, {
      kind,
      namespace,
      name,
      timeoutMillis,
      reached,
      goal: `${what} to be ${wanted}`,
    })) as ApiObject;
  } catch (error) {
    if (
      !context.quiet &&
      (error instanceof Exit || (error instanceof BelayError && error.code === 'WaitTimedOut'))
    )
      context.terminal.err(
        `${what} continues in the background; to follow it, run: ${belay(namespace, 'wait', what)}`,
      );
    throw error;
  }
}

export const resultOf = (job: ApiObject): string =>
  [stateOf(job), statusOf(job).message].filter(Boolean).join(': ');

/** Prints `KIND/NAME text`, or the object in the requested format. */
export async function show(context: Context, object: ApiObject, text: string): Promise<void> {
  const what = `${(await kindOf(object.kind)).plural}/${object.metadata.name}`;
  const format = structured(context);
  if (format !== null) context.terminal.out(await asText(object, format));
  else context.terminal.out(context.output === 'name' ? what : inLine(`${what} ${text}`));
}

/** Follows a job and prints its result. Exits with 1 if it ends in another state. */
export async function finishJob(
  context: Context,
  job: JobRef,
  timeoutMillis: Millis,
  wanted = 'Succeeded',
): Promise<void> {
  const ended = await followJob(context, job, timeoutMillis, wanted);
  await show(context, ended, resultOf(ended));
  if (stateOf(ended) !== wanted) throw new Exit(EXIT.failed);
}

/** `belay wait`. Ready means Succeeded. */
export async function waitForJobs(
  context: Context,
  kind: ApiKind,
  names: readonly string[],
  goal: string,
  timeoutMillis: Millis,
): Promise<void> {
  const states = STATES[kind.kind] ?? [];
  const word = goal
    .toLowerCase()
    .replace(/^(condition|phase)=/, '')
    .replace(/^ready$/, 'succeeded');
  const wanted = states.find((state) => state.toLowerCase() === word);
  if (wanted === undefined)
    throw new BelayError('Usage', `${goal} is not a state of ${kind.plural}`, {
      retry: 'never',
      fix: `states: ${states.join(', ')}; or --for delete`,
    });
  if (names.length === 0)
    throw new BelayError('Usage', `no ${kind.plural} specified`, {
      retry: 'never',
      fix: 'specify at least one name',
    });
  const until = context.now() + timeoutMillis;
  for (const name of names)
    await finishJob(
      context,
      { kind: kind.kind, metadata: { namespace: context.namespace, name } },
      Math.max(1, until - context.now()),
      wanted,
    );
}

/** Exits with 1 if a restore left the database in a state that waiting cannot change. */
export function refuseHeld({ terminal }: Context, database: ApiObject | null): void {
  const { phase, conditions = [] } = database === null ? {} : statusOf(database);
  const hold = conditions.find(
    ({ type, reason }) => type === 'Ready' && ['RestoreFailed', 'RestoreOutcomeUnknown'].includes(reason),
  );
  if (database === null || hold === undefined || phase === 'Reconciling') return;
  terminal.err(inLine(`mongodb/${database.metadata.name} ${hold.reason}: ${hold.message}`));
  for (const step of nextSteps(database)) terminal.err(inLine(`fix: ${nextStepText(step)}`));
  throw new Exit(EXIT.failed);
}
