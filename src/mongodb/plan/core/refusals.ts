/**
 * A permanently rejected step blocks until the spec or the observation changes. Some fixes cannot be observed, such as
 * a password reset in the database, so the step is also retried after `RETRY_CAP`.
 */

import { hash } from '../../../base/rng.ts';
import type { DatabaseFacts } from '../../../protocol/facts.ts';
import { stable } from './configInputs.ts';
import type { PlannerInput } from './planner.ts';
import type { Desired, Observed, ObservedMember, RetryState, State } from './types.ts';

/** Records the current fingerprint on new rejections, and makes a retry due when its fingerprint has changed. */
export function updateRefusals({ state, desired, observed }: PlannerInput): State {
  if (!state.retries.some((r) => r.refused !== undefined)) return state;
  const now = fingerprintOf(desired, observed);
  const retries = state.retries.map((retry) => bound(retry, now));
  return retries.every((retry, i) => retry === state.retries[i]) ? state : { ...state, retries };
}

function bound(retry: RetryState, now: number): RetryState {
  const { refused, ...rest } = retry;
  if (refused === undefined || refused.on === now) return retry;
  return refused.on === null ? { ...rest, refused: { on: now } } : { ...rest, nextTryAt: 0 };
}

/** A fingerprint of the possible causes of a rejection: the spec, the users and the members' reports. */
const fingerprintOf = ({ generation, deleting }: Desired, { members, users }: Observed): number =>
  hash(stable([generation, deleting, users, members.map(memberInputs)]));

function memberInputs({ name, connected, facts }: ObservedMember): unknown {
  if (!connected || facts === null) return [name, connected];
  const { configVersion, configError, process, database } = facts;
  return [name, configVersion, configError, process.kind, databaseInputs(database)];
}

function databaseInputs(database: DatabaseFacts | null): unknown {
  if (database?.kind !== 'reachable') return database?.kind ?? null;
  const { peers: _, initialSyncPercent: __, ...rest } = database;
  return rest;
}
