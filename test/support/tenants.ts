/** Compares collections that were restored under new names with their originals. */
import type { RecordedState } from '../../src/selftest/state.ts';

const EXPIRY = /\["expireAfterSeconds",\d+\],|,?\["expireAfterSeconds",\d+\]/;

/** The entries whose names begin with `prefix`, without that prefix. A restored copy has no expiry. */
export const stateUnder = (state: RecordedState, prefix: string): RecordedState =>
  Object.fromEntries(
    Object.entries(state)
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, value]) => [key.slice(prefix.length), value.replace(EXPIRY, '')]),
  );
