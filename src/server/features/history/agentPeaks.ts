/** Reads the samples that agents hold, as peaks. */
import type { Clock } from '../../../base/clock.ts';
import { hasCode } from '../../../base/error.ts';
import type { Agents } from '../../../channel/agents.ts';
import { protocolError } from '../../../channel/wire.ts';
import { lacks } from '../../../protocol/features.ts';
import { codesFrom, type Grid, METRICS, type Peaks, peaksOf } from '../../../protocol/peaks.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';

export class AgentPeaks {
  readonly #agents: Pick<Agents, 'host'>;
  readonly #monitor: AgentMonitor;
  readonly #clock: Clock;

  constructor(agents: Pick<Agents, 'host' | 'monitor'>, clock: Clock) {
    this.#agents = agents;
    this.#monitor = new AgentMonitor(agents);
    this.#clock = clock;
  }

  /** An older agent needs one request for each member. */
  isCostly(host: string): boolean {
    return lacks(this.#agents.host(host)?.facts, 'history');
  }

  /** The codes of the members one after the other, for `memberPeaks`. */
  async ask(host: string, serviceIds: readonly string[], grid: Grid): Promise<Uint16Array> {
    const size = grid.count * METRICS.length;
    if (!this.isCostly(host)) {
      const text = await this.#monitor.ask<'peaks'>(host, {
        kind: 'peaks',
        serviceIds,
        ...grid,
        now: this.#clock.now(),
      });
      const bytes = Buffer.from(text, 'base64');
      if (bytes.length !== 2 * size * serviceIds.length) throw protocolError('result: wrong number of peaks');
      return codesFrom(bytes);
    }
    const codes = new Uint16Array(size * serviceIds.length);
    for (const [i, serviceId] of serviceIds.entries()) {
      const samples = await this.#monitor
        .ask<'samples'>(host, { kind: 'samples', serviceId, since: grid.start - 1 })
        .catch((failure) => (hasCode(failure, 'ServiceNotFound') ? [] : Promise.reject(failure)));
      codes.set(peaksOf(samples, grid).codes, i * size);
    }
    return codes;
  }
}

export function memberPeaks({ start, step, count }: Grid, codes: Uint16Array, index: number): Peaks {
  const size = count * METRICS.length;
  return { start, step, count, codes: codes.subarray(index * size, (index + 1) * size) };
}
