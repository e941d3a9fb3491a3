/** The project's services as the planner sees them. All databases share one cached list. */
import type { Clock } from '../../base/clock.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { Agents } from '../../channel/agents.ts';
import type { ServiceFacts } from '../../protocol/facts.ts';
import { dataDirectory, hostOf, volumeName } from './names.ts';
import { type Ownership, readOwnership, readVolumeOwnership } from './ownership.ts';
import { isChanging, isUsable, type Project } from './project.ts';
import { sizeOf } from './provision.ts';
import type { Service } from './schemas.ts';

const TTL: Millis = 30 * SECOND;
const FAILURE_TTL: Millis = 4 * SECOND;

export class Inventory {
  readonly #project: Project;
  readonly #agents: Agents;
  readonly #clock: Clock;
  /** By service id. Marked services are not read again here; every change verifies the marker itself. */
  readonly #owners = new Map<string, Ownership & { readonly readFor: Service }>();
  #list: { readonly byName: Promise<ReadonlyMap<string, Service>>; until: Millis } | null = null;

  constructor(project: Project, agents: Agents, clock: Clock) {
    this.#project = project;
    this.#agents = agents;
    this.#clock = clock;
  }

  invalidate(): void {
    this.#list = null;
  }

  byName(): Promise<ReadonlyMap<string, Service>> {
    if (this.#list !== null && this.#clock.now() < this.#list.until) return this.#list.byName;
    const list = { byName: this.#read(), until: Number.POSITIVE_INFINITY };
    const keep = (ttl: Millis) => (): void => {
      list.until = this.#clock.now() + ttl;
    };
    list.byName.then(keep(TTL), keep(FAILURE_TTL));
    this.#list = list;
    return list.byName;
  }

  async #read(): Promise<ReadonlyMap<string, Service>> {
    const services = await this.#project.services();
    const ids = new Set(services.map(({ id }) => id));
    for (const id of this.#owners.keys()) if (!ids.has(id)) this.#owners.delete(id);
    return new Map(services.map((service) => [service.name, service]));
  }

  /** The runtime of this name and its volume, as far as they exist. */
  async facts(
    all: ReadonlyMap<string, Service>,
    name: string,
    hostname: string | undefined,
  ): Promise<readonly ServiceFacts[]> {
    const [runtime = null, volume = null] = [all.get(name), all.get(volumeName(name))];
    const host = hostOf(this.#project.id, name);
    const ofRuntime =
      runtime && (await this.#ownership(runtime, () => readOwnership(this.#project, runtime)));
    const ofVolume =
      volume && (await this.#ownership(volume, () => readVolumeOwnership(this.#project, volume, runtime)));
    const common = ({ id }: Service, { owner, masked }: Ownership) => ({
      id,
      hostname: hostname ?? owner?.hostname ?? name,
      host,
      owner,
      masked,
      dataPath: dataDirectory(name),
    });
    const items: ServiceFacts[] = [];
    if (runtime && ofRuntime) {
      // Without a port the planner repeats the import, which completes the pair, instead of adopting it.
      const complete =
        isUsable(runtime) &&
        volume !== null &&
        (runtime.activeAppVersion ? !isChanging(volume) : isUsable(volume)) &&
        ofVolume?.marked;
      const port = complete ? ofRuntime.port : null;
      const withoutMember = await this.#lacksMember(host, runtime.id);
      items.push({
        ...common(runtime, ofRuntime),
        kind: 'runtime',
        deployed: Boolean(runtime.activeAppVersion),
        withoutMember,
        port,
        sizeBytes: null,
      });
    }
    if (volume && ofVolume)
      items.push({
        ...common(volume, ofVolume),
        kind: 'volume',
        deployed: false,
        port: null,
        sizeBytes: sizeOf(volume),
      });
    return items;
  }

  async #ownership(service: Service, read: () => Promise<Ownership>): Promise<Ownership> {
    const known = this.#owners.get(service.id);
    if (known && (known.readFor === service || (known.marked && !isChanging(known.readFor)))) return known;
    const ownership = await read();
    this.#owners.set(service.id, { ...ownership, readFor: service });
    return ownership;
  }

  /** The agent confirms that it has no such member, as after an interrupted deletion. */
  async #lacksMember(host: string, serviceId: string): Promise<boolean> {
    if (!this.#agents.host(host)?.connected || this.#agents.member({ host, serviceId }) !== null)
      return false;
    const services = await this.#agents.services(host).catch(() => null);
    return services?.every(({ id }) => id !== serviceId) ?? false;
  }
}
