/** Restores, undos and losses. The simulation switches the data, and the product continues the archive. */

import { RESTORED } from '../../../src/agent/features/backup/archive/history.ts';
import { opTimeOf } from '../../../src/backup/archive/chains.ts';
import { pointOf, type RestorePoint } from '../../../src/base/oplogPosition.ts';
import { MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import { timeOf } from '../../../src/collections/oplog/timestamp.ts';
import { storedNameOf } from '../../../src/model/kinds/backup.ts';
import type { PlannerInput } from '../../../src/mongodb/plan/core/planner.ts';
import { discoveredBackups } from '../../../src/mongodb/plan/protection/backup/catalog/discovery.ts';
import { chooseRecoverySource } from '../../../src/mongodb/plan/protection/backup/catalog/recoverySource.ts';
import {
  type Candidate,
  latestTargetOf,
  selectBackup,
} from '../../../src/mongodb/plan/protection/backup/catalog/selection.ts';
import { withBackup } from '../../../src/mongodb/plan/protection/backup/state.ts';
import type { DataOrigin } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { withRestore } from '../../../src/mongodb/plan/protection/restore/state.ts';
import { EPOCH_STEP } from '../../../src/protocol/dataDirectory.ts';
import { DATABASE, offeredTimes, type Restores, replay } from './checkers.ts';
import { type ControlPlane, storageNamed } from './controlPlane.ts';
import { untilExited } from './events.ts';
import type { Host } from './host.ts';
import type { Data } from './replicaSet.ts';
import type { Storage } from './storage.ts';
import { listed } from './storage.ts';
import { log, sleep, until, world } from './world.ts';

/** The longest backoff of a step, a lost listing and a check of the storage. */
const OFFERED_WITHIN: Millis = 30 * MINUTE;

type Origin = Pick<DataOrigin, 'prefix' | 'backup'>;

export class Switches {
  readonly #hosts: readonly Host[];
  readonly #plane: ControlPlane;
  readonly #restores: Restores;
  #kept: { readonly data: Data; readonly prefix: string } | undefined;

  constructor(hosts: readonly Host[], plane: ControlPlane, restores: Restores) {
    this.#hosts = hosts;
    this.#plane = plane;
    this.#restores = restores;
  }

  /** `meanwhile` are the faults that follow the switch. */
  async play(meanwhile: () => Promise<unknown>): Promise<void> {
    const { rng, set, trace } = world();
    const kind = rng.pick(['restore', 'loss', this.#kept ? 'undo' : 'restore'] as const);
    const storage = await this.#plane.whileIdle(async (input) => {
      log(`EVENT ${kind}`);
      await this.#stop();
      const switched =
        kind === 'restore' ? this.#restore(input) : kind === 'undo' ? this.#undo() : this.#recover();
      return switched.finally(() => this.#hosts.map((host) => host.startAgent()));
    });
    const { epoch = 0 } = this.#plane.state.restore ?? {};
    await meanwhile();
    if (storage === undefined || storage.outage !== null) return;
    const firstWrite = () => set.ledger.find(({ term, document }) => term > epoch && document['op'] === 'i');
    await until(() => firstWrite() !== undefined, OFFERED_WITHIN);
    const time = timeOf(firstWrite()!.ts) + SECOND;
    if (!(await until(() => this.#restores.offers(storage, time), OFFERED_WITHIN, 10 * SECOND)))
      trace.fail('CONTINUED', `${storage.name} does not offer the first write after the ${kind}`);
  }

  /** The agents forget their goals with the data. A kill loses the last upload. */
  async #stop(): Promise<void> {
    const isKilled = world().rng.chance(0.3);
    for (const host of this.#hosts)
      if (isKilled) host.killAgent();
      else host.shutDown('coordinated');
    await Promise.all(this.#hosts.map(untilExited));
    for (const host of this.#hosts) host.reset();
    await sleep(Math.max(2 * SECOND, world().delayedUntil - Date.now() + SECOND));
  }

  /** Each returns the storage on which the history must continue. */
  async #restore(input: PlannerInput): Promise<Storage | undefined> {
    const time = world().rng.pick(offeredTimes(input));
    const chosen = selectBackup(this.#plane.backups, { database: DATABASE, time });
    if (time === undefined || !chosen.ok) return undefined;
    this.#kept = { data: world().set.data, prefix: input.state.backupPrefix };
    return this.#load(chosen.value, { time });
  }

  async #recover(): Promise<Storage | undefined> {
    const storage = world().rng.pick(world().storages);
    const directories = await listed(storage.checkerTarget('default'), 'default/');
    const backups = directories.flatMap((each) => discoveredBackups(storage.name, '', each));
    const chosen = chooseRecoverySource({ namespace: 'default', directories, backups });
    if (!chosen.ok || chosen.value === null) return undefined;
    this.#kept = undefined;
    this.#plane.reinstall();
    this.#restores.forget();
    return this.#load(chosen.value, pointOf(latestTargetOf(chosen.value)));
  }

  async #load(backup: Candidate, point: RestorePoint | undefined): Promise<Storage> {
    const { writes, last } = await replay(backup, point);
    const epoch = this.#record({ prefix: backup.status.prefix!, backup: storedNameOf(backup.status)! });
    world().set.restore(writes, { msg: RESTORED, last: opTimeOf(last) }, epoch);
    return storageNamed(backup.status.storage);
  }

  async #undo(): Promise<Storage | undefined> {
    const { set, rng, storages } = world();
    const { data, prefix } = this.#kept!;
    const isRecent = (storage: Storage) =>
      this.#restores.offers(storage, timeOf(data.ledger.at(-1)!.ts) - 10 * SECOND);
    const storage = data.servers.every(({ overwritten }) => overwritten === 0)
      ? storages.find(isRecent)
      : undefined;
    this.#kept = { data: set.data, prefix };
    const epoch = this.#record({ prefix });
    set.switchTo(data);
    for (const host of this.#hosts) host.startAgent();
    await until(() => set.primary !== undefined, 5 * MINUTE);
    await sleep(rng.below(8 * SECOND));
    await set.raiseTerm(epoch);
    return storage;
  }

  /** Returns the new epoch. */
  #record(origin: Origin): number {
    const { state } = this.#plane;
    const [epoch, storages] = [
      (state.restore?.epoch ?? 0) + EPOCH_STEP,
      world().storages.map(({ name }) => name),
    ];
    this.#plane.state = withBackup(
      withRestore({ ...state, retries: [] }, { epoch, restoredAt: Date.now() }),
      {
        origin: { ...origin, epoch, storages, pending: storages },
      },
    );
    return epoch;
  }
}
