/** `belay host drain`. Its only state is the Host's `unschedulable` and the Move operations, so it can be repeated. */

import type { Input, Rest } from '../../../api/client.ts';
import type { ApiObject } from '../../../api/objects.ts';
import { BelayError, ignoring, refused } from '../../../base/error.ts';
import { formatCount, type Millis } from '../../../base/units.ts';
import type { OperationSpec } from '../../../model/index.ts';
import { getObject, listAll } from '../../core/connection/client.ts';
import { type Context, inform, printResult } from '../../core/context.ts';
import { statusOf } from '../../core/display/status.ts';
import { EXIT, Exit, noChanges } from '../../core/exit.ts';
import { confirm } from '../../core/input/confirm.ts';
import { inLine } from '../../core/output.ts';
import { followed, hasEnded, outcome } from '../operations/commands.ts';
import { planText } from '../preview/display.ts';

/** Label on the moves of a drain: the uid of the Host. */
const DRAIN_LABEL = 'belay.dev/drained-host';

const CREATE = 'POST namespaces/{ns}/operations';

interface Resident {
  readonly namespace: string;
  readonly database: string;
  readonly member: string;
}

interface Report extends Resident {
  readonly state: 'Planned' | 'Moving' | 'Moved' | 'NotMoved';
  readonly message: string;
}

const setUnschedulable = ({ client }: Context, name: string, unschedulable: boolean): Promise<ApiObject> =>
  client.call('PATCH namespaces/{ns}/hosts/{name}', {
    params: { ns: 'default', name },
    body: { spec: { unschedulable } },
  });

export async function drain(
  context: Context,
  name: string,
  options: { readonly plan?: boolean; readonly yes?: boolean; readonly timeout: Millis },
): Promise<void> {
  const host = await getObject(context.client, 'hosts', 'default', name);
  const plans: Report[] = [];
  for (const resident of await residentsOf(context, host))
    plans.push(await reported(resident, preview(context, host, resident)));
  if (options.plan) {
    await finish(context, name, plans, `${formatCount(plans.length, 'member')} on host ${name}`);
    if (plans.length === 0 && host.spec.unschedulable) throw noChanges();
    return;
  }
  for (const plan of plans) inform(context, textOf(plan));
  if (!options.yes && plans.length > 0)
    await confirm(
      context,
      `moves ${formatCount(plans.length, 'member')} off host ${name}`,
      'add --yes to confirm',
    );
  await setUnschedulable(context, name, true);
  inform(context, `host ${name} is unschedulable; if interrupted, repeat this command or add --undo`);
  const reports = await moveAll(context, name, options.timeout);
  const left = reports.filter(({ state }) => state !== 'Moved').length;
  const summary =
    left === 0 ? 'is drained' : `still has ${formatCount(left, 'member')} and stays unschedulable`;
  return finish(context, name, reports, `host ${name} ${summary}`);
}

/** One initial sync at a time. The host is listed again at the end, for members that were being placed on it. */
async function moveAll(context: Context, name: string, timeoutMillis: Millis): Promise<readonly Report[]> {
  const reports: Report[] = [];
  let queue: Resident[] = [];
  for (;;) {
    const host = await getObject(context.client, 'hosts', 'default', name);
    if (!host.spec.unschedulable)
      throw refused(`the drain has stopped because host ${name} is schedulable again`);
    if (queue.length === 0)
      queue = (await residentsOf(context, host)).filter(
        ({ namespace, member }) =>
          !reports.some((done) => done.namespace === namespace && done.member === member),
      );
    const next = queue.shift();
    if (next === undefined) return reports;
    reports.push(await reported(next, move(context, host, next, timeoutMillis)));
  }
}

async function residentsOf(context: Context, host: ApiObject<'Host'>): Promise<readonly Resident[]> {
  const residents = new Map<string, Resident>();
  const add = (namespace: string, database = '', member = ''): unknown =>
    residents.set(`${namespace}/${member}`, { namespace, database, member });
  // A member leaves the status before its move has finished.
  for (const { metadata, spec } of await unfinishedMoves(context, host))
    add(metadata.namespace, spec.mongodbResourceRef.name, memberOf(spec));
  const namespaces = (host.status?.members ?? []).map((member) => member.replace(/\/.*/, ''));
  for (const namespace of new Set(namespaces))
    for (const { metadata, status } of await listAll(context.client, 'mongodb', namespace))
      for (const member of status?.members ?? [])
        if (member.hostName === host.metadata.name && !member.external)
          add(namespace, metadata.name, member.name);
  return [...residents.values()];
}

