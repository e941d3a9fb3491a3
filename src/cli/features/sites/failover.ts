/** `belay site failover`: forces the replica sets that need it, and makes the site the last choice of every database. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiObject } from '../../../api/objects.ts';
import type { DatabaseFailover, FailoverPlan, ReplicaSetFailover } from '../../../api/sites.ts';
import { asBelayError, refused } from '../../../base/error.ts';
import { judgeLosses, refuseLosses } from '../../../base/losses.ts';
import { formatList, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { lossesOf } from '../../../mongodb/plan/losses/losses.ts';
import { getObject } from '../../core/connection/client.ts';
import { type Context, inform, printData, structured } from '../../core/context.ts';
import { EXIT, Exit, noChanges } from '../../core/exit.ts';
import { confirm } from '../../core/input/confirm.ts';
import type { LossOptions } from '../../core/input/losses.ts';
import { inLine } from '../../core/output.ts';
import { requestOperation } from '../operations/commands.ts';
import { apply } from '../resources/apply.ts';

type Spec = ApiObject<'MongoDB'>['spec'];

interface Options extends LossOptions {
  readonly plan?: boolean;
  readonly filename?: readonly string[];
  readonly evenIfWriting?: boolean;
  readonly timeout: Millis;
}

/** Covers the time until a silent agent counts as disconnected or a new control plane has its agents, and an election. */
const SETTLE_LIMIT: Millis = 2 * MINUTE;
const FORCE = { type: 'ForceReconfig', acknowledge: 'LoseUnreplicatedWrites' };

const VERBS: Readonly<Record<ReplicaSetFailover['action'], string>> = {
  None: 'is not forced',
  Force: 'is forced',
  Wait: 'cannot be forced yet',
  Impossible: 'cannot fail over',
};

const has = (
  { replicaSets }: DatabaseFailover,
  ...actions: readonly ReplicaSetFailover['action'][]
): boolean => replicaSets.some(({ action }) => actions.includes(action));

const fullName = ({ namespace, name }: DatabaseFailover): string => `${namespace}/${name}`;

async function settledPlan(context: Context, site: string): Promise<FailoverPlan> {
  const end = performance.now() + SETTLE_LIMIT;
  for (let attempt = 0; ; attempt++) {
    const plan = await context.client.call('GET sites/{site}/failover-plan', {
      params: { site },
      signal: AbortSignal.timeout(2 * MINUTE),
    });
    const waiting = plan.databases.filter((database) => has(database, 'Wait'));
    if (waiting.length === 0 || performance.now() > end) return plan;
    if (attempt === 0) inform(context, `waiting for the members of ${formatList(waiting.map(fullName))}`);
    await sleep(SECOND);
  }
}

function print({ terminal }: Context, { databases }: FailoverPlan): void {
  for (const database of databases) {
    const lines = [
      ...database.replicaSets.map(({ name, action, message }) => `${name} ${VERBS[action]}: ${message}`),
      ...database.notes,
      ...database.stillWriting.map((sign) => `the site still writes: ${sign}`),
    ];
    terminal.out([`${fullName(database)}:`, ...lines.map((line) => `  ${inLine(line)}`)].join('\n'));
  }
}

async function checkConsent(
  context: Context,
  { site, databases }: FailoverPlan,
  options: Options,
): Promise<void> {
  const losses = databases.flatMap((database) =>
    lossesOf({
      type: 'Abandon',
      subject: `${fullName(database)} in site ${site}`,
      signs: database.stillWriting,
      remedy: 'repair the network or stop that site; to give up its writes, add --even-if-writing',
    }),
  );
  refuseLosses(judgeLosses(losses, options), 'OriginalRunning');
  const paused = databases.filter((database) => database.paused);
  if (paused.length > 0 && options.filename === undefined)
    throw refused(
      `these databases are paused: ${formatList(paused.map(fullName))}`,
      'pass their current files with -f',
    );
  const forced = databases.filter((database) => has(database, 'Force'));
  if (!options.yes && forced.length > 0)
    await confirm(
      context,
      `gives up the writes to ${formatList(forced.map(fullName))} that only site ${site} has`,
      'add --yes',
    );
}

/** `spec.sites` with the site last; null if it needs no change. The operator owns the spec of a database on Kubernetes. */
function withSiteLast(spec: Spec, site: string): readonly { readonly name: string }[] | null {
  const before = ('sites' in spec && spec.sites) || [];
  const sites = before.toSorted((a, b) => Number(a.name === site) - Number(b.name === site));
  return spec.kubernetes || sites.every((each, index) => each === before[index]) ? null : sites;
}

async function hasSteps({ client }: Context, { site, databases }: FailoverPlan): Promise<boolean> {
  for (const database of databases) {
    if (has(database, 'Force') || database.paused) return true;
    const { spec } = await getObject(client, 'mongodb', database.namespace, database.name);
    if (withSiteLast(spec, site) !== null) return true;
  }
  return false;
}

/** The primary then stays away from the site when it returns. */
async function putLast(
  { client, terminal }: Context,
  database: DatabaseFailover,
  site: string,
): Promise<void> {
  const { namespace: ns, name } = database;
  const { spec } = await getObject(client, 'mongodb', ns, name);
  if (spec.paused) throw refused('it is paused', 'pass its current file with -f');
  const sites = withSiteLast(spec, site);
  if (sites === null) return;
  await client.call('PATCH namespaces/{ns}/mongodb/{name}', {
    params: { ns, name },
    body: { spec: { sites } },
  });
  terminal.err(inLine(`${fullName(database)} now prefers ${sites.map((each) => each.name).join(', ')}`));
}

/** Returns whether it has succeeded. One database's failure does not stop the others. */
async function failOver(
  context: Context,
  database: DatabaseFailover,
  site: string,
  { timeout }: Options,
): Promise<boolean> {
  try {
    if (has(database, 'Wait', 'Impossible')) throw refused('not all of its replica sets can fail over');
    await putLast(context, database, site);
    if (has(database, 'Force'))
      await requestOperation({ ...context, namespace: database.namespace }, database.name, FORCE, {
        wait: true,
        timeout,
      });
    return true;
  } catch (error) {
    const { message, fix } = asBelayError(error);
    if (!(error instanceof Exit))
      context.terminal.err(inLine(`${fullName(database)}: ${message}${fix ? `; ${fix}` : ''}`));
    return false;
  }
}

export async function failover(context: Context, site: string, options: Options): Promise<void> {
  const plan = await settledPlan(context, site);
  if (structured(context)) await printData(context, plan);
  else print(context, plan);
  if (options.plan) {
    if (plan.databases.some((database) => has(database, 'Wait', 'Impossible'))) throw new Exit(EXIT.refused);
    if (!(await hasSteps(context, plan))) throw noChanges();
    return;
  }
  await checkConsent(context, plan, options);
  // Only the plan is printed as data.
  const plain: Context = structured(context)
    ? { ...context, terminal: { ...context.terminal, out: () => {} } }
    : context;
  if (options.filename !== undefined)
    await apply(plain, { filename: options.filename, acceptLoss: options.acceptLoss });
  const results = await Promise.all(
    plan.databases.map((database) => failOver(plain, database, site, options)),
  );
  if (results.includes(false)) throw new Exit(EXIT.failed);
}
