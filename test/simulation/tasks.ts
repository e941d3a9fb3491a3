/** Draws the maintenance tasks of a scenario. */
import type { Rng } from '../../src/base/rng.ts';
import { type Millis, SECOND } from '../../src/base/units.ts';

export interface TaskPlan {
  readonly name: string;
  readonly owner: string;
  readonly at: Millis;
  /** Whether `names` are hosts or members. */
  readonly scope: 'hosts' | 'members';
  readonly names: readonly string[];
  readonly mode: 'strong' | 'weak' | 'smart' | 'force';
  /** Belay's own locks have 100. */
  readonly priority: number;
  /** The duration of each lock. */
  readonly duration: Millis;
  /** The locks form one group. */
  readonly together: boolean;
  readonly maxInFlight: number;
  readonly stepDown: boolean;
  /** A dry run precedes the request. */
  readonly dry: boolean;
  /** What is done under each lock, and how long it takes. */
  readonly work: 'reboot' | 'kill' | 'inspect';
  readonly workMillis: Millis;
  /** How the locks end. With `expire`, they are never released. */
  readonly end: 'complete' | 'drop' | 'expire';
  /** A task that still waits after this time is deleted. */
  readonly patience: Millis;
}

export interface TaskContext {
  readonly hosts: readonly string[];
  readonly clusters: readonly { readonly name: string; readonly members: number }[];
  readonly faultsEndAt: Millis;
}

/** Tasks begin after the first members exist. */
export function drawTasks(rng: Rng, { hosts, clusters, faultsEndAt }: TaskContext): readonly TaskPlan[] {
  const count = 1 + rng.below(4);
  let last: Millis = 0;
  const tasks = Array.from({ length: count }, (_, index): TaskPlan => {
    // Simultaneous tasks may reach two control planes.
    const alone = index === 0 || rng.chance(0.6);
    last = Math.min(faultsEndAt - 100, alone ? 4 * SECOND + rng.below(faultsEndAt) : last + rng.below(10));
    const scope = clusters.length === 0 || rng.chance(0.8) ? 'hosts' : 'members';
    const all =
      scope === 'hosts'
        ? hosts
        : clusters.flatMap(({ name, members }) => Array.from({ length: members }, (_m, i) => `${name}-${i}`));
    const workMillis = 500 + rng.below(rng.chance(0.5) ? 4 * SECOND : 20 * SECOND);
    return {
      name: `work${index}`,
      owner: rng.pick(['eve', 'bob']),
      at: last,
      scope,
      names: shuffled(rng, all).slice(0, rng.chance(0.4) ? 1 : 1 + rng.below(all.length)),
      mode: rng.pick(['strong', 'strong', 'strong', 'weak', 'smart', 'force']),
      priority: rng.pick([-10, 0, 0, 0, 5, 100]),
      duration: workMillis + 8 * SECOND + rng.below(30 * SECOND),
      together: rng.chance(0.15),
      maxInFlight: rng.chance(0.5) ? 1 : 0,
      stepDown: rng.chance(0.4),
      dry: rng.chance(0.3),
      work: rng.pick(['reboot', 'reboot', 'kill', 'inspect']),
      workMillis,
      end: rng.pick(['complete', 'complete', 'drop', 'expire']),
      patience: 10 * SECOND + rng.below(50 * SECOND),
    };
  });
  return tasks.sort((a, b) => a.at - b.at);
}

const shuffled = <T>(rng: Rng, items: readonly T[]): readonly T[] =>
  items
    .map((item) => ({ item, order: rng.next() }))
    .sort((a, b) => a.order - b.order)
    .map(({ item }) => item);
