/** Serves the stored history, completed with the samples that the agents hold. */
import { groupOf, HISTORY, type MetricHistory } from '../../../api/history.ts';
import { malformed } from '../../../base/error.ts';
import { HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import { SAMPLE_INTERVAL } from '../../../protocol/monitor.ts';
import {
  emptyPeaks,
  endOf,
  floorTo,
  type Grid,
  gridOver,
  METRICS,
  mergePeaks,
  type Peaks,
  valuesOf,
} from '../../../protocol/peaks.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { askMembers } from '../queries/members.ts';
import { topologyOf } from '../queries/service.ts';
import { AgentPeaks } from './agentPeaks.ts';
import { HOURS, MINUTES, readStored } from './blocks.ts';

type Values = MetricHistory['members'][number]['values'];

export function historyRoutes(deps: ApiDeps): readonly Endpoint[] {
  const agents = new AgentPeaks(deps.agents, deps.clock);
  return implement(HISTORY, {
    readMetricHistory: async (call) => {
      const { history, clock } = deps;
      const now = clock.now();
      const until = call.query('until') ?? now;
      const since = call.query('since') ?? until - call.query('hours') * HOUR;
      if (until < since) throw malformed('until must not be before since');
      const grid = gridFor(
        Math.max(since, now - HOURS.keep),
        Math.min(until, now),
        call.query('points'),
        now,
      );
      const { uid, members: all } = await topologyOf(deps, call.key('MongoDB'));
      const only = call.query('group');
      if (only !== undefined && !/^[\w.-]+$/.test(only))
        throw malformed('group must be the name of a replica set, or Routers');
      const members = all.filter((member) => only === undefined || groupOf(member) === only);

      const recent = gridOver(Math.max(grid.start, now - HOUR), endOf(grid) - 1, grid.step);
      const asked = askMembers(recent.count === 0 ? [] : members, ({ host, serviceId }) =>
        agents.ask(host, [serviceId], recent),
      );
      const coarse = gridOver(grid.start, endOf(grid) - 1, Math.max(grid.step, MINUTE));
      const stored = new Map<string, Peaks>();
      for (const group of only === undefined ? new Set(all.map(groupOf)) : [only])
        for (const [name, peaks] of history ? await readStored(history, { uid, group }, coarse) : [])
          if (peaks.codes.some(Boolean)) stored.set(name, peaks);
      const { answers, missing } = await asked;

      return {
        start: grid.start,
        stepMillis: grid.step,
        recording: history !== undefined,
        members: [...new Set([...members.map(({ name }) => name), ...stored.keys()])].map((name) => {
          const peaks = emptyPeaks(grid);
          const codes = answers.find(({ member }) => member.name === name)?.value;
          if (codes) mergePeaks(peaks, { ...recent, codes });
          const saved = stored.get(name);
          if (saved) (grid.step < MINUTE ? fillBefore : mergePeaks)(peaks, saved);
          const error = missing.find(({ member }) => member === name)?.reason;
          return { name, values: present(peaks), ...(error !== undefined && { error }) };
        }),
      };
    },
  });
}

/** The finest step that is kept for the whole range and needs no more than `points`. */
function gridFor(since: Millis, until: Millis, points: number, now: Millis): Grid {
  const least = Math.max(1, (until - since) / (points - 1));
  if (since >= now - HOUR && least <= SAMPLE_INTERVAL) return gridOver(since, until, SAMPLE_INTERVAL);
  const unit = since >= now - MINUTES.keep && least < HOUR ? MINUTE : HOUR;
  return gridOver(since, until, Math.ceil(least / unit) * unit);
}

/** Uses the stored minutes that ended before the agent's first sample. */
export function fillBefore({ start, step, count, codes }: Peaks, minutes: Peaks): void {
  const width = METRICS.length;
  const first = codes.findIndex(Boolean);
  const end = first < 0 ? start + count * step : floorTo(start + Math.floor(first / width) * step, MINUTE);
  for (let i = 0; start + i * step < end; i++) {
    const from = Math.floor((start + i * step - minutes.start) / minutes.step) * width;
    codes.set(minutes.codes.subarray(from, from + width), i * width);
  }
}

/** Three digits are exact. */
const present = (peaks: Peaks): Values =>
  Object.fromEntries(
    METRICS.map((metric) => [
      metric,
      valuesOf(peaks, metric).map((value) => value && Number(value.toPrecision(3))),
    ]),
  ) as Values;
