/** Requests that the agent itself refuses. */

import type { Clock } from '../../../base/clock.ts';
import { BelayError } from '../../../base/error.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded } from '../../../system/clock.ts';
import type { ClientPool } from '../../core/database/mongo.ts';
import type { Refusal } from '../../core/database/refusals.ts';
import { isWritablePrimary } from './members.ts';

const NEVER_ABORTED = new AbortController().signal;

/** `answered`: the member was reachable when it was last observed. */
export async function refuseIfPrimary(
  config: MemberGoalConfig,
  clients: ClientPool,
  clock: Clock,
  answered: boolean,
): Promise<void> {
  const context = { config, clients, signal: NEVER_ABORTED };
  const isPrimary = await bounded(clock, isWritablePrimary(context)).catch(() => null);
  if (isPrimary === true)
    throw new BelayError('MemberIsPrimary', `${config.member} has become primary and must step down first`);
  if (isPrimary === null && answered)
    throw new BelayError('MemberIsPrimary', `cannot determine whether ${config.member} is primary`);
}

export function refusedHere(codeName: string, message: string, kind: 'transient' | 'permanent'): Refusal {
  return { kind: 'refused', code: null, codeName, message, class: kind };
}
