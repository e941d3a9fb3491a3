/** Serves the stored history, completed with the samples that the agents hold. */
import { groupOf, HISTORY, type MetricHistory } from '../../../api/history.ts';
import { malformed } from '../../../base/error.ts';
import { HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import { endOf, type Grid, gridOver, METRICS, type Peaks, valuesOf } from '../../../protocol/peaks.ts';
import { SAMPLE_INTERVAL } from '../../../protocol/sampleInterval.ts';
import type { MetricStore } from '../../../store/sql-metrics.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { askMembers } from '../queries/members.ts';
import { topologyOf } from '../queries/service.ts';
import { AgentPeaks } from './agentPeaks.ts';
import { DETAILS, type Group, HOURS, MINUTES, readStored } from './blocks.ts';
import { combineMember, combineSizes } from './combine.ts';
import { databaseOf, measuredSizes, readStoredSizes } from './sizes.ts';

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
      const asked = askMembers(recent.count === 0 ? [] : members, async ({ host, serviceId }) => {
        const peaks = await agents.ask(host, [serviceId], recent);
        const [measurements = []] = await agents.sizes(host, [serviceId], now - recent.start);
        return { peaks, sizes: measuredSizes(measurements, now) };
      });
      const names = only === undefined ? [...new Set(all.map(groupOf))] : [only];
      const stored = await Promise.all(names.map((group) => readGroup(history, { uid, group }, grid)));
      const { answers, missing } = await asked;

      const groups = stored.map(({ group, basic, details, sizes }) => {
        const current = members.filter((member) => groupOf(member) === group).map(({ name }) => name);
        const live = answers.filter(({ member }) => groupOf(member) === group);
        const removed = [...basic].flatMap(([name, { codes }]) => (codes.some(Boolean) ? name : []));
        const curves = [...new Set([...current, ...removed])].map((name) => {
          const held = live.find(({ member }) => member.name === name)?.value.peaks;
          return { name, peaks: combineMember(grid, held, basic.get(name), details.get(name)) };
        });
        const measured = live.flatMap(({ value }) => value.sizes);
        const largest = combineSizes(
          grid,
          measured,
          sizes,
          curves.map(({ peaks }) => peaks),
        );
        return { group, curves, largest };
      });
      return {
        start: grid.start,
        stepMillis: grid.step,
        recording: history !== undefined,
        members: groups
          .flatMap(({ curves }) => curves)
          .map(({ name, peaks }) => {
            const values = Object.fromEntries(METRICS.map((metric) => [metric, present(peaks, metric)]));
            const error = missing.find(({ member }) => member === name)?.reason;
            return { name, values: values as Values, ...(error !== undefined && { error }) };
          }),
        databases: groups.flatMap(({ group: replicaSet, largest }) =>
          largest.metrics.map((metric) => ({
            replicaSet,
            name: databaseOf(metric),
            bytes: present(largest, metric),
          })),
        ),
      };
    },
  });
}

interface Stored extends Group {
  readonly basic: ReadonlyMap<string, Peaks>;
  readonly details: ReadonlyMap<string, Peaks>;
  readonly sizes: readonly Peaks[];
}

async function readGroup(store: MetricStore | undefined, group: Group, grid: Grid): Promise<Stored> {
  if (store === undefined) return { ...group, basic: new Map(), details: new Map(), sizes: [] };
  return {
    ...group,
    basic: await readStored(store, group, grid),
    details: await readStored(store, group, grid, DETAILS),
    sizes: await readStoredSizes(store, group, grid),
  };
}

/** The finest step that is kept for the whole range and needs no more than `points`. */
function gridFor(since: Millis, until: Millis, points: number, now: Millis): Grid {
  const least = Math.max(1, (until - since) / (points - 1));
  if (since >= now - HOUR && least <= SAMPLE_INTERVAL) return gridOver(since, until, SAMPLE_INTERVAL);
  const unit = since >= now - MINUTES.keep && least < HOUR ? MINUTE : HOUR;
  return gridOver(since, until, Math.ceil(least / unit) * unit);
}

/** Three digits are exact. */
const present = (peaks: Peaks, metric: string): (number | null)[] =>
  valuesOf(peaks, metric).map((value) => value && Number(value.toPrecision(3)));
