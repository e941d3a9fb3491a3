/** Seeded replica set configurations and member states for test/real/health/availability.test.ts. */
import * as fc from 'fast-check';

export type Role = 'electable' | 'passive' | 'hidden' | 'nonVoting' | 'delayedVoter' | 'delayed';
export type Fault = 'none' | 'frozen' | 'fsyncLocked' | 'recovering' | 'stopped';

export interface OracleCase {
  /** Three managed members, then optionally one that Belay does not manage. */
  readonly roles: readonly Role[];
  readonly arbiter: boolean;
  /** A configured member that never ran. */
  readonly dead: 'none' | 'voter' | 'newlyAdded';
  /** `zones` needs both zones, and only the second member is in zone b. */
  readonly w: number | 'majority' | 'zones';
  /** The states of the first and the second managed secondary. */
  readonly faults: readonly Fault[];
}

export const SETTINGS = {
  electable: { votes: 1, priority: 1 },
  passive: { votes: 1, priority: 0 },
  hidden: { votes: 1, priority: 0, hidden: true },
  nonVoting: { votes: 0, priority: 0 },
  delayedVoter: { votes: 1, priority: 0, hidden: true, secondaryDelaySecs: 3600 },
  delayed: { votes: 0, priority: 0, hidden: true, secondaryDelaySecs: 3600 },
} as const;

export const isDelayed = (role: Role): boolean => role.startsWith('delayed');

/** Majority writes work before any member is stopped. */
function isWritable({ roles, arbiter, dead }: OracleCase): boolean {
  const voters = roles.filter((role) => SETTINGS[role].votes === 1);
  const total = voters.length + Number(arbiter) + Number(dead === 'voter');
  return 2 * voters.filter((role) => !isDelayed(role)).length > total;
}

const role = fc.oneof(fc.constant<Role>('electable'), fc.constantFrom(...(Object.keys(SETTINGS) as Role[])));

const cases: fc.Arbitrary<OracleCase> = fc
  .record({
    roles: fc.array(role, { minLength: 2, maxLength: 3 }).map((rest): Role[] => ['electable', ...rest]),
    arbiter: fc.constantFrom(false, false, true),
    dead: fc.constantFrom('none', 'none', 'none', 'voter', 'newlyAdded'),
    w: fc.constantFrom<OracleCase['w']>('majority', 'majority', 1, 2, 3, 'zones'),
    faults: fc.tuple(
      fc.constantFrom<Fault>('none', 'none', 'none', 'frozen', 'fsyncLocked', 'recovering', 'stopped'),
      fc.constantFrom<Fault>('none', 'none', 'frozen'),
    ),
  })
  .filter(isWritable);

export const oracleCases = (seed: number, numRuns: number): Promise<readonly OracleCase[]> =>
  fc.sample(fc.noBias(cases), { seed, numRuns });
