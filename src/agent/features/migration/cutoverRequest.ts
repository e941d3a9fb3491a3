/** The cutover that the control plane asks a running job for, until it is withdrawn or its time is up. */

import type { Millis } from '../../../base/units.ts';
import { isLastRound, type MigrationControls, type MigrationReport } from '../../../protocol/migration.ts';
import type { MigrationProgress, SourceWrites } from '../../../protocol/migrationProgress.ts';

export class CutoverRequest {
  /** A monotonic clock. */
  readonly #now: () => Millis;
  #request: { readonly id: string; readonly deadline: Millis; readonly waitsForClients: boolean } | null =
    null;
  #state: 'active' | 'ended' | 'committed' = 'ended';
  #stage: MigrationProgress['stage'] | undefined;
  /** The request for which the run has last made the target equal. */
  #lastRoundOf: string | undefined;
  /** The last thing that the request has waited for. */
  #cause: { readonly sourceWrites?: SourceWrites; readonly error?: string } = {};

  constructor(now: () => Millis = () => performance.now()) {
    this.#now = now;
  }

  /** A request that has ended is not taken up again. */
  set(wanted: MigrationControls['cutover']): void {
    if (wanted === undefined && this.#state === 'active') this.#state = 'ended';
    if (wanted === undefined || wanted.id === this.#request?.id) return;
    const { id, timeoutMillis, waitsForClients = false } = wanted;
    this.#request = { id, deadline: this.#now() + timeoutMillis, waitsForClients };
    if (this.#state === 'ended') this.#state = 'active';
    this.#cause = {};
  }

  observe({
    stage,
    sourceWrites,
    retrying,
  }: Pick<MigrationProgress, 'stage' | 'sourceWrites' | 'retrying'>): void {
    if (this.isActive && retrying !== undefined) this.#cause = { error: retrying };
    else if (this.isActive && sourceWrites !== undefined) this.#cause = { sourceWrites };
    if (stage === 'cuttingOver' && stage !== this.#stage) this.#lastRoundOf = this.#request?.id;
    this.#stage = stage;
  }

  /**
   * From now on, the request cannot be withdrawn. Returns false if it has ended already, or if the last round was that of an
   * earlier request, after which applications may have written to the source again.
   */
  commit(): boolean {
    if (this.isActive && this.#lastRoundOf === this.#request?.id) this.#state = 'committed';
    return this.#state === 'committed';
  }

  get isActive(): boolean {
    const isOverdue = this.#now() >= (this.#request?.deadline ?? 0) && !isLastRound(this.#stage);
    if (this.#state === 'active' && isOverdue) this.#state = 'ended';
    return this.#state !== 'ended';
  }

  get waitsForClients(): boolean {
    return this.#request?.waitsForClients === true;
  }

  get report(): Pick<MigrationReport, 'cutover'> {
    if (this.#request === null) return {};
    return { cutover: { id: this.#request.id, ended: !this.isActive, ...this.#cause } };
  }
}
