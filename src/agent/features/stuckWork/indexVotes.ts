/** Finds the index builds that a primary has finished, and that wait for the votes of other members. */

import type { Document, MongoClient } from 'mongodb';
import { waitingPeriod } from '../../../base/periods.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { publicNamespace } from '../../../collections/collectionKind.ts';
import { timeLimit } from '../../../driver/command.ts';
import type { WaitingBuild } from '../../../protocol/stuckWork.ts';

/** Healthy members vote within moments of each other, and a restart takes a few seconds. */
const NORMAL_WAIT: Millis = waitingPeriod(20 * SECOND);
const MAX_REPORTED = 10;
/** A build is counted a moment before its entry is written, so one empty reading proves nothing. */
const EMPTY_READINGS = 2;
const WITHOUT_LARGE_SECTIONS = { wiredTiger: 0, metrics: 0, locks: 0, tcmalloc: 0, repl: 0 };

interface Waiting {
  readonly since: Millis;
  namespace?: string | undefined;
}

/** Finds index builds that wait for votes. An instance serves one process, for one term as primary. */
export class IndexVotes {
  #waiting = new Map<string, Waiting>();
  #startedBuilds: unknown;
  #emptyReadings = 0;

  /** A build may be about to wait, or to end. */
  get isBusy(): boolean {
    return this.#waiting.size > 0;
  }

  /** Only the members' own login may read the votes. It is not used while the server starts no builds. */
  async read(
    monitor: MongoClient,
    internal: () => MongoClient,
    self: string | null,
    now: Millis,
  ): Promise<readonly WaitingBuild[]> {
    const status = await monitor
      .db('admin')
      .command({ serverStatus: 1, ...WITHOUT_LARGE_SECTIONS }, timeLimit());
    const started: unknown = (status['indexBuilds'] ?? status['activeIndexBuilds'])?.total;
    if (started === undefined || started !== this.#startedBuilds) this.#emptyReadings = 0;
    this.#startedBuilds = started;
    if (this.#emptyReadings >= EMPTY_READINGS) return [];

    const builds = internal().db('config').collection('system.indexBuilds');
    const entries = await builds.find({}, { readConcern: { level: 'local' }, ...timeLimit() }).toArray();
    this.#emptyReadings = entries.length === 0 ? this.#emptyReadings + 1 : 0;
    const finished = entries.filter((entry) => entry['commitReadyMembers']?.includes(self));
    const before = this.#waiting;
    this.#waiting = new Map(
      finished.map(({ _id }) => [String(_id), before.get(String(_id)) ?? { since: now }]),
    );

    const found: WaitingBuild[] = [];
    for (const entry of finished.slice(0, MAX_REPORTED)) {
      const waiting = this.#waiting.get(String(entry._id));
      if (waiting === undefined || Math.abs(now - waiting.since) < NORMAL_WAIT) continue;
      waiting.namespace ??= await namespaceOf(internal(), entry).catch(() => undefined);
      found.push({
        ...(waiting.namespace !== undefined && { namespace: waiting.namespace }),
        indexes: entry['indexNames'],
        needsAllVoters: entry['commitQuorum'] === 'votingMembers',
        ready: entry['commitReadyMembers'].toSorted(),
      });
    }
    return found;
  }
}

/** Looks up a collection's namespace by its UUID. This reads the whole catalog, so the caller keeps the result. */
async function namespaceOf(client: MongoClient, { collectionUUID }: Document): Promise<string | undefined> {
  const pipeline = [
    { $listCatalog: {} },
    { $match: { 'md.options.uuid': collectionUUID } },
    { $project: { ns: 1 } },
  ];
  const [collection] = await client.db('admin').aggregate(pipeline, timeLimit()).toArray();
  return collection && publicNamespace(collection['ns']);
}
