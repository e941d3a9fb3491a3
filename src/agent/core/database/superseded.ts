/**
 * Recognizes, without a control plane, that a member has missed a restore. A majority of such members would otherwise
 * elect a primary for the replaced data.
 */
import type { Document } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { codeOf } from '../../../driver/command.ts';
import { EPOCH_STEP } from '../../../protocol/dataDirectory.ts';
import type { DatabaseFacts } from '../../../protocol/facts.ts';
import type { Login, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded } from '../../../system/clock.ts';
import { clientCertificate, dropClient, endpointOf, internalLogin, openClient } from './mongo.ts';

/** AuthenticationFailed. Some releases refuse a certificate with BadValue or UserNotFound instead. */
const LOGIN_REFUSED: readonly (number | null)[] = [18, 2, 11];

/** A peer that refuses this member's credentials, and a term that only a later switch of data directories explains. */
export async function findNewerGeneration(
  config: MemberGoalConfig,
  facts: DatabaseFacts | null,
  clock: Clock,
): Promise<string | undefined> {
  const { caPem } = endpointOf(config);
  // Without TLS, the peer could be any database that has taken the port.
  if (facts?.kind !== 'reachable' || facts.term === null || config.role !== 'replicaSet' || caPem === null)
    return undefined;
  const threshold = Math.max(facts.term, config.data?.epoch ?? 0) + EPOCH_STEP / 2;
  const ask = (peer: string, login: Login | null): Promise<Document> => {
    const client = openClient({ peer, caPem, ...clientCertificate(config) }, login);
    return bounded(clock, client.db('admin').command({ hello: 1 })).finally(() => dropClient(client));
  };
  const check = async (peer: string): Promise<string | undefined> => {
    const { setName, lastWrite } = await ask(peer, null).catch((): Document => ({}));
    if (setName !== config.replicaSet || Number(lastWrite?.opTime?.t ?? 0) < threshold) return undefined;
    const code = await ask(peer, internalLogin(config)).then(() => null, codeOf);
    return LOGIN_REFUSED.includes(code) ? peer : undefined;
  };
  const found = await Promise.all(
    facts.peers.filter(({ healthy }) => !healthy).map(({ host }) => check(host)),
  );
  return found.find((peer) => peer !== undefined);
}
