/** Stops reconciliation and new locks on every control plane from the detection of a rollback until `belay state adopt`. */

import { pause } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import type { LeaseKeeper } from '../../../engine/leases.ts';
import { LEASE_RENEW } from '../../../engine/limits.ts';
import { ROLLBACK_SETTING } from '../../../engine/store.ts';
import type { MaintenanceService } from '../../../maintenance/service/index.ts';
import { SUPERSEDED } from '../../../protocol/fork.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Marks, noteSuccessor, successorWitness } from './marks.ts';
import { ROLLED_BACK, reportRollback, STOP, supersededText } from './report.ts';

interface Deps extends Pick<ApiDeps, 'store' | 'clock' | 'log'> {
  readonly marks: Marks;
  readonly leases: LeaseKeeper;
  readonly holder: string;
  readonly maintenance: () => Pick<MaintenanceService, 'setDisabled' | 'switchState'>;
  /** Applies the revocations that the store has lost. */
  readonly revokeAgain: () => Promise<void>;
}

export class RollbackGuard {
  readonly #deps: Deps;
  readonly #checks = new Set<Promise<void>>();
  /** Whether statuses and the maintenance service were last set for a rollback. */
  #applied: boolean | null = null;
  #applying: Promise<void> | null = null;
  #closed = false;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  issue(): string | null {
    const { marks, holder, leases } = this.#deps;
    const { last } = leases;
    return last && marks.sign({ timeline: last.timeline, holder, beat: last.beat, at: last.now });
  }

  check(host: string, mark: string): void {
    const check = this.#check(`host ${host}`, mark).finally(() => this.#checks.delete(check));
    this.#checks.add(check);
  }

  /** Checks a mark that was read from a storage. The record of a fork may be old, so its mark can only show a successor. */
  async checkStored(storage: string, mark: string): Promise<void> {
    if (await this.#deps.marks.provesSuccessor(mark)) await this.#check(`BackupStorage ${storage}`, mark);
  }

  /** Resolves when the marks of the connected agents have been checked and the result has been recorded. */
  barrier(): Promise<void> | null {
    return this.#checks.size === 0
      ? this.#applying
      : Promise.all([...this.#checks, this.#applying]).then(() => {});
  }

  onHeartbeat(): void {
    const { leases, log } = this.#deps;
    const sawLoss = leases.failure?.code === ROLLED_BACK;
    const { rolledBack } = leases;
    if (this.#applying || rolledBack === this.#applied || (leases.failure !== null && !sawLoss)) return;
    this.#applying = (rolledBack ? this.#halt(sawLoss) : this.#resume())
      .then(() => {
        this.#applied = rolledBack;
      })
      .catch((failure) =>
        log.warn('failed to record the state of the store', { error: asBelayError(failure).message }),
      )
      .finally(() => {
        this.#applying = null;
      });
  }

  close(): void {
    this.#closed = true;
  }

  async #check(witness: string, mark: string): Promise<void> {
    const { store, marks, holder, clock, log } = this.#deps;
    while (!this.#closed) {
      try {
        if (await marks.provesSuccessor(mark)) await noteSuccessor(store, witness);
        else if (!(await marks.provesRollback(mark, clock.now()))) return;
        await store.initSetting(ROLLBACK_SETTING, `${witness} shows steps that the store does not record`);
        // Fences this control plane's reconciles before its next heartbeat.
        return await store.releaseLeases(holder);
      } catch (failure) {
        log.debug('failed to check a store mark', { witness, error: asBelayError(failure).message });
        await pause(clock, LEASE_RENEW);
      }
    }
  }

  async #halt(sawLoss: boolean): Promise<void> {
    const { store, holder, maintenance, clock, log } = this.#deps;
    const evidence = sawLoss
      ? await store.initSetting(ROLLBACK_SETTING, 'it lost writes while a control plane was running')
      : await store.getSetting(ROLLBACK_SETTING);
    if (evidence === null) return;
    const fix = `${sawLoss ? 'restart this control plane, then ' : ''}run belay state adopt`;
    const witness = await successorWitness(store);
    if (witness !== null) log.error(supersededText(witness), { code: SUPERSEDED, fix: STOP });
    else
      log.error('the store went back in time; reconciliation is stopped', {
        code: ROLLED_BACK,
        evidence,
        fix,
      });
    await store.releaseLeases(holder);
    await this.#deps.revokeAgain();
    // Locks that were granted after the copy was made may still be in use.
    await maintenance().setDisabled(true, ROLLED_BACK);
    await reportRollback(store, witness === null ? { needsRestart: sawLoss } : { witness }, clock.now());
  }

  async #resume(): Promise<void> {
    const maintenance = this.#deps.maintenance();
    const { disabled, switched } = await maintenance.switchState();
    if (disabled && switched?.by === ROLLED_BACK) await maintenance.setDisabled(false, 'belay state adopt');
  }
}
