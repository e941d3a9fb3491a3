/**
 * Limits the unavailable rings of YDB State Storage. One unavailable or recently started replica affects its whole
 * ring.
 */
import { formatMoment, type Millis } from '../../../base/units.ts';
import type { Ring, StateStorage } from '../layout.ts';
import { RING_SETTLE } from '../limits.ts';
import type { Blocker, Refusal } from '../types.ts';
import {
  allFreeAt,
  type CheckContext,
  holdsNode,
  namesText,
  nodeLocks,
  refuse,
  stopsTogether,
  unavailableText,
  withOwnLocks,
} from './context.ts';

type RingState = 'disabled' | 'restart' | 'settling' | 'ok';

type RingCount = Readonly<Record<RingState, number>>;

const stateOf = (ring: Ring, now: Millis): RingState => {
  if (ring.disabled) return 'disabled';
  if (ring.bad > 0) return 'restart';
  return ring.lastStart + RING_SETTLE > now ? 'settling' : 'ok';
};

/** Null if the node's ring may become unavailable. Further replicas of an unavailable ring do not count. */
export function checkRing(context: CheckContext, n: number): Refusal | null {
  const at = context.fleet.ringOf(n);
  if (at === undefined || context.mode === 'force') return null;
  const storage = context.fleet.storages[at[0]] as StateStorage;
  if (storage.rings[at[1]]?.disabled) return null;
  const count = { disabled: 0, restart: 1, settling: 0, ok: 0 };
  storage.rings.forEach((ring, r) => {
    if (r !== at[1]) count[stateOf(ring, context.now)]++;
  });
  const strong = count.restart + count.settling <= 1;
  const weak = fitsWeak(context, storage, count, strong);
  const { mode } = context;
  if (mode === 'strong' ? strong : mode === 'weak' ? weak : strong || (weak && !holdsRing(context, storage)))
    return null;
  return tooManyOnOneHost(context, storage, n) ?? tooMany(context, storage, at[1], count);
}

function fitsWeak(context: CheckContext, storage: StateStorage, count: RingCount, strong: boolean): boolean {
  const budget = Math.floor((storage.nToSelect - 1) / 2);
  if (count.restart + count.settling + count.disabled <= budget) return true;
  // With one or two rings to select the budget is 0: weak would refuse what strong allows.
  return budget === 0 && strong && !context.compat.weakRingsBelowStrong;
}

/** A final refusal if the host or atomic group covers too many rings by itself. */
function tooManyOnOneHost(context: CheckContext, storage: StateStorage, n: number): Refusal | null {
  if (context.compat.hostNodesUnseen) return null;
  const own = storage.rings.filter(
    (ring) => !ring.disabled && ring.nodes.some((m) => m === n || stopsTogether(context, m)),
  );
  const budget = Math.max(1, context.mode === 'strong' ? 1 : Math.floor((storage.nToSelect - 1) / 2));
  if (own.length <= budget) return null;
  const host = context.fleet.nodes[n]?.host;
  const along = own.flatMap((ring) => ring.nodes.filter((m) => m === n || stopsTogether(context, m)));
  const together = along.every((m) => context.fleet.nodes[m]?.host === host);
  const where = together ? 'have replicas on one host' : 'have replicas in this group';
  const fix = together ? 'use another mode' : 'request them separately, use another mode';
  const message = `${own.length} state storage rings ${where}, and ${context.mode} mode allows ${budget}; ${fix}, or use force mode (causes downtime)`;
  return refuse('DISALLOW', together ? 'TooManyOnOneHost' : 'TooManyTogether', message);
}

/** The request has already locked a replica of some ring. */
const holdsRing = (context: CheckContext, storage: StateStorage): boolean =>
  storage.rings.some((ring) => ring.bad !== 0 && ring.nodes.some((node) => holdsNode(context, node)));

function tooMany(context: CheckContext, storage: StateStorage, own: number, count: RingCount): Refusal {
  const by: Blocker[] = [];
  const parts: string[] = [];
  const unavailable: number[] = [];
  const ends: (Millis | null)[] = [];
  const of = storage.cluster === undefined ? '' : ` of ${storage.cluster}`;
  storage.rings.forEach((ring, r) => {
    const state = stateOf(ring, context.now);
    if (r === own || (state !== 'restart' && state !== 'settling')) return;
    const until = state === 'settling' ? ring.lastStart + RING_SETTLE : restartEnds(context, ring);
    ends.push(until);
    const out = ring.nodes.filter((n) => context.fleet.state(n) !== 'up' || context.fleet.nodeLocked(n));
    unavailable.push(...out);
    const nodes = ring.nodes.map((n) => context.fleet.nodes[n]?.key ?? '');
    by.push({ kind: 'ring', ring: r, state, nodes, until });
    const text =
      state === 'settling'
        ? `ring ${r}${of} restarted recently and counts as unavailable until ${formatMoment(ring.lastStart + RING_SETTLE)}`
        : `ring ${r}${of}: ${namesText(out.map((n) => unavailableText(context.fleet, n)))}`;
    parts.push(text);
  });
  const budget = context.mode === 'weak' ? Math.floor((storage.nToSelect - 1) / 2) : 1;
  const message = `too many unavailable state storage rings. Restarting rings: ${count.restart} (this one, ${own}, included). Temporary (for a 2 minutes) locked rings: ${count.settling}. Disabled rings: ${count.disabled}. Maximum allowed number of unavailable rings for this mode: ${budget}. ${parts.join('; ')}`;
  const retryAt = freeTime(ends, sparedBy(context, storage, count.disabled));
  const refusal = refuse('DISALLOW_TEMP', 'TooManyUnavailableStateStorageRings', message.trim(), by, retryAt);
  return withOwnLocks(context, nodeLocks(context, unavailable), refusal);
}

/** The number of other rings that the mode allows to be unavailable. */
function sparedBy(context: CheckContext, storage: StateStorage, disabled: number): number {
  const weak = context.mode === 'weak' || (context.mode === 'smart' && !holdsRing(context, storage));
  return weak ? Math.max(0, Math.floor((storage.nToSelect - 1) / 2) - disabled - 1) : 0;
}

/** When at most `spared` rings will still be unavailable; null if unknown. */
function freeTime(ends: readonly (Millis | null)[], spared: number): Millis | null {
  const known = ends.filter((at) => at !== null).sort((a, b) => a - b);
  return known[ends.length - spared - 1] ?? null;
}

/** When the locks of a ring's replicas end; null: a replica is down, or a lock has no end. */
function restartEnds({ fleet }: CheckContext, { nodes }: Ring): Millis | null {
  if (nodes.some((n) => fleet.state(n) !== 'up')) return null;
  return allFreeAt(nodes.flatMap((index) => fleet.refs({ kind: 'node', index })));
}
