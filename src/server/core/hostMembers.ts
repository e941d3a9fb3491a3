/**
 * Indexes members by host from stored statuses, so a standby can answer too. Suspended databases count:
 * their volumes remain.
 */

import type { Informer } from '../../engine/informer.ts';
import { ObjectIndex } from '../../mongodb/effects/core/objectIndex.ts';

export class HostMembers {
  readonly #databases: ObjectIndex<'MongoDB'>;

  constructor(informer: Pick<Informer, 'all' | 'onChange'>) {
    this.#databases = new ObjectIndex(informer, ['MongoDB'], ({ status }) => [
      ...new Set(status?.members?.flatMap(({ hostName }) => hostName ?? [])),
    ]);
  }

  /** `namespace/member`, in order. */
  on(host: string): readonly string[] {
    const members = this.#databases
      .group(host)
      .flatMap(({ metadata, status }) =>
        (status?.members ?? [])
          .filter(({ hostName, external }) => hostName === host && !external)
          .map(({ name }) => `${metadata.namespace}/${name}`),
      );
    return members.sort();
  }
}
