import type { Agents } from '../../../channel/agents.ts';
import type { Capabilities } from '../../../model/kinds/platforms.ts';
import type { PreservedFiles } from '../../../protocol/integrity.ts';
import type { Observed, State } from '../../plan/core/types.ts';

/** Tracks the few hosts that report preserved files, so that a reconcile does not read every host of the fleet. */
export class PreservedFilesIndex {
  readonly #agents: Pick<Agents, 'host'>;
  readonly #hosts = new Set<string>();

  constructor(agents: Pick<Agents, 'host' | 'hosts'>) {
    this.#agents = agents;
    for (const { facts } of agents.hosts()) this.hostChanged(facts.name);
  }

  hostChanged(host: string): void {
    if (this.#filesOn(host).length > 0) this.#hosts.add(host);
    else this.#hosts.delete(host);
  }

  /** The database's preserved files, from the hosts' last reports. A shared host keeps them after its member is gone. */
  observe({ uid, members }: State, { volumesOnHostDisk }: Capabilities): Pick<Observed, 'preserved'> {
    const hosts = volumesOnHostDisk ? [...this.#hosts].sort() : members.flatMap(({ host }) => host ?? []);
    const preserved = hosts.flatMap((host) =>
      this.#filesOn(host)
        .filter(({ clusterUid }) => clusterUid === uid)
        .map((files) => ({ ...files, host })),
    );
    return preserved.length === 0 ? {} : { preserved };
  }

  #filesOn(host: string): readonly PreservedFiles[] {
    return this.#agents.host(host)?.facts.preserved ?? [];
  }
}
