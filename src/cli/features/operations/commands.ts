/** Requests, follows, lists and cancels operations. */

import type { ApiObject } from '../../../api/objects.ts';
import type { PlanAnswer } from '../../../api/preview.ts';
import { belay } from '../../../base/commandLine.ts';
import { hasCode, permanent } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import { isOperationOver } from '../../../model/index.ts';
import { getObject, listAll } from '../../core/connection/client.ts';
import { type Context, kindOf } from '../../core/context.ts';
import { follow } from '../../core/display/progress.ts';
import { statusOf } from '../../core/display/status.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { resultOf, show } from '../../core/jobs.ts';
import { inLine } from '../../core/output.ts';
import { showPlans } from '../preview/commands.ts';
import { get } from '../resources/get.ts';

/** An operation's spec without its database. */
export type OperationSpec = Readonly<Record<string, unknown>> & { readonly type: string };

export interface OperationOptions {
  /** Wait until the operation ends. */
  readonly wait: boolean;
  /** Only show the steps. */
  readonly plan: boolean;
  readonly timeoutMillis: Millis;
}

export const hasEnded = (object: ApiObject | null): boolean =>
  object !== null && isOperationOver(statusOf(object).state);

/** Removes the kind from `mongodb/orders` or `operations/orders-restart-x7k2`. */
const withoutKind = (word: string, kinds: RegExp): string => word.replace(kinds, '');

/** Requests an operation, as `belay restart NAME` does, and follows it. Exits with 1 unless it succeeds. */
export async function requestOperation(
  context: Context,
  name: string,
  spec: OperationSpec,
  options: OperationOptions,
): Promise<void> {
  const body = { spec: { ...spec, mongodbResourceRef: { name: withoutKind(name, /^(mongodbs?|mdb)\//i) } } };
  const route = 'POST namespaces/{ns}/operations';
  const request = { params: { ns: context.namespace }, body };
  const plan = (): Promise<PlanAnswer> =>
    context.client.call(route, { ...request, query: { dryRun: 'plan' } });
  if (options.plan) return showPlans(context, [await plan()]);
  if (spec.type === 'RaiseFCV' && !context.quiet)
    for (const { message } of (await plan()).warnings) context.terminal.err(inLine(`warning: ${message}`));
  const requested = await context.client.call(route, request);
  if (!options.wait) {
    await show(context, requested, 'requested');
    if (!context.quiet) context.terminal.err(hint(requested));
    return;
  }
  if (!context.quiet) context.terminal.err(`operations/${requested.metadata.name} requested`);
  const object = await followed(context, requested.metadata.name, options.timeoutMillis);
  await show(context, object, resultOf(object));
  if (statusOf(object).state !== 'Succeeded') throw new Exit(EXIT.failed);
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
  const kind = await kindOf('operation');
  const goal = `operations/${name} to finish`;
  try {
    const end = await follow(context, {
      kind,
      namespace: context.namespace,
      name,
      timeoutMillis,
      reached,
      goal,
    });
    if (end !== null) return end;
  } catch (failure) {
    const interrupted = failure instanceof Exit && failure.code === EXIT.interrupted;
    const timedOut = hasCode(failure, 'WaitTimedOut');
    if ((interrupted || timedOut) && !context.quiet)
      context.terminal.err(
        `operations/${name} continues in the background\n  wait     ${belay(context.namespace, 'wait', 'operation', name)}\n  cancel   ${belay(context.namespace, 'cancel', name)}`,
      );
    throw failure;
  }
  throw permanent('Deleted', `operations/${name} was deleted before it finished`);
}

/** `belay operations [NAME]`, oldest first. */
export async function operations(
  context: Context,
  name: string | undefined,
  options: { readonly watch: boolean; readonly allNamespaces: boolean },
): Promise<void> {
  const target = name === undefined ? undefined : withoutKind(name, /^(mongodbs?|mdb)\//i);
  const selector = target === undefined ? undefined : `belay.dev/mongodb=${target}`;
  if (target !== undefined && !options.watch && !options.allNamespaces) {
    const found = await listAll(context.client, 'operations', context.namespace, selector);
    // Throws `NotFound` if the database does not exist.
    if (found.length === 0) await getObject(context.client, 'mongodb', context.namespace, target);
  }
  const none = target === undefined ? undefined : `${target} has no operations`;
  return get(context, ['operations'], { ...options, selector, none });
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
export async function cancel(
  context: Context,
  word: string,
  options: { readonly wait: boolean; readonly timeoutMillis: Millis },
): Promise<void> {
  const name = withoutKind(word, /^(operations?|ops?)\//i);
  const params = { ns: context.namespace, name };
  const requested = await context.client.call('POST namespaces/{ns}/operations/{name}/cancel', { params });
  if (!options.wait) return show(context, requested, 'is being cancelled');
  const object = await followed(
    context,
    name,
    options.timeoutMillis,
    (seen) => hasEnded(seen) || isCancelRefused(seen),
  );
  if (!hasEnded(object)) {
    await show(context, object, statusOf(object).message ?? '');
    throw new Exit(EXIT.refused);
  }
  await show(context, object, resultOf(object));
  if (statusOf(object).state !== 'Cancelled') throw new Exit(EXIT.failed);
}
