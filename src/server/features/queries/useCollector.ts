/** Reads each database's index counters every hour, and when one of its members is about to leave. */
import { asBelayError } from '../../../base/error.ts';
import { hash } from '../../../base/rng.ts';
import { HOUR, MINUTE } from '../../../base/units.ts';
import type { Agents } from '../../../channel/agents.ts';
import type { Engine } from '../../../engine/engine.ts';
import { isChangeOf } from '../../../engine/informer.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { askIndexes, holdsData } from './members.ts';
import { forgetUse, rememberUse, type UseStore } from './useRecord.ts';

const PARALLELISM = 4;
const SLOTS = HOUR / MINUTE;

interface Deps extends Pick<ApiDeps, 'clock' | 'log'> {
  readonly engine: Pick<Engine, 'informer' | 'leases'>;
  readonly store: UseStore;
  readonly agents: Pick<Agents, 'host' | 'monitor'>;
}

const leaving = (database: StoredObject<'MongoDB'> | null): string =>
  (database?.status?.members ?? [])
    .flatMap(({ name, stage, replaces }) => (stage === 'removing' ? `-${name}` : (replaces ?? [])))
    .join();

/** Returns a function that stops it. */
export function collectIndexUse({ engine, store, agents, clock, log }: Deps): () => void {
  const monitor = new AgentMonitor(agents);
  const due = new Set<string>();
  let workers = 0;
  const logFailure = (failure: unknown): void =>
    log.debug('cannot record the use of indexes', { error: asBelayError(failure).message });

  const collect = async (uid: string): Promise<void> => {
    const members = (engine.informer.byUid(uid, 'MongoDB')?.status?.members ?? []).filter(holdsData);
    const indexes = (await askIndexes(monitor, members, null)).answers.flatMap(({ value }) => value);
    if (indexes.some(({ history }) => history?.usedAt) && engine.informer.byUid(uid, 'MongoDB') !== null)
      await rememberUse(store, uid, indexes, clock.now());
  };
  const work = async (): Promise<void> => {
    for (const uid of due) {
      due.delete(uid);
      await collect(uid).catch(logFailure);
    }
    workers--;
  };
  const request = (uid: string): void => {
    if (engine.leases.fence(uid) === null) return;
    due.add(uid);
    if (workers >= PARALLELISM) return;
    workers++;
    void work();
  };

  // Spreads the databases over the minutes of an hour.
  let cancel = (): void => {};
  const arm = (): void => {
    const minute = Math.floor(clock.now() / MINUTE) + 1;
    cancel = clock.at(minute * MINUTE, () => {
      for (const { metadata } of engine.informer.all('MongoDB'))
        if (hash(metadata.uid) % SLOTS === minute % SLOTS) request(metadata.uid);
      arm();
    });
  };
  arm();
  const unwatch = engine.informer.onChange((change) => {
    if (!isChangeOf(change, 'MongoDB') || change.before === null) return;
    const { before, after } = change;
    if (after === null) forgetUse(store, before.metadata.uid).catch(logFailure);
    else if (after.metadata.deletionTimestamp === null && !['', leaving(before)].includes(leaving(after)))
      request(after.metadata.uid);
  });
  return () => {
    unwatch();
    cancel();
    due.clear();
  };
}
