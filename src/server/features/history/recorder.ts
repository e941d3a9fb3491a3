/**
 * Asks each host for its members' peaks every minute, and stores them in batches. Agents hold an hour of samples, so
 * the next holder of a lease reads again what this one had not stored.
 */
import { groupOf } from '../../../api/history.ts';
import { asBelayError } from '../../../base/error.ts';
import { hash } from '../../../base/rng.ts';
import { HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import type { SizeMeasurement } from '../../../protocol/monitor.ts';
import { emptyPeaks, endOf, gridOver, mergePeaks, type Peaks } from '../../../protocol/peaks.ts';
import { SAMPLE_INTERVAL } from '../../../protocol/sampleInterval.ts';
import { AgentPeaks, type HostPeaks, memberPeaks } from './agentPeaks.ts';
import { blocksOf, type Series } from './blocks.ts';
import { type HistoryDeps, ownDatabases, periodOf, TICKS_PER_MINUTE } from './schedule.ts';
import { sizeBlocksOf } from './sizes.ts';

/** Bounds the memory for a host while the store fails. */
const MAX_UNSAVED: Millis = 3 * HOUR;
/** Keeps a transaction short when many hosts disconnect together. */
const HOSTS_PER_WRITE = 16;

type Member = Series & { readonly serviceId: string };

interface Reply {
  readonly members: readonly Member[];
  readonly peaks: HostPeaks;
}

interface Host {
  readonly name: string;
  readonly turn: number;
  members: readonly Member[];
  askedAt: Millis;
  unsaved: Reply[];
  /** Read just before a write. */
  sizes: readonly (Member & Pick<SizeMeasurement, 'largest'>)[];
}

const isSame = (a: readonly Member[], b: readonly Member[]): boolean =>
  a.length === b.length &&
  a.every(({ uid, serviceId }, i) => uid === b[i]?.uid && serviceId === b[i].serviceId);

/** Joins the replies of each member first, which is cheaper than finding the blocks of each reply. */
function* partsOf({ unsaved }: Host): Generator<readonly [Series, Peaks]> {
  for (const [members, replies] of Map.groupBy(unsaved, (reply) => reply.members)) {
    const since = Math.min(...replies.map(({ peaks }) => peaks.start));
    const until = Math.max(...replies.map(({ peaks }) => endOf(peaks) - 1));
    for (const [i, member] of members.entries()) {
      const peaks = emptyPeaks(gridOver(since, until, MINUTE));
      for (const reply of replies) mergePeaks(peaks, memberPeaks(reply.peaks, i));
      yield [member, peaks];
    }
  }
}

export class Recorder {
  readonly #deps: HistoryDeps;
  readonly #peaks: AgentPeaks;
  readonly #hosts = new Map<string, Host>();
  readonly #due = new Set<Host>();
  #period = TICKS_PER_MINUTE;

  constructor(deps: HistoryDeps) {
    this.#deps = deps;
    this.#peaks = new AgentPeaks(deps.agents, deps.clock);
  }

  /** An agent that has disconnected may have lost its samples. */
  hostChanged(name: string): void {
    const host = this.#hosts.get(name);
    if (host !== undefined && !this.#deps.agents.host(name)?.connected) this.#due.add(host);
  }

  async tick(tick: number): Promise<void> {
    if (tick % TICKS_PER_MINUTE === 0 || this.#period === TICKS_PER_MINUTE) this.#findMembers();
    const asked: Promise<void>[] = [];
    for (const host of this.#hosts.values()) {
      if ((host.turn + tick) % TICKS_PER_MINUTE !== 0) continue;
      if ((host.turn + tick) % this.#period === 0) this.#due.add(host);
      asked.push(this.#ask(host));
    }
    await Promise.all(asked);
    await this.#save();
  }

  saveAll(deadline: Millis): Promise<void> {
    for (const host of this.#hosts.values()) this.#due.add(host);
    return this.#save(deadline);
  }

  #findMembers(): void {
    const databases = ownDatabases(this.#deps);
    this.#period = periodOf(databases);
    const found = new Map<string, Member[]>();
    for (const { metadata, status } of databases)
      for (const member of status?.members ?? []) {
        const { name, hostName, serviceId } = member;
        if (hostName === undefined || serviceId === undefined) continue;
        if (!found.has(hostName)) found.set(hostName, []);
        found.get(hostName)?.push({ uid: metadata.uid, group: groupOf(member), name, serviceId });
      }
    for (const name of new Set([...found.keys(), ...this.#hosts.keys()])) {
      const host = this.#hosts.get(name) ?? {
        name,
        turn: hash(name),
        members: [],
        askedAt: 0,
        unsaved: [],
        sizes: [],
      };
      const members = found.get(name) ?? [];
      if (members.length === 0) this.#hosts.delete(name);
      else this.#hosts.set(name, host);
      if (isSame(members, host.members)) continue;
      // The agent no longer has the samples of a removed member.
      if (members.length <= host.members.length) this.#due.add(host);
      host.members = members;
      host.askedAt = 0;
    }
  }

  async #ask(host: Host): Promise<void> {
    const { agents, clock, log } = this.#deps;
    const { name, members } = host;
    if (!agents.host(name)?.connected) return;
    const now = clock.now();
    // A sample appears some seconds after its time.
    const grid = gridOver(Math.max(now - HOUR, Math.min(now, host.askedAt) - SAMPLE_INTERVAL), now, MINUTE);
    const serviceIds = members.map(({ serviceId }) => serviceId);
    try {
      const peaks = await this.#peaks.ask(name, serviceIds, grid);
      host.unsaved = host.unsaved.filter((reply) => Math.abs(now - reply.peaks.start) < MAX_UNSAVED);
      host.unsaved.push({ members, peaks });
      host.askedAt = now;
      if (!this.#due.has(host)) return;
      const sizes = await this.#peaks.sizes(name, serviceIds, 0);
      host.sizes = members.map((member, i) => ({ ...member, largest: sizes[i]?.at(-1)?.largest ?? [] }));
    } catch (failure) {
      this.#due.add(host);
      log.debug('cannot read the samples of a host', { host: name, error: asBelayError(failure).message });
    }
  }

  async #save(deadline: Millis = Number.POSITIVE_INFINITY): Promise<void> {
    while (this.#due.size > 0 && this.#deps.clock.now() < deadline) {
      const hosts = [...this.#due].slice(0, HOSTS_PER_WRITE);
      const peaks = hosts.flatMap((host) => [...partsOf(host)]);
      const sizes = hosts.flatMap((host) => host.sizes);
      await this.#deps.store.mergeBlocks([
        ...blocksOf(peaks),
        ...sizeBlocksOf(sizes, this.#deps.clock.now()),
      ]);
      for (const host of hosts) {
        host.unsaved = [];
        host.sizes = [];
        this.#due.delete(host);
      }
    }
  }
}
