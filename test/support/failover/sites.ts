/**
 * An installation over sites, of which the first can be lost again and again. All control planes run on `control`, and a cut separates
 * a site from the port of the other site's one. Every site reaches the storages throughout.
 */

import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import type { MongoDB } from '../../../src/model/index.ts';
import { documentOf } from '../backups.ts';
import type { Fields } from '../database.ts';
import { killChild, killHost } from '../hosts.ts';
import { cut, cutControlPort, heal, type Undo } from '../network/faults.ts';
import { CONTROL, onHost } from '../network/hosts.ts';
import { resticEnvironment } from '../restic.ts';
import { applyPassword, ENCRYPTION } from '../snapshots.ts';
import { type Server, Stack } from '../stack.ts';

export type Zones = Readonly<Record<string, readonly string[]>>;
export type Loss = 'cut off' | 'powered off';

/** The agents' ports of the control planes, which take turns. */
const PORTS = [7718, 7719] as const;
const PORTS_PER_HOST = 20;

const portOf = (turn: number): number => PORTS[turn % PORTS.length]!;
const urlOf = (port: number): string => `https://${CONTROL}:${port}`;
const nameOf = (turn: number): string => (turn === 0 ? 'server' : `standby${turn}`);
const flagsOf = (turn: number): readonly string[] => [
  '--agent-listen',
  `0.0.0.0:${portOf(turn)}`,
  '--public-url',
  urlOf(portOf(turn)),
];

export class Sites {
  readonly stack: Stack;
  readonly zones: Zones;
  /** The control plane that was in charge at the last loss. */
  former: Server;
  readonly #undo: Undo[] = [];
  /** How often the control plane has been restored. */
  #turn = 0;
  #loss: { readonly loss: Loss; readonly withControlPlane: boolean } | undefined;

  private constructor(stack: Stack, zones: Zones) {
    this.stack = stack;
    this.former = stack.server;
    this.zones = zones;
  }

  /** The network must have the hosts. */
  static async start(zones: Zones): Promise<Sites> {
    const stack = await Stack.start({
      agents: [],
      env: await resticEnvironment(),
      server: { args: flagsOf(0) },
    });
    stack.patience *= 2;
    const sites = new Sites(stack, zones);
    await sites.#startAgents(sites.lostHosts);
    await sites.#startAgents(sites.#otherHosts);
    for (const [site, hosts] of Object.entries(zones))
      for (const host of hosts)
        await stack.server.api.request('PATCH', objectPath('hosts', 'default', host), {
          body: { spec: { failureDomains: { site } } },
        });
    return sites;
  }

  get lostHosts(): readonly string[] {
    return Object.values(this.zones)[0] ?? [];
  }

  get #otherHosts(): readonly string[] {
    return Object.values(this.zones).slice(1).flat();
  }

  get storage(): Fields {
    return documentOf('BackupStorage', 'disk', {
      type: 'Filesystem',
      path: `${this.stack.dir}/backups`,
      ...ENCRYPTION,
    });
  }

  async applyStorage(stack = this.stack): Promise<void> {
    await applyPassword(stack);
    await stack.apply(this.storage);
  }

  file(name: string, document: Fields): string {
    const file = path.join(this.stack.dir, name);
    writeFileSync(file, JSON.stringify(document));
    return file;
  }

  #startAgents(hosts: readonly string[]): Promise<unknown> {
    const start = (host: string): Promise<unknown> =>
      this.stack.startAgent(host, {
        address: host,
        prefix: [...onHost(host), 'unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', host],
        urls: PORTS.map(urlOf),
        portsFrom: Object.values(this.zones).flat().indexOf(host) * PORTS_PER_HOST,
      });
    return Promise.all(hosts.map(start));
  }

  async lose(loss: Loss, withControlPlane: boolean): Promise<void> {
    this.#loss = { loss, withControlPlane };
    this.former = this.stack.server;
    for (const host of this.lostHosts) {
      cut(host, this.#otherHosts);
      this.#undo.push(() => heal(host), cutControlPort(host, portOf(this.#turn + Number(withControlPlane))));
    }
    for (const host of withControlPlane ? this.#otherHosts : [])
      this.#undo.push(cutControlPort(host, portOf(this.#turn)));
    if (loss === 'cut off') return;
    await Promise.all([
      ...this.lostHosts.map((host) => killHost(this.stack, host)),
      withControlPlane && killChild(this.former.process),
    ]);
  }

  /** Where the next control plane keeps its data. */
  get standbyData(): string {
    return path.join(this.stack.dir, nameOf(this.#turn + 1));
  }

  get masterKey(): string {
    return path.join(this.stack.dir, nameOf(0), 'master.key');
  }

  #startServer(turn: number): Promise<Server> {
    const key = turn === 0 ? [] : ['--master-key-file', this.masterKey];
    return this.stack.startServer(nameOf(turn), { args: [...flagsOf(turn), ...key] });
  }

  async startStandby(): Promise<void> {
    this.stack.server = await this.#startServer(++this.#turn);
  }

  async restartControlPlane(): Promise<void> {
    this.stack.server = await this.#startServer(this.#turn);
  }

  /** Waits until the former control plane says of a database that it is superseded. */
  untilSuperseded(database: string): Promise<void> {
    return this.stack.until(async () => {
      const { status } = await this.former.api.get<MongoDB>(objectPath('mongodb', 'default', database));
      return status?.message?.includes('this control plane is superseded') === true;
    }, 'the old control plane to stop');
  }

  /** Everything that the site had runs again, including its control plane. The link returns after `whileCutOff`. */
  async bringBack(whileCutOff?: () => Promise<void>): Promise<void> {
    const isOff = this.#loss?.loss === 'powered off';
    if (isOff && this.#loss?.withControlPlane) this.former = await this.#startServer(this.#turn - 1);
    const reconnect = async (): Promise<void> => {
      await whileCutOff?.();
      for (const undo of this.#undo.splice(0)) undo();
    };
    await Promise.all([isOff && this.#startAgents(this.lostHosts), reconnect()]);
  }

  /** Ends all processes, and leaves the storages. */
  async halt(): Promise<void> {
    await Promise.all([this.former.process, this.stack.server.process].map(killChild));
    await Promise.all([...this.lostHosts, ...this.#otherHosts].map((host) => killHost(this.stack, host)));
  }

  async stop(): Promise<void> {
    for (const undo of this.#undo.splice(0)) undo();
    await this.stack.stop();
  }
}
