/** Keeps this host's listeners and nftables rules equal to the routes on disk, with or without a control plane. */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { hostPort, isWildcard } from '../../../base/address.ts';
import { asBelayError, BelayError, permanent } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import type { HostOperation } from '../../../channel/agents.ts';
import type { MemberItem } from '../../../channel/index.ts';
import type { ExposureFacts } from '../../../protocol/exposure.ts';
import type { HostFacts, HostWarning, MemberFacts } from '../../../protocol/facts.ts';
import { readText } from '../../../system/files.ts';
import { boundAddresses } from '../../core/config/render.ts';
import type { Inventory, ServiceRecord } from '../../core/host/inventory.ts';
import type { Layout } from '../../core/layout.ts';
import { type Forward, NftTable } from './nftables.ts';
import { PortProxy } from './proxy.ts';
import { type Reservation, Reservations } from './reservations.ts';
import { familyOf, isLoopbackIp, networkWarnings, type PublicSettings } from './settings.ts';

interface RoutesOptions {
  /** Undefined on a host without a public address. */
  readonly settings: PublicSettings | undefined;
  readonly layout: Layout;
  readonly inventory: Inventory;
  readonly database: (serviceId: string) => MemberFacts['database'];
  readonly changed: (serviceId: string) => void;
  readonly log: Log;
}

/** The listeners and rules that one update has found to be needed. */
interface Needed {
  readonly proxies: Set<PortProxy>;
  readonly forwards: Forward[];
}

export class Routes {
  readonly #options: RoutesOptions;
  readonly #reservations: Reservations;
  readonly #table: NftTable;
  readonly #proxies = new Map<string, PortProxy>();
  readonly #pids = new Map<string, number | null>();
  #facts: ReadonlyMap<string, ExposureFacts> = new Map();
  /** Why nftables cannot be used; null if it can, undefined until that is tested. */
  #nftProblem: string | null | undefined;
  #updating: Promise<unknown> = Promise.resolve();
  #closed = false;
  /** Why `privateCidrs` are not enforced. */
  #filterProblem: string | null = null;

  constructor(options: RoutesOptions) {
    this.#options = options;
    this.#reservations = new Reservations(join(options.layout.root, 'routes.json'), options.inventory);
    this.#table = new NftTable(options.layout.root);
  }

  reservedPorts(): readonly number[] {
    return this.#reservations.ports();
  }

  get hostFacts(): Pick<HostFacts, 'publicAddresses'> {
    const { settings } = this.#options;
    return settings === undefined
      ? {}
      : { publicAddresses: [...new Set([settings.address, ...settings.ips])] };
  }

