/** Reads all indexes of a database in the background, because a large catalog takes longer than a request may. */
import type { Clock } from '../../../base/clock.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import type { MemberStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { IndexUsage } from '../../../protocol/queryStatistics.ts';
import type { AgentMonitor } from '../../core/agentMonitor.ts';
import { type Answers, askIndexes } from './members.ts';

const REQUEST_WAIT: Millis = 12 * SECOND;
/** For a result that no request has received. */
const RESULT_KEPT: Millis = 10 * MINUTE;

interface Scan {
  /** By member name. */
  readonly soFar: ReadonlyMap<string, IndexUsage[]>;
  readonly result: Promise<Answers<IndexUsage[]>>;
}

export class IndexScans {
  readonly #monitor: AgentMonitor;
  readonly #clock: Clock;
  readonly #scans = new Map<string, Scan>();

  constructor(monitor: AgentMonitor, clock: Clock) {
    this.#monitor = monitor;
    this.#clock = clock;
  }

  /** While the scan continues, returns the indexes so far, and every member counts as missing. */
  async read(members: readonly MemberStatus[]): Promise<Answers<IndexUsage[]>> {
    const key = JSON.stringify(members.map(({ name, hostName, serviceId }) => [name, hostName, serviceId]));
    const scan = this.#scans.get(key) ?? this.#start(key, members);
    const result = await new Promise<Answers<IndexUsage[]> | null>((resolve) => {
      void scan.result.then(resolve).finally(this.#after(REQUEST_WAIT, () => resolve(null)));
    });
    if (result !== null) {
      this.#scans.delete(key);
      return result;
    }
    const answers = members.map((member) => ({ member, value: scan.soFar.get(member.name)?.slice() ?? [] }));
    const missing = answers.map(({ member, value }) => ({
      member: member.name,
      reason: `the indexes are still being read (${value.length} so far); ask again in a minute`,
    }));
    return { answers, missing };
  }

  #start(key: string, members: readonly MemberStatus[]): Scan {
    const soFar = new Map<string, IndexUsage[]>();
    const scan = { soFar, result: askIndexes(this.#monitor, members, null, soFar) };
    this.#scans.set(key, scan);
    void scan.result.then(() => this.#expire(key, new WeakRef(scan)));
    return scan;
  }

  /** The timer must not keep a delivered result in memory. */
  #expire(key: string, scan: WeakRef<Scan>): void {
    this.#after(RESULT_KEPT, () => this.#scans.get(key) === scan.deref() && this.#scans.delete(key));
  }

  #after(delay: Millis, call: () => void): () => void {
    return this.#clock.at(this.#clock.now() + delay, call);
  }
}
