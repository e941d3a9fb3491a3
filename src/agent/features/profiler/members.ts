/** The connections of a rehearsal to the live members. */

import type { MongoClient } from 'mongodb';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { timeLimit } from '../../../driver/command.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded, systemClock } from '../../../system/clock.ts';
import { dropClient, internalLogin, memberEndpoint, openClient } from '../../core/database/mongo.ts';
import { endSampling, purgeResidue } from './profiler.ts';

const END_LIMIT: Millis = 15 * SECOND;
/** The time limit for purging the samples, which takes several checkpoints for each sampled database. */
const PURGE_LIMIT: Millis = 10 * MINUTE;

export interface LiveMember {
  readonly name: string;
  readonly client: MongoClient;
}

/** Without an address, the agent's own member. */
function connect(config: MemberGoalConfig, peer?: string): MongoClient {
  return openClient(memberEndpoint(config, peer), internalLogin(config));
}

/** The agent's own member comes first. */
export function withLiveMembers<T>(
  config: MemberGoalConfig,
  members: readonly { readonly name: string; readonly address: string }[],
  work: (members: readonly LiveMember[]) => Promise<T>,
): Promise<T> {
  const peers = members.filter(({ name }) => name !== config.member);
  const live = [
    { name: config.member, client: connect(config) },
    ...peers.map(({ name, address }) => ({ name, client: connect(config, address) })),
  ];
  return work(live).finally(() => live.forEach(({ client }) => void dropClient(client)));
}

/** Restores the profiler of a member that a rehearsal samples or has sampled, and removes the samples from its data files. */
export async function endSamplingOn(
  config: MemberGoalConfig | null,
  { peer, log }: { readonly peer?: string; readonly log?: string },
): Promise<void> {
  if (config === null) return;
  const client = connect(config, peer);
  await bounded(systemClock, endSampling(client, log), END_LIMIT).finally(() => dropClient(client));
}

/** For a snapshot of the agent's own member: also removes the samples from the free space of its data files. */
export async function removeSamples(
  config: MemberGoalConfig | null,
  { log, dataPath }: { readonly log: string; readonly dataPath: string },
): Promise<void> {
  if (config === null) return;
  const client = connect(config);
  const removal = endSampling(client, log).finally(() => purgeResidue(client, dataPath));
  await bounded(systemClock, removal, PURGE_LIMIT).finally(() => dropClient(client));
}

/** For a physical backup, whose member is not known in advance. A member that does not answer cannot be that one. */
export async function endSamplingEverywhere(config: MemberGoalConfig): Promise<void> {
  const client = connect(config);
  const reply = await client
    .db('admin')
    .command({ replSetGetConfig: 1 }, timeLimit(END_LIMIT))
    .finally(() => dropClient(client));
  const members: readonly { readonly host: string }[] = reply['config'].members;
  await Promise.allSettled(members.map(({ host }) => endSamplingOn(config, { peer: host })));
}
