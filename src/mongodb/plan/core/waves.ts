/**
 * A wave restarts one member in each of several shards. It begins when every mongod is healthy and all its shards are
 * ready, and the next one waits until it has recovered.
 */
import { formatList } from '../../../base/units.ts';
import type { Decision, Step } from './decisions.ts';
import { isHealthy, type MemberView } from './interpret.ts';
import { type PlannerInput, wait } from './planner.ts';
import { retryOf } from './state.ts';
import { isRouter } from './topology.ts';

type Action = Extract<Decision, { readonly kind: 'act' }>;

const isAction = (decision: Decision): decision is Action => decision.kind === 'act';
const kindOf = ({ steps }: Action): Step['kind'] | undefined => steps[0]?.kind;
const memberIn = ({ steps: [step] }: Action): string => (step && 'member' in step && step.member) || '';

const isRetry = ({ state }: PlannerInput, action: Action): boolean =>
  action.steps.some((step) =>
    retryOf(state, step.kind, step.kind === 'stepDown' ? step.replicaSet : memberIn(action)),
  );

/** The groups whose turn it is, among those with work left. */
export function currentGroups(
  { state, desired }: PlannerInput,
  remaining: readonly string[],
): readonly string[] {
  const canary = remaining.find((name) => name === state.parallelRollout?.canary);
  return canary === undefined ? remaining.slice(0, desired.maxParallelShards ?? 1) : [canary];
}

/** Routers do not count: one that is down gets its new binary only after the shards. */
export const unhealthyMongods = ({ all }: PlannerInput): readonly MemberView[] =>
  all.filter(
    (v) => v.member.stage === 'active' && !v.member.excluded && !isRouter(v.member) && !isHealthy(v, all),
  );

/** `proposals` has what each shard, or the group of routers, would do by itself. */
export function nextWave(
  input: PlannerInput,
  proposals: ReadonlyMap<string, readonly Decision[]>,
): readonly Decision[] {
  const { all } = input;
  const remaining = [...proposals].filter(([, decisions]) => decisions.length > 0).map(([name]) => name);
  const decisions = currentGroups(input, remaining).flatMap((name) => proposals.get(name) ?? []);
  const actions = decisions.filter(isAction);
  const obstacles = decisions.filter((decision) => !isAction(decision));

  // Certificates must not expire because of another shard.
  const online = actions.filter((action) => kindOf(action) === 'rotateCertificate');
  if (online.length > 0) return [...together(online), ...obstacles];

  // The change may be what repairs an unhealthy member, so that member goes alone and out of turn.
  const unhealthy = new Set(all.filter((v) => !isHealthy(v, all)).map((v) => v.member.name));
  const repair = [...proposals.values()].flat().find((d) => isAction(d) && unhealthy.has(memberIn(d)));
  if (repair !== undefined) return [repair];

  const awaited = unhealthyMongods(input).map(({ member }) => member.name);
  // A failed step must succeed before the other shards go on.
  const retries = actions.filter((action) => isRetry(input, action));
  if (awaited.length === 0 && retries.length > 0) return [...together(retries), ...obstacles];
  if (obstacles.length > 0) return obstacles;
  const detail = `further restarts are waiting for ${formatList(awaited)} to be healthy`;
  if (awaited.length > 0) return [wait('ClusterNotHealthy', detail)];

  // Step-downs wait for the shards that are behind, so that no former primary is elected again before its restart.
  const restarts = actions.filter((action) => kindOf(action) !== 'stepDown');
  return together(restarts.length > 0 ? restarts : actions);
}

/** Merges the first action with those that do the same in other shards. Other actions are planned again later. */
export function together(decisions: readonly Decision[]): readonly Decision[] {
  const actions = decisions.filter(isAction);
  const [first] = actions;
  if (first === undefined) return decisions;
  const same = actions.filter((action) => kindOf(action) === kindOf(first) && action.change === first.change);
  const merged: Action = {
    ...first,
    ...(same.length > 1 && { wave: true }),
    steps: same.flatMap(({ steps }) => steps),
    detail: first.detail.replace(memberIn(first), formatList(same.map(memberIn))),
  };
  return [merged, ...decisions.filter((decision) => !isAction(decision))];
}

/**
 * For rotations that reach every member without a restart: the first candidate, and once the first shard has finished,
 * one candidate of each of several shards.
 */
export function nextBatch<T>(
  { desired }: PlannerInput,
  candidates: readonly T[],
  shardOf: (candidate: T) => number | null,
): readonly T[] {
  const shards = candidates.map(shardOf);
  if (shards[0] === null || shards.includes(0)) return candidates.slice(0, 1);
  return candidates
    .filter((_, i) => shards[i] !== null && shards.indexOf(shards[i] ?? null) === i)
    .slice(0, desired.maxParallelShards ?? 1);
}
