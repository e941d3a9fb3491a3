/** What helps against a refusal; the played agent of the deterministic world judges by it too. Pure. */

import { Redactor } from '../../../base/redact.ts';
import { isTemporaryCode } from '../../../driver/errorCodes.ts';
import type { CommandOutcome } from '../../../protocol/goalConfig.ts';

/** Authentication or privileges: only another credential helps. */
const CREDENTIALS = new Set([13, 18]);

/** The server quotes the whole command that it does not authorize, with any keys and documents in it. */
const QUOTED_COMMAND = /(?<=to execute command )\{ (\w+):.*/s;

/** Classifies a server's error. Its message reaches the status, so it keeps only the name of a quoted command. */
export function refused(code: number, codeName: string, serverMessage: string): Refusal {
  const message = new Redactor().text(serverMessage.replace(QUOTED_COMMAND, '$1'));
  const kind = CREDENTIALS.has(code) ? 'credentials' : isTemporaryCode(code) ? 'transient' : 'permanent';
  return { kind: 'refused', code, codeName, message, class: kind };
}

export type Refusal = Extract<CommandOutcome, { kind: 'refused' }>;

/**
 * A reconfiguration that was built on an older reading (103, its version is not newer): the next reading has the newer
 * configuration, so this passes by itself. Any other is as it was.
 */
export function whenStale<T extends CommandOutcome>(outcome: T): T {
  const stale =
    outcome.kind === 'refused' && outcome.code === 103 && /must be greater than/i.test(outcome.message);
  return stale ? { ...outcome, class: 'transient' } : outcome;
}
