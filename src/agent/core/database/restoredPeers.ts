/**
 * Finds the peers that a restore has given other data. A majority of members that missed the restore would otherwise
 * elect a primary for the replaced data.
 */
import type { Document } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { codeOf } from '../../../driver/command.ts';
import type { Reachable } from '../../../protocol/facts.ts';
import type { Login, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded } from '../../../system/clock.ts';
import { clientCertificate, dropClient, endpointOf, internalLogin, openClient } from './mongo.ts';

/** AuthenticationFailed. Some releases refuse a certificate with BadValue or UserNotFound instead. */
const LOGIN_REFUSED: readonly (number | null)[] = [18, 2, 11];

interface RestoredPeer {
  readonly peer: string;
  /** Of its last write. */
  readonly term: number;
}

/** The unhealthy peers whose last write has a term that `isLater`, and that refuse this member's credentials. */
export async function restoredPeers(
  config: MemberGoalConfig,
  { peers }: Reachable,
  clock: Clock,
  isLater: (term: number) => boolean,
): Promise<readonly RestoredPeer[]> {
  const { caPem } = endpointOf(config);
  // Without TLS, the peer could be any database that has taken the port.
  if (config.role !== 'replicaSet' || caPem === null) return [];
  const ask = (peer: string, login: Login | null): Promise<Document> => {
    const client = openClient({ peer, caPem, ...clientCertificate(config) }, login);
    return bounded(clock, client.db('admin').command({ hello: 1 })).finally(() => dropClient(client));
  };
  const check = async (peer: string): Promise<readonly RestoredPeer[]> => {
    const { setName, lastWrite } = await ask(peer, null).catch((): Document => ({}));
    const term = Number(lastWrite?.opTime?.t ?? 0);
    if (setName !== config.replicaSet || !isLater(term)) return [];
    const code = await ask(peer, internalLogin(config)).then(() => null, codeOf);
    return LOGIN_REFUSED.includes(code) ? [{ peer, term }] : [];
  };
  const found = await Promise.all(peers.filter(({ healthy }) => !healthy).map(({ host }) => check(host)));
  return found.flat();
}
