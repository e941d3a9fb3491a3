/** An application on every host, and the judge of the writes that the members acknowledge to it. */

import { type Millis, SECOND } from '../../../src/base/units.ts';
import { LEASE_TTL } from '../../../src/engine/limits.ts';
import type { DataDirectory, Entry } from '../data.ts';
import { membersOf, type TrueMember } from '../groundTruth.ts';
import type { Simulation } from '../simulation.ts';

/** The time in which the control plane must tell a connected agent. It includes a request to a silent host that is already under way. */
const TELLS_WITHIN: Millis = 30 * SECOND;
/** A write that a primary has accepted before its shutdown may still be acknowledged. */
const IN_FLIGHT: Millis = SECOND;
const WRITE_LIMIT: Millis = 2 * SECOND;
const WRITE_EVERY: Millis = 1_300;

export class Histories {
  /** The writes that the current history has acknowledged since it was last given up or put back in time. */
  readonly kept = new Set<number>();
  /** The writes that only an abandoned history has. */
  readonly abandonedWrites = new Set<number>();
  readonly #sim: Simulation;
  readonly #uid: string;
  /** The abandoned data directories, with the time since which the control plane could have told their agents. */
  readonly #abandoned = new Map<DataDirectory, Millis | null>();
  /** When each of those was first known to its agent, or should have been. */
  readonly #told = new Map<DataDirectory, Millis>();
  /** The first write of the current history. An abandoned directory that has replicated it is current again. */
  #first: Entry | undefined;
  #planeStartedAt: Millis = 0;
  #next = 1;

  constructor(sim: Simulation, uid: string) {
    this.#sim = sim;
    this.#uid = uid;
    sim.watch({
      second: () => this.#followContact(),
      started: () => {
        this.#planeStartedAt = sim.timeline.now;
      },
    });
    this.#writeEverywhere();
  }

  /** A user has chosen to continue without these directories. */
  begin(abandoned: readonly DataDirectory[], chosen: readonly DataDirectory[] = []): void {
    for (const data of this.#abandoned.keys()) if (!this.isAbandoned(data)) this.#forget(data);
    for (const data of chosen) this.#forget(data);
    this.#first = undefined;
    if (chosen.length > 0) this.abandonedWrites.clear();
    this.add(abandoned);
  }

  /** These directories of an earlier history have come back. */
  add(abandoned: readonly DataDirectory[]): void {
    for (const data of abandoned) if (!this.#abandoned.has(data)) this.#abandoned.set(data, null);
    this.kept.clear();
  }

  get hasFirstWrite(): boolean {
    return this.#first !== undefined;
  }

  isAbandoned(data: DataDirectory): boolean {
    return this.#abandoned.has(data) && !(this.#first && data.log.includes(this.#first));
  }

  #forget(data: DataDirectory): void {
    this.#abandoned.delete(data);
    this.#told.delete(data);
  }

  #isInContact({ machine, mongod }: TrueMember): boolean {
    const [plane] = this.#sim.planes;
    const isConnected = plane?.channel?.host(machine.name)?.connected === true && machine.agent !== null;
    const holdsLease = plane?.alive === true && this.#sim.timeline.now - this.#planeStartedAt > LEASE_TTL;
    return (
      mongod !== null && isConnected && holdsLease && this.#sim.network.reaches(plane.name, machine.name)
    );
  }

  #followContact(): void {
    const { now } = this.#sim.timeline;
    for (const member of membersOf(this.#sim, this.#uid)) {
      const data = member.machine.disk.volumes.get(member.record.volumeId)?.data;
      // An empty member can get its configuration and its data from an abandoned peer.
      const isCopy = member.mongod?.state === 'SECONDARY' && this.#first && !data?.log.includes(this.#first);
      if (data !== undefined && isCopy && !this.#abandoned.has(data)) this.#abandoned.set(data, null);
      if (data === undefined || !this.#abandoned.has(data) || this.#told.has(data)) continue;
      const since = this.#isInContact(member) ? (this.#abandoned.get(data) ?? now) : null;
      this.#abandoned.set(data, since);
      if (data.mark !== null || now - (since ?? now) >= TELLS_WITHIN) this.#told.set(data, now);
    }
  }

  #writeEverywhere(): void {
    const { timeline } = this.#sim;
    for (const { mongod } of membersOf(this.#sim, this.#uid)) {
      if (!mongod?.writable) continue;
      const [id, sentAt] = [this.#next++, timeline.now];
      mongod.write({ kind: 'write', id }, sentAt + WRITE_LIMIT, (answer) => {
        if (answer.kind === 'done') this.#acknowledged(mongod.host, mongod.data, id, sentAt);
      });
    }
    timeline.after(WRITE_EVERY, () => this.#writeEverywhere());
  }

  #acknowledged(host: string, data: DataDirectory, id: number, sentAt: Millis): void {
    if (!this.isAbandoned(data)) {
      this.#first ??= data.log.findLast(({ change }) => change.kind === 'write' && change.id === id);
      this.kept.add(id);
      return;
    }
    this.abandonedWrites.add(id);
    if (sentAt > (this.#told.get(data) ?? sentAt) + IN_FLIGHT)
      this.#sim.trace.fail(
        'HISTORY',
        `${host} has acknowledged write ${id} on a history that Belay knew to be abandoned`,
      );
  }
}
