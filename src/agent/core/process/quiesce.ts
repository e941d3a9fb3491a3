import { permanent } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import type { DatabaseFacts } from '../../../protocol/facts.ts';

/** The server's own default. The agent's stop timeout is sized for it, so it is also the maximum. */
export const DEFAULT_QUIESCE: Millis = 15_000;

/** `BELAY_QUIESCE_MILLIS`: how long this host's members quiesce before they shut down. Null when it is not set. */
export function quiesceMillis(env: NodeJS.ProcessEnv = process.env): Millis | null {
  const text = env['BELAY_QUIESCE_MILLIS'] ?? '';
  if (text === '') return null;
  if (/^\d+$/.test(text) && Number(text) <= DEFAULT_QUIESCE) return Number(text);
  throw permanent(
    'Malformed',
    `BELAY_QUIESCE_MILLIS must be a whole number from 0 to ${DEFAULT_QUIESCE}`,
    'Correct or unset the variable, and start the agent again.',
  );
}

export const QUIESCE_PARAMETER = 'shutdownTimeoutMillisForSignaledShutdown';

/** No other member can become primary. Quiesce mode lets clients move to such a member, so it would only prolong the outage. */
export function isLoneMember(database: DatabaseFacts | null): boolean {
  if (database?.kind !== 'reachable' || database.config === null) return false;
  const { members } = database.config;
  const electable = members.filter(({ priority }) => priority > 0);
  return members.length === 1 || (database.writablePrimary && electable.length === 1);
}
