/**
 * With chained replication, a secondary may replicate from the member that is about to restart. It would need a second or two
 * to find another sync source, and majority writes would pause for that long. So such secondaries are pointed at the primary
 * first, while this member still acknowledges writes. `replSetSyncFrom` is temporary and changes no configuration.
 */
import type { Db } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { pause } from '../../../base/clock.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import type { DatabaseFacts } from '../../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded } from '../../../system/clock.ts';
import { clientCertificate, dropClient, internalLogin, openClient } from './mongo.ts';

const PRIMARY = 1;
const SECONDARY = 2;
const POLL_INTERVAL: Millis = 100;
/** The restart is never delayed by more than this. */
const TIMEOUT: Millis = 3 * SECOND;

/** Best effort; never rejects. `self` is the `host:port` of the member that restarts, `facts` its latest observation. */
export async function redirectSecondaries(
  config: MemberGoalConfig,
  self: string,
  facts: DatabaseFacts | null,
  clock: Clock,
): Promise<void> {
  if (facts?.kind !== 'reachable' || facts.state !== 'SECONDARY') return;
  const peers = facts.config?.members.filter(({ host, votes }) => votes > 0 && host !== self) ?? [];
  // Connects as the members do, which works in every phase of a TLS transition.
  const caPem = config.tlsMode === 'preferTLS' || config.tlsMode === 'requireTLS' ? config.caPem : null;
  let over = false;
  // Taken from the peers' own answers: after a stepdown, a secondary may not know the new primary yet.
  let primary: string | null = null;

  async function redirect(host: string, admin: Db): Promise<void> {
    let asked = false;
    while (!over) {
      const { myState, syncSourceHost: source } = await admin.command({ replSetGetStatus: 1 });
      if (myState === PRIMARY) primary = host;
      if (over || myState !== SECONDARY || (source !== self && source !== '')) return;
      if (!asked && primary !== null) {
        await admin.command({ replSetSyncFrom: primary });
        asked = true;
      }
      await pause(clock, POLL_INTERVAL);
    }
  }

  await Promise.allSettled(
    peers.map(async ({ host }) => {
      const client = openClient({ peer: host, caPem, ...clientCertificate(config) }, internalLogin(config));
      await bounded(clock, redirect(host, client.db('admin')), TIMEOUT).finally(() => dropClient(client));
    }),
  );
  over = true;
}
