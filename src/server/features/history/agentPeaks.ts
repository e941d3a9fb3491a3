/** Reads the samples that agents hold, as peaks. */
import type { Clock } from '../../../base/clock.ts';
import { hasCode } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import type { Agents } from '../../../channel/agents.ts';
import { protocolError } from '../../../channel/wire.ts';
import { lacks, supports } from '../../../protocol/features.ts';
import type { SizeMeasurement } from '../../../protocol/monitor.ts';
import {
  BASIC_METRICS,
  codesFrom,
  type Grid,
  METRICS,
  type Peaks,
  peaksOf,
} from '../../../protocol/peaks.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';

/** The peaks of several members, for `memberPeaks`. Their codes follow one another. */
export type HostPeaks = Peaks;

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

  async ask(host: string, serviceIds: readonly string[], grid: Grid): Promise<HostPeaks> {
    const metrics = this.#hasDetails(host) ? METRICS : BASIC_METRICS;
    const size = grid.count * metrics.length;
    if (!this.isCostly(host)) {
      const text = await this.#monitor.ask<'peaks'>(host, {
        kind: 'peaks',
        serviceIds,
        ...grid,
        now: this.#clock.now(),
        metrics,
      });
      const bytes = Buffer.from(text, 'base64');
      if (bytes.length !== 2 * size * serviceIds.length) throw protocolError('result: wrong number of peaks');
      return { ...grid, metrics, codes: codesFrom(bytes) };
    }
    const codes = new Uint16Array(size * serviceIds.length);
    for (const [i, serviceId] of serviceIds.entries()) {
      const samples = await this.#monitor
        .ask<'samples'>(host, { kind: 'samples', serviceId, since: grid.start - 1 })
        .catch((failure) => (hasCode(failure, 'ServiceNotFound') ? [] : Promise.reject(failure)));
      codes.set(peaksOf(samples, grid, 0, metrics).codes, i * size);
    }
    return { ...grid, metrics, codes };
  }

  /** By member. An older agent has none. */
  async sizes(
    host: string,
    serviceIds: readonly string[],
    withinMillis: Millis,
  ): Promise<readonly (readonly SizeMeasurement[])[]> {
    if (!this.#hasDetails(host)) return [];
    return this.#monitor.ask<'sizes'>(host, { kind: 'sizes', serviceIds, withinMillis });
  }

  #hasDetails(host: string): boolean {
    return supports(this.#agents.host(host)?.facts, 'metricDetails');
  }
}

export function memberPeaks(all: HostPeaks, index: number): Peaks {
  const size = all.count * all.metrics.length;
  return { ...all, codes: all.codes.subarray(index * size, (index + 1) * size) };
}
