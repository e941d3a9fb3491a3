/** Records whose data a member's volume holds, and stops a member that runs on other data. */

import { seriesOf } from '../../model/index.ts';
import type { MemberContext } from './context.ts';

interface Options extends MemberContext {
  /** `refusal` has been set. */
  readonly refused: () => void;
}

export class DataIdentity {
  /** Why the member must not run on its data. A new config clears it. */
  refusal: string | null = null;
  newestRun: string | null = null;
  readonly #options: Options;
  #replicaSetId: string | null = null;

  constructor(options: Options) {
    this.#options = options;
  }

  open(): void {
    this.newestRun =
      this.#options.inventory.volume(this.#options.service()?.volumeId ?? '')?.newestRun ?? null;
  }

  /** The member is now on another data directory. */
  switched(): void {
    this.#replicaSetId = null;
    this.newestRun = null;
  }

  /** Records the release series in the volume before the member is reported as up, so that it is known after a crash. */
  noteRun(version: string | null): void {
    const series = seriesOf(version ?? '');
    if (series === undefined || Number(series) <= Number(this.newestRun ?? 0)) return;
    const service = this.#options.service();
    if (service && this.#options.config()?.product !== 'mongos')
      this.newestRun = this.#options.inventory.noteRun(service.volumeId, series);
  }

  checkSetName(setName: string | null): void {
    if (setName !== null && setName !== this.#options.config()?.replicaSet)
      this.#refuse(`the data directory belongs to another replica set (${setName})`);
  }

  /** The first id is recorded in the volume's marker, and any other is refused. */
  checkSetId(replicaSetId: string): void {
    if (this.#replicaSetId === replicaSetId) return;
    const { inventory } = this.#options;
    const service = this.#options.service();
    const known = service ? inventory.volume(service.volumeId)?.replicaSetId : undefined;
    if (!service || known === undefined) return;
    if (known !== null && known !== replicaSetId) {
      this.#refuse(`the data directory belongs to another replica set (id ${replicaSetId}, not ${known})`);
      return;
    }
    inventory.noteReplicaSet(service.volumeId, replicaSetId);
    this.#replicaSetId = replicaSetId;
  }

  #refuse(message: string): void {
    const { serviceId, log, ownsPort, refused } = this.#options;
    const config = this.#options.config();
    if (this.refusal !== null || !config || !ownsPort(config)) return;
    this.refusal = message;
    log.error('data directory belongs to another deployment', { service: serviceId, message });
    refused();
  }
}
