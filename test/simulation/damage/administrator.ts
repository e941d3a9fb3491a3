/** A user who does only what `status.remedies` advises. */
import { MINUTE, type Millis } from '../../../src/base/units.ts';
import { type MongoDBStatus, validate } from '../../../src/model/index.ts';
import {
  CANCEL_ANNOTATION,
  CLUSTER_FINALIZER,
  OPERATION_FINALIZER,
  OPERATION_TARGET_LABEL,
} from '../../../src/mongodb/effects/core/names.ts';
import { KEEP_BACKUPS_ANNOTATION } from '../../../src/mongodb/plan/protection/backup/desired.ts';
import { type AdvisedRemedy, nextRemedy } from '../../support/damage/follow.ts';
import type { Simulation } from '../simulation.ts';

type Fields = Readonly<Record<string, unknown>>;

export const DATABASE = 'orders';
const FINALIZERS: Readonly<Record<string, readonly string[]>> = {
  MongoDB: [CLUSTER_FINALIZER],
  Operation: [OPERATION_FINALIZER],
};
/** The time that a status may take to reflect a remedy. */
const REPEAT_AFTER: Millis = MINUTE;

export class Administrator {
  readonly followed: (AdvisedRemedy & { readonly at: Millis })[] = [];
  readonly #sim: Simulation;
  #requests = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  async create(kind: string, name: string, spec: Fields): Promise<void> {
    const labels = kind === 'Operation' ? { [OPERATION_TARGET_LABEL]: DATABASE } : {};
    await this.#sim.userStore.create({
      ...keyOf(kind, name),
      spec: admitted(kind, name, spec),
      labels,
      finalizers: FINALIZERS[kind] ?? [],
    });
  }

  request(kind: 'Operation' | 'Backup' | 'Restore', spec: Fields = {}): Promise<void> {
    return this.create(kind, `${kind.toLowerCase()}-${this.#requests++}`, {
      mongodbResourceRef: { name: DATABASE },
      ...spec,
    });
  }

  async change(kind: string, name: string, fields: Fields): Promise<void> {
    const { userStore } = this.#sim;
    const current = await userStore.get(keyOf(kind, name));
    await userStore.update(keyOf(kind, name), {
      spec: admitted(kind, name, { ...(current?.spec as Fields), ...fields }),
    });
  }

  async deleteDatabase(): Promise<void> {
    this.#sim.log('USER', 'deletes the database');
    await this.#sim.userStore.update(keyOf('MongoDB', DATABASE), { delete: true });
  }

  /** Carries out the first possible remedy, unless it has just done so. */
  async follow(status: MongoDBStatus | null): Promise<void> {
    const { now } = this.#sim.timeline;
    const remedy = nextRemedy(status, (one) => this.#canDo(one, status));
    if (remedy === undefined) return;
    if (
      this.followed.some(
        ({ description, at }) => description === remedy.description && now - at < REPEAT_AFTER,
      )
    )
      return;
    this.#sim.log('USER', `${remedy.reason}: ${remedy.command ?? remedy.description}`);
    this.followed.push({ ...remedy, at: now });
    await this.#carryOut(remedy);
  }

  #canDo({ action, host, member }: AdvisedRemedy, status: MongoDBStatus | null): boolean {
    // A restart follows the advice to start the member's host, and needs it.
    if (action === 'RestartMembers') host ??= status?.members.find(({ name }) => name === member)?.hostName;
    return host === undefined || this.#sim.machines.get(host)?.up === (action !== 'DeclareHostLost');
  }

  #carryOut({ action, host = '', member, backup, restore, operation = '' }: AdvisedRemedy): unknown {
    const machine = this.#sim.machines.get(host);
    switch (action) {
      case 'StartAgent':
        return machine?.startAgent();
      case 'FreeDisk':
        return Object.assign(machine ?? {}, { diskFull: false });
      case 'DeclareHostLost':
        return this.change('Host', host, { lost: true });
      case 'RestartMembers':
        return this.request('Operation', { type: 'Restart', members: member === undefined ? [] : [member] });
      case 'ReplaceMember':
        return this.request('Operation', { type: 'Replace', member });
      case 'ResyncMember':
        return this.request('Operation', { type: 'Resync', member });
      case 'ForceReconfig':
        return this.request('Operation', { type: action, acknowledge: 'LoseUnreplicatedWrites' });
      case 'AcceptDataLoss':
        return this.request('Operation', { type: action });
      case 'RestoreBackup':
        return this.request('Restore', { backup });
      case 'UndoRestore':
        return this.request('Restore', { undo: restore });
      case 'DeleteDatabase':
        return this.#sim.userStore.update(keyOf('MongoDB', DATABASE), {
          annotations: { [KEEP_BACKUPS_ANNOTATION]: 'true' },
        });
      case 'CancelOperation':
        return this.#sim.userStore.update(keyOf('Operation', operation), {
          annotations: { [CANCEL_ANNOTATION]: 'administrator' },
        });
      default:
        return this.#sim.trace.fail('ADVICE', `${action} cannot repair this damage`);
    }
  }
}

const keyOf = (kind: string, name: string) => ({ kind, namespace: 'default', name });

function admitted(kind: string, name: string, spec: Fields): unknown {
  const { object, problems } = validate(
    { apiVersion: 'belay.dev/v1', kind, metadata: { name }, spec },
    { readOnlyKinds: true },
  );
  if (object === undefined) throw new Error(JSON.stringify(problems));
  return object.spec;
}
