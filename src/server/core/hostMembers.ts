/**
 * Indexes members by host from stored statuses, so a standby can answer too. Suspended databases count:
 * their volumes remain.
 */

import type { Informer } from '../../engine/informer.ts';
import { isChangeOf } from '../../engine/informer.ts';
import type { StoredObject } from '../../engine/store.ts';

export class HostMembers {
  readonly #byHost = new Map<string, Map<string, readonly string[]>>();

  constructor(informer: Pick<Informer, 'all' | 'onChange'>) {
    informer.onChange((change) => {
      if (isChangeOf(change, 'MongoDB')) this.#learn(change.before, change.after);
    });
    for (const object of informer.all('MongoDB')) this.#learn(null, object);
  }

  /** `namespace/member`, in order. */
  on(host: string): readonly string[] {
    return [...(this.#byHost.get(host)?.values() ?? [])].flat().sort();
  }

  #learn(before: StoredObject<'MongoDB'> | null, after: StoredObject<'MongoDB'> | null): void {
    if (before !== null)
      for (const host of placesOf(before).keys()) this.#byHost.get(host)?.delete(before.metadata.uid);
    if (after === null) return;
    for (const [host, members] of placesOf(after)) {
      const clusters = this.#byHost.get(host) ?? new Map<string, readonly string[]>();
      clusters.set(after.metadata.uid, members);
      this.#byHost.set(host, clusters);
    }
  }
}

function placesOf({ metadata, status }: StoredObject<'MongoDB'>): ReadonlyMap<string, readonly string[]> {
  const places = new Map<string, string[]>();
  for (const { name, hostName, external } of status?.members ?? []) {
    if (hostName === undefined || external) continue;
    const members = places.get(hostName) ?? [];
    members.push(`${metadata.namespace}/${name}`);
    places.set(hostName, members);
  }
  return places;
}
