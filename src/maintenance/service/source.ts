/** Builds the fleet from the informer: Topologies with pushed health, managed databases and hosts. */

import type { Millis } from '../../base/units.ts';
import type { Agents } from '../../channel/agents.ts';
import type { Informer, ObjectChanged } from '../../engine/informer.ts';
import type { StoredObject } from '../../engine/store.ts';
import { timingFrom } from '../../model/kinds/timing.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { type FreshHealth, freshHealth } from '../../mongodb/plan/core/freshHealth.ts';
import { type FleetSpec, healthUntil, managedFleet, topologyFleet } from '../availability/index.ts';
import type { FleetSource } from './ports.ts';

/** The kinds that the informer must cache. */
export const FLEET_KINDS = ['MongoDB', 'Host', 'Topology'] as const;

type FleetObject = StoredObject<(typeof FLEET_KINDS)[number]>;

const isFleetObject = (object: StoredObject | null): object is FleetObject =>
  FLEET_KINDS.some((kind) => kind === object?.kind);

type ObserveWatched = (database: StoredObject<'MongoDB'>) => Promise<ReadonlyMap<string, FreshHealth>>;

/** Call `close` to unsubscribe. */
export class InformerFleet implements FleetSource {
  readonly #informer: Pick<Informer, 'all' | 'onChange'>;
  readonly #agents: Pick<Agents, 'host' | 'observe' | 'onChange'>;
  readonly #observeWatched: ObserveWatched;
  readonly #listeners = new Set<(part: string) => void>();
  readonly #stop: readonly (() => void)[];
  readonly #parts = new Map<string, FleetSpec>();
  /** The names of the parts to rebuild. */
  readonly #dirty = new Set<string>();
  #loaded = false;
  /** When pushed health expires, by part name. */
  readonly #until = new Map<string, Millis>();
  readonly #byHost = new Map<string, Set<string>>();
  /** The hosts that some part was built with as disconnected. */
  readonly #disconnected = new Set<string>();
  /** By part name. */
  readonly #objects = new Map<string, FleetObject>();

  constructor(
    informer: Pick<Informer, 'all' | 'onChange'>,
    agents: Pick<Agents, 'host' | 'observe' | 'onChange'>,
    observeWatched: ObserveWatched = async () => new Map(),
  ) {
    this.#observeWatched = observeWatched;
    this.#informer = informer;
    this.#agents = agents;
    this.#stop = [
      informer.onChange((change) => this.#objectChanged(change)),
      agents.onChange((change) => {
        if (change.kind === 'host') this.#hostChanged(change.host);
      }),
    ];
  }

  close(): void {
    for (const stop of this.#stop) stop();
  }

  onChange(listener: (part: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  parts(now: Millis): ReadonlyMap<string, FleetSpec> {
    if (!this.#loaded) {
      this.#loaded = true;
      for (const object of FLEET_KINDS.flatMap((kind) => this.#informer.all(kind))) {
        this.#objects.set(nameOf(object), object);
        this.#dirty.add(nameOf(object));
      }
    }
    for (const [name, until] of this.#until) if (until <= now) this.#mark(name);
    for (const name of this.#dirty) this.#rebuild(name, this.#objects.get(name) ?? null, now);
    this.#dirty.clear();
    return this.#parts;
  }

  async observe(database: string): Promise<ReadonlyMap<string, FreshHealth>> {
    const found = this.#objects.get(`mongodb/${database}`);
    const object = found?.kind === 'MongoDB' ? found : undefined;
    if (object !== undefined && isWatched(object)) return this.#observeWatched(object);
    const members = object?.status?.members ?? [];
    const facts = await Promise.all(
      members.map(({ hostName: host, serviceId }) =>
        host === undefined || serviceId === undefined
          ? null
          : this.#agents.observe({ host, serviceId }).catch(() => null),
      ),
    );
    return freshHealth(members, facts, timingFrom(object?.spec.timing));
  }

  #rebuild(name: string, object: FleetObject | null, now: Millis): void {
    this.#until.delete(name);
    for (const { host } of this.#parts.get(name)?.nodes ?? []) {
      this.#byHost.get(host)?.delete(name);
      if (this.#byHost.get(host)?.size === 0) this.#byHost.delete(host);
    }
    if (object === null) this.#parts.delete(name);
    else if (object.kind === 'Host') this.#parts.set(name, { nodes: [], hosts: [object.metadata.name] });
    else if (object.kind === 'Topology') this.#parts.set(name, this.#topology(name, object, now));
    else {
      const part = this.#database(object);
      for (const { host } of part.nodes)
        this.#byHost.set(host, (this.#byHost.get(host) ?? new Set()).add(name));
      this.#parts.set(name, part);
    }
  }

  #topology(name: string, { metadata, spec, status }: StoredObject<'Topology'>, now: Millis): FleetSpec {
    const until = healthUntil(spec, status, now);
    if (until !== null) this.#until.set(name, until);
    return topologyFleet(metadata.name, spec, status, now);
  }

  #database({ metadata: { namespace, name }, spec, status }: StoredObject<'MongoDB'>): FleetSpec {
    const database = { namespace, name, spec, status };
    return managedFleet(database, (host) => {
      if (this.#isDisconnected(host)) this.#disconnected.add(host);
      return !this.#isDisconnected(host);
    });
  }

  /** An unknown host may be connected to another control plane, so the status alone decides. */
  #isDisconnected(host: string): boolean {
    return this.#agents.host(host)?.connected === false;
  }

  /** A host's first connection and its later reports change no part. */
  #hostChanged(host: string): void {
    if (this.#disconnected.delete(host) || this.#isDisconnected(host))
      for (const name of this.#byHost.get(host) ?? []) this.#mark(name);
  }

  #objectChanged({ before, after }: ObjectChanged): void {
    const object = after ?? before;
    if (!isFleetObject(object)) return;
    const name = nameOf(object);
    if (after !== null) this.#objects.set(name, object);
    // After a relist, a deletion can be reported after the creation of an object with the same name.
    else if (this.#objects.get(name)?.metadata.uid === object.metadata.uid) this.#objects.delete(name);
    this.#mark(name);
  }

  #mark(name: string): void {
    this.#dirty.add(name);
    for (const listener of this.#listeners) listener(name);
  }
}

const nameOf = ({ kind, metadata: { namespace, name } }: StoredObject): string =>
  kind === 'MongoDB' ? `mongodb/${namespace}/${name}` : `${kind.toLowerCase()}/${name}`;
