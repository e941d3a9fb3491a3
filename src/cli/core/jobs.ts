/** Creates and waits for a Backup, Restore, RestoreDrill or Rehearsal. Unlike a database, each runs once and ends. */

import { randomBytes } from 'node:crypto';
import type { ApiObject } from '../../api/objects.ts';
import { belay } from '../../base/commandLine.ts';
import { usage } from '../../base/error.ts';
import { formatMoment, type Millis } from '../../base/units.ts';
import { nextSteps, nextStepText } from '../../model/display/summary.ts';
import { API_VERSION } from '../../model/schema/meta.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { hasKind } from './connection/client.ts';
import { type ApiKind, type Context, kindOf, printResult } from './context.ts';
import { follow, named, type ObjectRef } from './display/progress.ts';
import { statusOf } from './display/status.ts';
import { EXIT, Exit } from './exit.ts';
import { type Options, text, type WaitOptions } from './options.ts';
import { inLine } from './output.ts';

const STATES: Readonly<Record<string, readonly string[]>> = {
  Backup: ['Waiting', 'Running', 'Succeeded', 'Failed', 'Cancelled', 'Missing'],
  Restore: ['Waiting', 'Running', 'Succeeded', 'Failed', 'Unknown'],
  RestoreDrill: ['Waiting', 'Running', 'Succeeded', 'Failed'],
  Rehearsal: ['Waiting', 'Running', 'Succeeded', 'Failed', 'Cancelled'],
};

export const isJob = (kind: string): boolean => kind in STATES;
export const stateOf = (job: ApiObject): string =>
  (hasKind(job, 'Backup') ? job.status?.problem?.reason : undefined) ?? statusOf(job).state ?? 'Waiting';

/** Shows progress until the job ends or has the wanted state. A timeout or Ctrl-C leaves it running. */
export async function followJob(
  context: Context,
  job: ObjectRef,
  timeoutMillis: Millis,
  wanted = 'Succeeded',
): Promise<ApiObject> {
  const { namespace, name } = job.metadata;
  const what = `${(await kindOf(job.kind)).plural}/${name}`;
  const reached = (object: ApiObject | null): boolean =>
    object !== null && (stateOf(object) === wanted || !['Waiting', 'Running'].includes(stateOf(object)));
  const goal = `${what} to be ${wanted}`;
  const hint = `${what} continues in the background; to follow it, run: ${belay(namespace, 'wait', what)}`;
  return (await follow(context, job, { timeoutMillis, reached, goal, hint })) as ApiObject;
}

export const resultOf = (job: ApiObject): string =>
  [stateOf(job), statusOf(job).message].filter(Boolean).join(': ');

/** Prints `KIND/NAME text`, or the object in the requested format. */
export async function show(context: Context, object: ApiObject, text: string): Promise<void> {
  const what = `${(await kindOf(object.kind)).plural}/${object.metadata.name}`;
  await printResult(context, object, inLine(`${what} ${text}`), what);
}

/** Prints the result of a job or an operation. Exits with 1 if it has ended in another state. */
export async function showResult(context: Context, ended: ApiObject, wanted: string): Promise<void> {
  await show(context, ended, resultOf(ended));
  if (stateOf(ended) !== wanted) throw new Exit(EXIT.failed);
}

export async function cancelJob(
  context: Context,
  plural: 'backups' | 'rehearsals',
  name: string,
  { wait, timeout }: WaitOptions,
): Promise<void> {
  const params = { ns: context.namespace, name };
  const job = await context.client.call(`POST namespaces/{ns}/${plural}/{name}/cancel`, { params });
  if (!wait) return show(context, job, 'is being cancelled');
  await showResult(context, await followJob(context, job, timeout, 'Cancelled'), 'Cancelled');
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
    throw usage(`${goal} is not a state of ${kind.plural}`, `states: ${states.join(', ')}; or --for delete`);
  if (names.length === 0) throw usage(`no ${kind.plural} specified`, 'specify at least one name');
  const until = context.now() + timeoutMillis;
  for (const name of names) {
    const left = Math.max(1, until - context.now());
    await showResult(
      context,
      await followJob(context, named(context, kind.kind, name), left, wanted),
      wanted,
    );
  }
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

export function jobDocument(
  context: Context,
  kind: string,
  database: string,
  options: Options,
  spec: Loose,
): Loose {
  const stamp = formatMoment(context.now()).replace(/[-:Z]/g, '').replace('T', '-');
  const name = text(options, 'name') ?? `${database.slice(0, 42)}-${stamp}-${randomBytes(2).toString('hex')}`;
  return {
    apiVersion: API_VERSION,
    kind,
    metadata: { name },
    spec: { mongodbResourceRef: { name: database }, ...spec },
  };
}

export async function create(
  { client, namespace }: Context,
  body: Loose,
  acceptLoss?: string,
): Promise<ApiObject> {
  const { plural } = await kindOf(String(body['kind']));
  return client.call('POST namespaces/{ns}/{plural}', {
    params: { ns: namespace, plural },
    body,
    query: { acceptLoss },
  });
}