  get warnings(): readonly HostWarning[] {
    const code = 'PublicRoutes';
    const missing = networkWarnings({ publicIp: this.#options.settings?.ips ?? [] });
    const unassigned = missing.map((message) => ({
      code,
      message,
      fix: 'assign the address, or correct --public-ip',
    }));
    if (this.#filterProblem === null) return unassigned;
    const message = `--private-cidr is not enforced, so external clients can reach the members' ports: ${this.#filterProblem}`;
    const fix = 'install nftables and give the agent CAP_NET_ADMIN, as belay setup agent does';
    return [{ code, message, fix }, ...unassigned];
  }

  /** A member's port must be filtered before it opens. A failure is reported, and does not keep the member down. */
  async filterMemberPorts(): Promise<void> {
    if (this.#options.settings?.privateCidrs !== undefined) await this.refresh();
  }

  withFacts(item: MemberItem): MemberItem {
    const exposure = this.#facts.get(item.facts.serviceId);
    return exposure === undefined ? item : { ...item, facts: { ...item.facts, exposure } };
  }

  /** A route that is stored but cannot be opened is reported in the member's facts, and retried. */
  async run(
    operation: Extract<HostOperation, { kind: 'openRoute' | 'closeRoute' }>,
  ): Promise<Record<string, number>> {
    const { serviceId, clusterUid } = operation;
    const service = this.#options.inventory.service(serviceId);
    if (service !== null && service.owner.clusterUid !== clusterUid)
      throw permanent('OwnershipConflict', `service ${serviceId} belongs to another cluster`);
    if (operation.kind === 'closeRoute') {
      if (service !== null) this.#reservations.release(service);
      await this.#update();
      return {};
    }
    if (service === null) throw new BelayError('ServiceNotFound', `service ${serviceId} is not on this host`);
    if (this.#options.settings === undefined)
      throw new BelayError('RouteFailed', 'the agent runs without --public-ip');
    const port = this.#reservations.reserve(service, operation, operation.firstPort);
    await this.#update();
    return { port };
  }

  /** Must succeed before the service is deleted, or its route could lead to the next user of its port. */
  async serviceStopped(serviceId: string): Promise<void> {
    this.#pids.delete(serviceId);
    this.#reservations.deactivate((id) => id === serviceId);
    await this.#update();
  }

  /** A new process may listen on other addresses. */
  processSeen(serviceId: string, pid: number | null): void {
    if (this.#options.settings === undefined || this.#pids.get(serviceId) === pid) return;
    this.#pids.set(serviceId, pid);
    void this.refresh();
  }

  /** Retries failed routes, and restores rules that another program has removed. */
  refresh(): Promise<void> {
    return this.#update().catch((failure: unknown) =>
      this.#options.log.error('failed to update public routes', { error: asBelayError(failure).message }),
    );
  }

  /** The nftables rules stay in effect unless `removeRules` is set. */
  async close(removeRules: boolean): Promise<void> {
    this.#closed = true;
    await this.#updating;
    for (const proxy of this.#proxies.values()) proxy.close();
    if (removeRules) await this.#table.remove();
  }

  #update(): Promise<void> {
    const update = this.#updating.then(() => (this.#closed ? undefined : this.#updateNow()));
    this.#updating = update.catch(() => {});
    return update;
  }

  async #updateNow(): Promise<void> {
    const { settings } = this.#options;
    // Allowlists are not updated without a public address, so the routes must not reopen with it.
    if (settings === undefined) this.#reservations.deactivate(() => true);
    const error = settings === undefined ? await this.#table.remove() : await this.#enforce(settings);
    if (error !== null) throw new BelayError('RouteFailed', error);
  }

  /** Returns the error of nftables, or null. */
  async #enforce(settings: PublicSettings): Promise<string | null> {
    const services = this.#options.inventory.services();
    const needed: Needed = { proxies: new Set(), forwards: [] };
    const facts = new Map<string, ExposureFacts>();
    const filters = settings.privateCidrs !== undefined;
    if (filters && this.#nftProblem !== null) this.#nftProblem = await this.#table.check(settings.ips);
    const filtering = filters && this.#nftProblem === null;
    for (const service of services)
      facts.set(service.id, await this.#expose(settings, service, needed, filtering));
    for (const [key, proxy] of this.#proxies) {
      if (needed.proxies.has(proxy)) continue;
      proxy.close();
      this.#proxies.delete(key);
    }
    // After the last route is closed, the table is still needed to reset its connections.
    const keep =
      filtering ||
      needed.forwards.length > 0 ||
      (this.#nftProblem === null && this.#table.mayExist && services.length > 0);
    const ports = services.map(({ port }) => port);
    const error = await (keep ? this.#table.apply(needed.forwards, settings, ports) : this.#table.remove());
    if (filters) this.#filterProblem = this.#nftProblem ?? error;
    for (const [id, { route, listensPublicly }] of error === null ? [] : facts)
      facts.set(id, { listensPublicly: listensPublicly || filters, route: route && { ...route, error } });
    const changed = [...facts.keys()].filter((id) => !isDeepStrictEqual(facts.get(id), this.#facts.get(id)));
    this.#facts = facts;
    for (const id of changed) this.#options.changed(id);
    return error;
  }

  async #expose(
    settings: PublicSettings,
    service: ServiceRecord,
    needed: Needed,
    filtering: boolean,
  ): Promise<ExposureFacts> {
    const bound = boundAddresses(readText(this.#options.layout.service(service.id).config));
    const listensPublicly = !filtering && bound.some((ip) => isWildcard(ip) || settings.ips.includes(ip));
    const reservation = this.#reservations.of(service.id);
    if (reservation === undefined) return { listensPublicly, route: null };
    const route = { port: reservation.port, cidrs: reservation.cidrs };
    try {
      if (listensPublicly) throw new Error('the member listens on the public address');
      const hosts = bound
        .flatMap((ip) => (isWildcard(ip) ? settings.ips.filter((own) => familyOf(own) === familyOf(ip)) : ip))
        .filter((ip) => !isLoopbackIp(ip));
      const mode = await this.#modeFor(settings, hosts);
      for (const ip of settings.ips) {
        const host = hosts.find((one) => familyOf(one) === familyOf(ip)) ?? hosts[0] ?? '127.0.0.1';
        const to = { host, port: service.port };
        // With nftables, the listener only holds the port and refuses the clients that were not forwarded.
        const proxy = await this.#listener(ip, reservation);
        proxy.allow(mode === 'proxy' ? route.cidrs : [], () => (this.#isSafe(service, host) ? to : null));
        needed.proxies.add(proxy);
        if (mode === 'nftables') needed.forwards.push({ ...route, ip, to });
      }
      return { listensPublicly, route: { ...route, mode, error: null } };
    } catch (failure) {
      return { listensPublicly, route: { ...route, mode: 'proxy', error: (failure as Error).message } };
    }
  }

  /** The kernel forwards neither to loopback nor between address families. */
  async #modeFor({ mode, ips }: PublicSettings, hosts: readonly string[]): Promise<'nftables' | 'proxy'> {
    if (mode === 'proxy') return mode;
    const unmatched = ips.find((ip) => !hosts.some((host) => familyOf(host) === familyOf(ip)));
    const untested = this.#nftProblem === undefined || (this.#nftProblem !== null && mode === 'nftables');
    if (unmatched === undefined && untested) this.#nftProblem = await this.#table.check(ips);
    const problem =
      unmatched === undefined ? this.#nftProblem : `the member has no private ${familyOf(unmatched)} address`;
    if (problem === null) return 'nftables';
    if (mode === 'auto') return 'proxy';
    throw new Error(`--route-mode nftables cannot be used: ${problem}`);
  }

  async #listener(ip: string, { port, serviceId }: Reservation): Promise<PortProxy> {
    const key = `${serviceId} ${hostPort(ip, port)}`;
    const proxy = this.#proxies.get(key) ?? (await PortProxy.listen(ip, port));
    this.#proxies.set(key, proxy);
    return proxy;
  }

  /** Over loopback, a member without users would grant external clients the localhost exception. */
  #isSafe({ id }: ServiceRecord, host: string): boolean {
    const database = this.#options.database(id);
    return !isLoopbackIp(host) || (database?.kind === 'reachable' && database.authenticated === true);
  }
}