const memberOf = (spec: OperationSpec): string | undefined => ('member' in spec ? spec.member : undefined);

async function unfinishedMoves(
  { client }: Context,
  host: ApiObject,
): Promise<readonly ApiObject<'Operation'>[]> {
  const moves = await listAll(client, 'operations', null, `${DRAIN_LABEL}=${host.metadata.uid}`);
  return moves.filter((operation) => !hasEnded(operation));
}

const unfinishedMove = async (
  context: Context,
  host: ApiObject,
  { namespace, member }: Resident,
): Promise<ApiObject | undefined> =>
  (await unfinishedMoves(context, host)).find(
    ({ metadata, spec }) => metadata.namespace === namespace && memberOf(spec) === member,
  );

async function moveRequest(
  { client }: Context,
  host: ApiObject,
  { namespace, database, member }: Resident,
): Promise<Input<Rest[typeof CREATE]>> {
  const { spec } = await getObject(client, 'mongodb', namespace, database);
  // The move would wait indefinitely and hold up the other members.
  const stopped = (['suspend', 'paused'] as const).find((field) => spec[field]);
  if (stopped !== undefined) throw refused(`spec.${stopped} of ${database} is true`);
  const body = {
    metadata: { labels: { [DRAIN_LABEL]: host.metadata.uid } },
    spec: { type: 'Move', member, mongodbResourceRef: { name: database } },
  };
  return { params: { ns: namespace }, body };
}

async function preview(context: Context, host: ApiObject, resident: Resident): Promise<Report> {
  const running = await unfinishedMove(context, host, resident);
  if (running !== undefined) return { ...resident, state: 'Moving', message: outcome(running) };
  const request = await moveRequest(context, host, resident);
  const plan = await context.client.call(CREATE, { ...request, query: { dryRun: 'plan' } });
  return { ...resident, state: 'Planned', message: planText(plan) };
}

async function move(
  context: Context,
  host: ApiObject,
  resident: Resident,
  timeoutMillis: Millis,
): Promise<Report> {
  const { metadata } =
    (await unfinishedMove(context, host, resident)) ??
    (await context.client.call(CREATE, await moveRequest(context, host, resident)));
  const ended = await followed({ ...context, namespace: resident.namespace }, metadata.name, timeoutMillis);
  return {
    ...resident,
    state: statusOf(ended).state === 'Succeeded' ? 'Moved' : 'NotMoved',
    message: outcome(ended),
  };
}

/** A member that cannot move does not stop the others. */
const reported = (resident: Resident, work: Promise<Report>): Promise<Report> =>
  work.catch((failure: unknown) => {
    if (failure instanceof BelayError && ['Refused', 'BeingDeleted', 'NotFound'].includes(failure.code))
      return { ...resident, state: 'NotMoved', message: failure.message };
    throw failure;
  });

const textOf = ({ namespace, member, state, message }: Report): string =>
  `${namespace}/${member}${state === 'NotMoved' ? ' cannot move' : ''}: ${state === 'Planned' ? message : inLine(message)}`;

async function finish(
  context: Context,
  host: string,
  members: readonly Report[],
  summary: string,
): Promise<void> {
  await printResult(context, { host, members }, [...members.map(textOf), summary].join('\n'));
  if (members.some(({ state }) => state === 'NotMoved')) throw new Exit(EXIT.refused);
}

/** Members that have already moved stay on their new hosts. */
export async function undoDrain(context: Context, name: string): Promise<void> {
  const moves = await unfinishedMoves(context, await setUnschedulable(context, name, false));
  for (const { metadata } of moves)
    await context.client
      .call('POST namespaces/{ns}/operations/{name}/cancel', {
        params: { ns: metadata.namespace, name: metadata.name },
      })
      // The move has just ended.
      .catch(ignoring('Refused'));
  const cancelling = moves.map(({ metadata }) => metadata.name);
  const lines = [
    ...cancelling.map((operation) => `operations/${operation}: cancellation requested`),
    `host ${name} is schedulable`,
  ];
  await printResult(context, { host: name, cancelling }, lines.join('\n'));
}
