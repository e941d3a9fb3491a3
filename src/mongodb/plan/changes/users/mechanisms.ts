/** Which authentication mechanisms the servers offer to MongoDBUsers. */
import { enforcedMechanisms } from '../../../../model/mongodb/mechanisms.ts';
import { needsConfig } from '../../core/pendingChange.ts';
import type { Desired, State } from '../../core/types.ts';

/** Null if the servers run with their default, which is every mechanism. */
export const enablesMechanism = (desired: Desired, mechanism: string): boolean | null =>
  enforcedMechanisms(desired.mongodConfig)?.split(',').includes(mechanism) ?? null;

/**
 * MongoDB stores credentials only for the mechanisms that are enabled when a password is set. Recording that
 * SCRAM-SHA-1 has reached every member makes the planner set the passwords again.
 */
export function updateScramSha1(state: State, desired: Desired): State {
  const enabled = enablesMechanism(desired, 'SCRAM-SHA-1') === true;
  if (enabled === (state.scramSha1 === true)) return state;
  const rolling = state.members.some((m) => m.stage === 'reloading' || needsConfig(state, m));
  return enabled && rolling ? state : { ...state, scramSha1: enabled };
}
