import type { ApiObject } from '../../../api/objects.ts';
import { usage } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import { isOperationOver, OPERATION_STATES } from '../../../model/kinds/operationStates.ts';
import { CONDITIONS_BY_KIND, PHASES } from '../../../model/schema/meta.ts';
import { type ApiKind, type Context, printResult, targetsOf } from '../../core/context.ts';
import { follow, named } from '../../core/display/progress.ts';
import { statusOf } from '../../core/display/status.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { isJob, resultOf, show, waitForJobs } from '../../core/jobs.ts';

/**
 * `belay wait KIND NAME --for CONDITION`: `Ready`, `condition=Ready`, `condition=Ready=False`, `phase=Suspended`, `delete`;
 * `belay wait operation NAME`: until it has succeeded, or `--for` another state.
 */
export async function waitFor(
  context: Context,
  words: readonly string[],
  { for: goal, timeout: timeoutMillis }: { readonly for?: string; readonly timeout: Millis },
): Promise<void> {
  const { kind, names } = await targetsOf(words);
  if (kind.kind === 'Operation' && !/^deleted?$/i.test(goal ?? ''))
    return waitForOperations(context, names, goal ?? 'Succeeded', timeoutMillis);
  if (isJob(kind.kind) && !/^deleted?$/i.test(goal ?? ''))
    return waitForJobs(context, kind, names, goal ?? 'Succeeded', timeoutMillis);
  if (goal === undefined)
    throw usage(
      '--for is required',
      'for example: --for Ready   (--for is optional only for operations, backups, restores and drills)',
    );
  const reached = goalTest(goal);
  refuseUnknown(kind, goal);
  if (names.length === 0) throw usage(`no ${kind.plural} specified`, 'specify at least one name');
  const until = context.now() + timeoutMillis;
  for (const name of names) {
    const object = await follow(context, named(context, kind.kind, name), {
      // As in kubectl, the timeout covers all the objects.
      timeoutMillis: Math.max(1, until - context.now()),
      reached,
      obstacle: (current) => unmetCondition(goal, current),
      goal: `${goal} on ${kind.plural}/${name}`,
    });
    const reference = `${kind.plural}/${name}`;
    if (object !== null) await printResult(context, object, `${reference} ${goal}`, reference);
    else context.terminal.out(context.output === 'name' ? reference : `${reference} deleted`);
  }
}

/** A parsed value of `--for`. */
interface Goal {
  readonly form: string | undefined;
  readonly name: string;
  readonly value: string | undefined;
}

/** Null means deletion. Throws `Usage` for invalid syntax. */
function parseGoal(goal: string): Goal | null {
  if (/^deleted?$/i.test(goal)) return null;
  const [, form, name, value] = /^(?:(condition|phase)=)?([A-Za-z]+)(?:=([A-Za-z]+))?$/.exec(goal) ?? [];
  if (name !== undefined && (value === undefined || form !== 'phase')) return { form, name, value };
  throw usage(
    `invalid value for --for: ${goal}`,
    'use Ready, condition=NAME, condition=NAME=False, phase=NAME or delete',
  );
}

const equalsIgnoreCase = (a: string | undefined, b: string): boolean => a?.toLowerCase() === b.toLowerCase();

/**
 * Returns the test for a value of `--for`. A bare word is a condition or, if the object has no such condition, a
 * phase. The status of an older generation never matches (S15).
 */
export function goalTest(goal: string): (object: ApiObject | null) => boolean {
  const parsed = parseGoal(goal);
  if (parsed === null) return (object) => object === null;
  const { form, name, value } = parsed;
  const holds = (object: ApiObject): boolean => {
    const { phase, conditions = [] } = statusOf(object);
    const condition = conditions.find((c) => equalsIgnoreCase(c.type, name));
    if (form === 'phase' || (form === undefined && condition === undefined))
      return equalsIgnoreCase(phase, name);
    return condition !== undefined && equalsIgnoreCase(condition.status, value ?? 'True');
  };
  return (object) => object !== null && isCurrent(object) && holds(object);
}

/** A Ready object shows no activity, so only the awaited condition can say why the wait continues. */
function unmetCondition(goal: string, object: ApiObject): string | undefined {
  const { phase, conditions = [] } = statusOf(object);
  const { name, value = 'True' } = parseGoal(goal) ?? {};
  const unmet = conditions.find((c) => equalsIgnoreCase(name, c.type) && !equalsIgnoreCase(c.status, value));
  return phase === 'Ready' && unmet ? `${unmet.type} is ${unmet.status}: ${unmet.message}` : undefined;
}

const STATUSES = ['True', 'False', 'Unknown'];

/** Throws `Usage` for a condition or phase that the kind never has, instead of waiting until the timeout. */
function refuseUnknown(kind: ApiKind, goal: string): void {
  const parsed = parseGoal(goal);
  if (parsed === null) return;
  const { form, name, value } = parsed;
  const conditions = CONDITIONS_BY_KIND[kind.kind] ?? [];
  const isStatus = STATUSES.some((status) => equalsIgnoreCase(status, value ?? 'True'));
  const isCondition = isStatus && conditions.some((type) => equalsIgnoreCase(type, name));
  // A phase has no status: `Suspended=False` could only mean a condition.
  const isPhase = value === undefined && PHASES.some((phase) => equalsIgnoreCase(phase, name));
  if ((form !== 'phase' && isCondition) || (form !== 'condition' && isPhase)) return;
  const types = conditions.length === 0 ? [] : [`conditions: ${conditions.join(', ')}`];
  throw usage(
    `${goal} is neither a condition nor a phase of ${kind.plural}`,
    [...types, `phases: ${PHASES.join(', ')}`, 'or delete'].join('; '),
  );
}

function isCurrent(object: ApiObject): boolean {
  const { observedGeneration } = statusOf(object);
  return observedGeneration === undefined || observedGeneration === object.metadata.generation;
}

/** `belay wait operation NAME…`. Exits with 1 if an operation ends in another state than `goal`. */
async function waitForOperations(
  context: Context,
  names: readonly string[],
  goal: string,
  timeoutMillis: Millis,
): Promise<void> {
  const wanted = OPERATION_STATES.find((state) => state.toLowerCase() === goal.toLowerCase());
  if (names.length === 0 || wanted === undefined)
    throw usage(
      wanted === undefined ? `${goal} is not an operation state` : 'no operation specified',
      `states: ${OPERATION_STATES.join(', ')}; or --for delete`,
    );
  const until = context.now() + timeoutMillis;
  let failed = false;
  for (const name of names) {
    const object = await follow(context, named(context, 'Operation', name), {
      timeoutMillis: Math.max(1, until - context.now()),
      reached: (o) => o !== null && (isOperationOver(statusOf(o).state) || statusOf(o).state === wanted),
      goal: `operations/${name} to be ${wanted}`,
    });
    if (object === null) continue;
    await show(context, object, resultOf(object));
    failed ||= statusOf(object).state !== wanted;
  }
  if (failed) throw new Exit(EXIT.failed);
}
