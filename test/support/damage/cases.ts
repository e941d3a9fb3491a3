/** Seeded combinations of damage, for the deterministic simulation and for real MongoDB. */
import { makeRng, type Rng } from '../../../src/base/rng.ts';

const KINDS = [
  'hostLost',
  'volumeWiped',
  'volumeCorrupt',
  'certificateExpired',
  'diskFull',
  'frozen',
  'belayKilled',
] as const;
const EXTENTS = ['one', 'most', 'all'] as const;
const ACTIVITIES = ['idle', 'rollout', 'backup', 'restore'] as const;

export interface Damage {
  readonly kind: (typeof KINDS)[number];
  readonly extent: (typeof EXTENTS)[number];
  /** The position of the first damaged member. */
  readonly first: number;
}

export interface DamageCase {
  readonly seed: number;
  readonly sharded: boolean;
  /** The damaged replica set of a sharded cluster. */
  readonly component: 'shard' | 'config';
  readonly damages: readonly Damage[];
  readonly during: (typeof ACTIVITIES)[number];
  /** When the damage happens, as a fraction of the activity. */
  readonly progress: number;
}

/** Any 84 consecutive seeds cover every kind, extent and activity of the first damage. */
export function drawDamageCase(seed: number, sharded = false): DamageCase {
  const rng = makeRng(seed).fork('damage');
  const nth = <T>(items: readonly T[]): T => items[seed % items.length] as T;
  const more = Array.from({ length: rng.pick([0, 1, 1, 2]) }, () => drawDamage(rng));
  return {
    seed,
    sharded,
    component: rng.pick(['shard', 'config']),
    damages: [{ kind: nth(KINDS), extent: nth(EXTENTS), first: rng.below(3) }, ...more],
    during: nth(ACTIVITIES),
    progress: rng.next(),
  };
}

const drawDamage = (rng: Rng): Damage => ({
  kind: rng.pick(KINDS),
  extent: rng.pick(['one', ...EXTENTS]),
  first: rng.below(3),
});

/** The members of one replica set that the damage hits. */
export function victimsOf<T>({ extent, first }: Damage, members: readonly T[]): readonly T[] {
  const count = { one: 1, most: Math.floor(members.length / 2) + 1, all: members.length }[extent];
  return Array.from({ length: count }, (_, i) => members[(first + i) % members.length] as T);
}

export function describeCase({ sharded, component, damages, during }: DamageCase): string {
  const list = damages.map(({ kind, extent }) => `${kind} on ${extent}`).join(', ');
  return `${list} of a ${sharded ? `${component} ` : ''}replica set, ${during === 'idle' ? during : `during a ${during}`}`;
}
