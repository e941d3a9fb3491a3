/** Reports `OriginalRunning` if the original of a recovered database appears again. */

import { waitingPeriod } from '../../../base/periods.ts';
import { DAY, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import type { Engine } from '../../../engine/engine.ts';
import type { TaskRun } from '../../../engine/tasks.ts';
import type { Recovered } from '../../../mongodb/plan/core/clientState.ts';
import { addressesIn } from '../../../mongodb/plan/protection/recovery/applications.ts';
import { type OriginalSigns, signsOf } from '../../../mongodb/plan/protection/recovery/taskResults.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import { abortable } from '../../../system/clock.ts';
import type { ApiDeps } from '../../deps.ts';
import { stateOf } from '../../objects/scene.ts';
import { foreignAddresses, savedUntil } from './original.ts';

interface Deps extends Pick<ApiDeps, 'store' | 'storages' | 'agents' | 'informer' | 'clock'> {
  readonly engine: Pick<Engine, 'tasks'>;
}

type Original = NonNullable<Recovered['original']>;

const INTERVAL: Millis = waitingPeriod(MINUTE);
const WATCHED_FOR: Millis = 30 * DAY;
/** How long the archive's growth counts as a sign, because an idle archive grows only now and then. */
const GROWTH_COUNTS_FOR: Millis = waitingPeriod(15 * MINUTE);
const LISTINGS_PER_STORAGE = 4;
const HELLO_TIMEOUT: Millis = 3 * SECOND;

/**
 * Whether the original answers at an address. Another server may have the address by now, so it must
 * show the original's CA and the name of its replica set.
 */
async function isOriginal(
  deps: Deps,
  address: string,
  { caPem, connectionString }: Original,
): Promise<boolean> {
  const { MongoClient } = await import('mongodb');
  const options = new URLSearchParams(connectionString?.split('?')[1]);
  const client = new MongoClient(`mongodb://${address}`, {
    directConnection: true,
    serverSelectionTimeoutMS: HELLO_TIMEOUT,
    socketTimeoutMS: HELLO_TIMEOUT,
    connectTimeoutMS: HELLO_TIMEOUT,
    ...(caPem && { tls: true, ca: caPem }),
  });
  const hello = await client
    .db('admin')
    .command({ hello: 1 })
    .catch(() => null);
  await client.close();
  if (hello === null || (hello['setName'] ?? null) !== options.get('replicaSet')) return false;
  // The old name may now lead to a recovered member.
  return foreignAddresses(deps, [hello['me'] ?? address]).length > 0;
}

/** Adds the task that watches for the originals. Call it before the engine opens. */
export function watchOriginals(deps: Deps): void {
  const { engine, clock } = deps;
  engine.tasks.add({
    name: 'original',
    kind: 'MongoDB',
    parts: ({ metadata, results }) =>
      clock.now() - Date.parse(metadata.creationTimestamp) < WATCHED_FOR ||
      signsOf(results?.original).length > 0
        ? ['']
        : [],
    firstRunAt: () => clock.now() + INTERVAL,
    run: (run) => check(deps, run),
  });
}

/** Updates the signs after a listing. `until` is the end of the archive in a listing, which is 0 for an empty directory. */
function afterListing(last: OriginalSigns, until: Millis, now: Millis): OriginalSigns {
  const { archivedUntil } = last;
  const grewAt = (archivedUntil && until > archivedUntil) || last.grewAt === null ? now : last.grewAt;
  const isRecent = grewAt !== undefined && now - grewAt < GROWTH_COUNTS_FOR;
  return {
    ...last,
    archivedUntil: Math.max(until, archivedUntil ?? 0),
    grewAt: isRecent ? Math.min(grewAt, now) : undefined,
  };
}

async function check(
  deps: Deps,
  { object, signal, takeSlot, save }: TaskRun<'MongoDB'>,
): Promise<Millis | null> {
  const { informer, clock } = deps;
  const state = await stateOf(deps, desiredFrom(object));
  const original = state.clients?.recovered?.original;
  if (original === undefined) return state.phase === 'running' ? null : clock.now() + INTERVAL;
  const { directory, storage: name } = original;
  const storage = informer.get({ kind: 'BackupStorage', namespace: object.metadata.namespace, name });
  if (storage && !takeSlot(storage.metadata.uid, LISTINGS_PER_STORAGE)) return null;
  // A failed listing says nothing about the archive, and the other signs still count.
  const until = storage ? await abortable(savedUntil(deps, storage, directory), signal).catch(() => null) : 0;
  const answering: string[] = [];
  for (const address of foreignAddresses(deps, addressesIn(original.connectionString ?? '')))
    if (await abortable(isOriginal(deps, address, original), signal)) answering.push(address);
  const signs = { ...object.results?.original, directory, answering };
  await save({ original: until === null ? signs : afterListing(signs, until, clock.now()) });
  return clock.now() + INTERVAL;
}
