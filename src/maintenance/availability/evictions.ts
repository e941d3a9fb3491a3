import type { Fleet } from './fleet.ts';
import { resolve } from './resolve.ts';
import { refuse, wrongRequest } from './rules/context.ts';
import type { Action, LockState, Refusal } from './types.ts';

/** The hosts whose VDisks are being evicted, each by one request. */
export class Evictions {
  readonly #byHost = new Map<string, string>();

  load(evicting: LockState['evicting']): void {
    this.#byHost.clear();
    for (const { host, entry } of evicting) this.#byHost.set(host, entry);
  }

  lockState(): LockState['evicting'] {
    return [...this.#byHost].map(([host, entry]) => ({ host, entry }));
  }

  has(host: string): boolean {
    return this.#byHost.has(host);
  }

  forget(entry: string): void {
    for (const [host, holder] of this.#byHost) if (holder === entry) this.#byHost.delete(host);
  }

  /** Starts or continues an eviction. Null once the host has no VDisks left. */
  take(
    fleet: Fleet,
    entry: string,
    actions: readonly { readonly action: Action }[],
    dry: boolean,
  ): Refusal | null {
    const [requested] = actions;
    const target = requested === undefined ? null : resolve(fleet, requested.action);
    if (target?.kind === 'emptyHost' && actions.length === 1) return null;
    if (target?.kind !== 'nodes' || actions.length !== 1)
      return wrongRequest('only one restart, shutdown or reboot can evict virtual disks');
    const host = fleet.nodes[target.nodes[0] as number]?.host ?? '';
    const holder = this.#byHost.get(host);
    if (holder !== undefined && holder !== entry)
      return wrongRequest(`host ${host} is already being evicted by request ${holder}`);
    if (!dry) this.#byHost.set(host, entry);
    const left = target.nodes.reduce((sum, n) => {
      const [from, to] = fleet.vdisksOf(n);
      return sum + to - from;
    }, 0);
    if (left === 0) return null;
    return refuse('DISALLOW_TEMP', 'Evicting', `VDisks eviction from host ${host}, VDisks: ${left}`);
  }
}
