/** Requests, follows and cancels operations. */

import type { Input, Rest } from '../../../api/client.ts';
import type { ApiObject } from '../../../api/objects.ts';
import type { PlanAnswer } from '../../../api/preview.ts';
import { belay } from '../../../base/commandLine.ts';
import type { Millis } from '../../../base/units.ts';
import { isOperationOver } from '../../../model/index.ts';
import { type Context, inform, warn } from '../../core/context.ts';
import { follow, named } from '../../core/display/progress.ts';
import { statusOf } from '../../core/display/status.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { confirmPurpose, type LossOptions } from '../../core/input/losses.ts';
import { resultOf, show, showResult } from '../../core/jobs.ts';
import type { WaitOptions } from '../../core/options.ts';
import { showPlans } from '../preview/commands.ts';
import { withoutKind } from './list.ts';

/** An operation's spec without its database. */
export type OperationSpec = Readonly<Record<string, unknown>> & { readonly type: string };

export interface OperationOptions extends WaitOptions, LossOptions {
  /** Only show the steps. */
  readonly plan?: boolean;
}

export const hasEnded = (object: ApiObject | null): boolean =>
  object !== null && isOperationOver(statusOf(object).state);

const CREATE = 'POST namespaces/{ns}/operations';

const requestFor = (
  { namespace }: Context,
  name: string,
  spec: OperationSpec,
): Input<Rest[typeof CREATE]> => ({
  params: { ns: namespace },
  body: { spec: { ...spec, mongodbResourceRef: { name: withoutKind(name) } } },
});

/** Throws if the control plane would refuse the operation. */
export const planOperation = (context: Context, name: string, spec: OperationSpec): Promise<PlanAnswer> =>
  context.client.call(CREATE, { ...requestFor(context, name, spec), query: { dryRun: 'plan' } });

/** Requests an operation, as `belay restart NAME` does, and follows it. Exits with 1 unless it succeeds. */
export async function requestOperation(
  context: Context,
  name: string,
  spec: OperationSpec,
  options: OperationOptions,
): Promise<void> {
  if (options.plan) return showPlans(context, [await planOperation(context, name, spec)]);
  if (spec.type === 'RaiseFCV') {
    const { warnings, losses } = await planOperation(context, name, spec);
    for (const { message } of warnings) warn(context, message);
    await confirmPurpose(context, losses, options);
  }
  if (mayKillPrimary(spec)) await warnOfLostWrites(context, name, spec);
  const requested = await context.client.call(CREATE, requestFor(context, name, spec));
  if (spec.type === 'RotateUsers' && !spec['endConnections']) noteOpenConnections(context, name, spec);
  if (!options.wait) {
    await show(context, requested, 'requested');
    return inform(context, hint(requested));
  }
  inform(context, `operations/${requested.metadata.name} requested`);
  await showResult(context, await followed(context, requested.metadata.name, options.timeout), 'Succeeded');
}

function noteOpenConnections(context: Context, name: string, { users }: OperationSpec): void {
  const selected = (users as readonly string[]).flatMap((user) => ['--user', user]);
  const command = belay(context.namespace, 'rotate', 'users', name, ...selected, '--end-connections');
  inform(context, `open connections stay logged in after a rotation; to end them: ${command}`);
}

const mayKillPrimary = ({ type, members }: OperationSpec): boolean =>
  type === 'Switchover' || (type === 'Restart' && Array.isArray(members) && members.length > 0);

/** Warns of the writes that an operation would lose. If the plan fails, the request itself reports why. */
async function warnOfLostWrites(context: Context, name: string, spec: OperationSpec): Promise<void> {
  const plan = await planOperation(context, name, spec).catch(() => null);
  for (const { verb, effect, detail } of plan?.steps ?? [])
    if (verb === 'killProcess' && effect === 'Election') warn(context, detail);
}

/** The operation's state and message on one line. */
export const outcome = (object: ApiObject): string =>
  `operations/${object.metadata.name} ${resultOf(object)}`;

const hint = ({ metadata }: ApiObject): string =>
  `wait: ${belay(metadata.namespace, 'wait', 'operation', metadata.name)}   cancel: ${belay(metadata.namespace, 'cancel', metadata.name)}`;

/** Shows progress until the operation ends. After Ctrl-C or a timeout, it keeps running. */
export async function followed(
  context: Context,
  name: string,
  timeoutMillis: Millis,
  reached: (object: ApiObject | null) => boolean = hasEnded,
): Promise<ApiObject> {
  const { namespace } = context;
  const goal = `operations/${name} to finish`;
  const hint = `operations/${name} continues in the background\n  wait     ${belay(namespace, 'wait', 'operation', name)}\n  cancel   ${belay(namespace, 'cancel', name)}`;
  const operation = named(context, 'Operation', name);
  return (await follow(context, operation, { timeoutMillis, reached, goal, hint })) as ApiObject;
}

/** Cancellation was requested, but the operation cannot stop safely now. */
export const isCancelRefused = (object: ApiObject | null): boolean => {
  if (object === null) return false;
  const { state, cancelRequested, cancellable } = statusOf(object);
  return state === 'Running' && cancelRequested === true && cancellable === false;
};

/**
 * `belay cancel OPERATION`: waits until the operation has stopped. Exits with 1 if it ended otherwise, and with 4 if
 * it cannot stop safely.
 */
export async function cancel(context: Context, word: string, options: WaitOptions): Promise<void> {
  const name = word.replace(/^(operations?|ops?)\//i, '');
  const params = { ns: context.namespace, name };
  const requested = await context.client.call('POST namespaces/{ns}/operations/{name}/cancel', { params });
  if (!options.wait) return show(context, requested, 'is being cancelled');
  const isOver = (seen: ApiObject | null): boolean => hasEnded(seen) || isCancelRefused(seen);
  const object = await followed(context, name, options.timeout, isOver);
  if (hasEnded(object)) return showResult(context, object, 'Cancelled');
  await show(context, object, statusOf(object).message ?? '');
  throw new Exit(EXIT.refused);
}
