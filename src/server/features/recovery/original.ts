/** Looks for signs that the original of a database still runs, although this installation does not manage it. */

import { pause } from '../../../base/clock.ts';
import { judgeLosses, refuseLosses } from '../../../base/losses.ts';
import { DAY, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { isDedicatedHost } from '../../../channel/dedicatedHosts.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { textAt, valueAt } from '../../../model/schema/paths.ts';
import { millisOf } from '../../../model/schema/quantity.ts';
import { candidateOf } from '../../../mongodb/effects/protection/backup/catalog/imports.ts';
import { succeeded } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import { lossesOf } from '../../../mongodb/plan/losses/losses.ts';
import { reachOf } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { addressesIn } from '../../../mongodb/plan/protection/recovery/applications.ts';
import type { FoundMember } from '../../../mongodb/plan/protection/recovery/takeOver.ts';
import { deletedSourceOf } from '../../../mongodb/plan/protection/restore/cloneSpec.ts';
import { parseDirectory } from '../../../protocol/backupDirectory.ts';
import type { ApiDeps } from '../../deps.ts';
import { LIST_LIMIT, withExisting } from '../backups/service.ts';
import { unreachableFrom } from '../external/reach.ts';
import type { RecoverySource } from './source.ts';

type Deps = Pick<ApiDeps, 'store' | 'storages' | 'agents' | 'informer'>;

const DEFAULT_ARCHIVE_INTERVAL: Millis = 10 * SECOND;
/** How many upload intervals the archive is watched for. An idle replica set uploads at every sixth. */
const INTERVALS_WATCHED = 7;
const LONGEST_WATCH: Millis = 2 * MINUTE;
const WATCH_POLL: Millis = 4 * SECOND;
/** An archive that ends earlier is not watched. This allows for a clock that is set to another time zone. */
const RECENT: Millis = DAY;
const PROBING_HOSTS = 3;

export const connectedHosts = ({ agents }: Pick<Deps, 'agents'>): readonly string[] =>
  agents
    .hosts()
    .flatMap(({ connected, facts }) => (connected && !isDedicatedHost(facts.name) ? facts.name : []));

/** The members of the database that wrote to this directory, whose name has the start of its uid. */
export async function membersOnHosts(
  { agents }: Pick<Deps, 'agents'>,
  directory: string,
): Promise<readonly FoundMember[]> {
  const start = parseDirectory(directory).first.slice(-8);
  const membersOn = async (host: string): Promise<readonly FoundMember[]> =>
    (await agents.services(host)).flatMap(({ id, kind, owner }) =>
      kind === 'runtime' && owner?.clusterUid.startsWith(start)
        ? { host, marker: owner, assigned: agents.member({ host, serviceId: id })?.facts.assigned }
        : [],
    );
  return (await Promise.all(connectedHosts({ agents }).map(membersOn))).flat();
}

/** Leaves out the addresses that members of this installation have by now. */
export function foreignAddresses(
  { informer }: Pick<Deps, 'informer'>,
  addresses: readonly string[],
): readonly string[] {
  const own = informer
    .all('MongoDB')
    .filter((database) => !isWatched(database))
    .flatMap(({ status }) => status?.members ?? [])
    .flatMap(({ host, port, external }) => (external ? [] : `${host}:${port}`));
  return addresses.filter((address) => !own.includes(address));
}

/** The addresses that accept a connection. The hosts try them, because the control plane may have no route to the members. */
async function answering(deps: Deps, addresses: readonly string[]): Promise<readonly string[]> {
  const hosts = foreignAddresses(deps, addresses);
  const reachedFrom = async (host: string): Promise<readonly string[]> => {
    const silent = await unreachableFrom(deps, host, hosts);
    return hosts.filter((address) => silent?.every((each) => each.host !== address));
  };
  const probing = connectedHosts(deps).slice(0, PROBING_HOSTS);
  return [...new Set((await Promise.all(probing.map(reachedFrom))).flat())];
}

/** The signs that need no waiting. */
export async function signsOfMembers(
  deps: Deps,
  { backup, record }: RecoverySource,
): Promise<readonly string[]> {
  const members = await membersOnHosts(deps, backup.status.prefix ?? '');
  if (members.length > 0)
    return members.map(({ host, marker }) => `host ${host} has its member ${marker.member}`);
  if (typeof record === 'string') return [];
  const addresses = await answering(deps, addressesIn(record.connection.connectionString));
  return addresses.map((address) => `${address} accepts connections`);
}

/** The latest time that the backups in a directory restore, by the clock of their database. */
export async function savedUntil(
  deps: Deps,
  storage: StoredObject<'BackupStorage'>,
  directory: string,
): Promise<Millis> {
  const { storages } = deps;
  const command = { kind: 'list', storage: await storages.resolveIn(storage, directory) } as const;
  const { found } = succeeded(await storages.run(command, [], LIST_LIMIT));
  const listed = await withExisting(
    deps,
    storage,
    found.map((folder) => ({ ...folder, prefix: directory })),
  );
  return Math.max(0, ...listed.map(candidateOf).map(reachOf));
}

/** Whether the archive still grows. This compares listings with each other, so the result does not depend on two clocks. */
async function archiveGrows(deps: ApiDeps, { storage, backup, record }: RecoverySource): Promise<boolean> {
  const { clock } = deps;
  const { continuous, prefix = '' } = backup.status;
  const wasDeleted = deletedSourceOf(backup.listed.existing?.metadata.annotations) !== undefined;
  if (!continuous || wasDeleted || valueAt(storage.spec, ['asOf'])) return false;
  const first = await savedUntil(deps, storage, prefix);
  if (first < clock.now() - RECENT) return false;
  const interval = millisOf(
    textAt(record, 'database', 'spec', 'backup', 'archiveInterval'),
    DEFAULT_ARCHIVE_INTERVAL,
  );
  const deadline = clock.now() + Math.min(INTERVALS_WATCHED * interval, LONGEST_WATCH);
  while (clock.now() < deadline) {
    await pause(clock, WATCH_POLL);
    if ((await savedUntil(deps, storage, prefix)) > first) return true;
  }
  return false;
}

/** Looking for the signs can take two minutes. */
export async function refuseLivingOriginal(
  deps: ApiDeps,
  name: string,
  source: RecoverySource,
): Promise<void> {
  const members = await signsOfMembers(deps, source);
  const signs =
    members.length === 0 && (await archiveGrows(deps, source))
      ? ['its oplog archive is still growing']
      : members;
  const remedy =
    'to keep its members and all their writes, join their hosts to this installation and add --take-over; to give up the writes that the storage lacks, stop the members and add --set-is-lost';
  refuseLosses(
    judgeLosses(lossesOf({ type: 'Abandon', subject: name, signs, remedy }), {}),
    'OriginalRunning',
  );
}
