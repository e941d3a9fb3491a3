/** The hosts of a fleet. A host exists while it has a node or is declared. */

interface Host {
  readonly index: number;
  readonly nodes: Set<number>;
  declarations: number;
}

export class HostIndex {
  readonly #hosts = new Map<string, Host>();
  readonly #names = new Map<number, string>();
  #nextIndex = 0;

  names(): Iterable<string> {
    return this.#hosts.keys();
  }
  nodesOf(name: string): readonly number[] | undefined {
    const host = this.#hosts.get(name);
    return host === undefined ? undefined : [...host.nodes];
  }
  indexOf(name: string): number | undefined {
    return this.#hosts.get(name)?.index;
  }
  nameOf(index: number): string {
    return this.#names.get(index) ?? '';
  }

  /** Adds a node to the host or, without one, declares the host. Placeholder nodes have no host. */
  add(name: string, node?: number): void {
    if (name === '') return;
    const host = this.#hosts.get(name) ?? { index: this.#nextIndex++, nodes: new Set(), declarations: 0 };
    this.#hosts.set(name, host);
    this.#names.set(host.index, name);
    if (node === undefined) host.declarations++;
    else host.nodes.add(node);
  }

  remove(name: string, node?: number): void {
    const host = this.#hosts.get(name);
    if (host === undefined) return;
    if (node === undefined) host.declarations--;
    else host.nodes.delete(node);
    if (host.declarations > 0 || host.nodes.size > 0) return;
    this.#hosts.delete(name);
    this.#names.delete(host.index);
  }
}
