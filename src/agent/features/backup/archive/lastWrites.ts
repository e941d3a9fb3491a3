/** Archives a member's last writes before its process is stopped. The volume may be deleted right afterwards. */

import { asBelayError } from '../../../../base/error.ts';
import type { Log } from '../../../../base/log.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { dropClient, endpointOf, internalLogin, openClient } from '../../../core/database/mongo.ts';
import { DEFAULT_QUIESCE, quiesceMillis } from '../../../core/process/quiesce.ts';
import type { MemberStop } from '../method.ts';
import type { Archiver } from './archiver.ts';
import { type Delays, stopWrites } from './stopWrites.ts';

/** Pods that are deleted together get their signals within about this time. */
const SIGNAL_SPREAD: Millis = 3 * SECOND;

/**
 * A sharded cluster can be restored only to a point that all of its archives reach. So its primaries outlast the routers, which
 * serve until their quiesce period ends. The secondaries have the same period, and must outlast the primary's last entry.
 */
function delaysOf({ config, uncoordinated }: MemberStop): Delays {
  if (config.role === 'replicaSet' || !uncoordinated) return { asPrimary: 0, asSecondary: 0 };
  return { asPrimary: (quiesceMillis() ?? DEFAULT_QUIESCE) + SIGNAL_SPREAD, asSecondary: 2 * SIGNAL_SPREAD };
}

/** Every step has a time limit. Never rejects. */
export async function archiveLastWrites(
  archivers: readonly Archiver[],
  stop: MemberStop,
  log: Log,
): Promise<void> {
  const waiting = archivers.filter((archiver) => archiver.expectsLastWrites);
  if (waiting.length === 0) return;
  const client = openClient(endpointOf(stop.config), internalLogin(stop.config));
  try {
    const stopped = await stopWrites(client, delaysOf(stop));
    if (stopped !== null)
      await Promise.all(waiting.map((archiver) => archiver.uploadBeforeStop(client, stopped)));
  } catch (error) {
    log.warn('cannot archive the last writes', { error: asBelayError(error).message });
  } finally {
    dropClient(client);
  }
}
