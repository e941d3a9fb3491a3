/** Measures the control plane of a converged fleet. */
import type { Server, Stack } from '../test/support/stack.ts';
import { clusterName, type FleetSize, MEMBERS } from './fleet.part.ts';
import { numbers, pidOf, type RunningFleet } from './fleetProcesses.part.ts';
import { cpuMillis, otherWrites, round, rssBytes, say, sleep } from './lib.ts';

/** Every member repeats its unchanged report this often. */
const REPORT_EVERY_SECONDS = 30;
const SCRAPE_EVERY_SECONDS = 30;
const MIB = 2 ** 20;

export const reportsPerSecond = ({ clusters }: FleetSize): number =>
  (clusters * MEMBERS) / REPORT_EVERY_SECONDS;

export interface Watched {
  readonly cpu: number;
  readonly rssMib: number;
  readonly storeWrites: number;
  readonly historyWrites: number;
  /** Besides leases and metric history. */
  readonly writes: number;
  readonly passesPerSecond: number;
}

export async function watch(stack: Stack, seconds: number, during?: () => Promise<void>): Promise<Watched> {
  const pid = pidOf(stack);
  const [before, cpu, started] = [await numbers(stack), cpuMillis(pid), performance.now()];
  await Promise.all([sleep(seconds * 1_000), during?.()]);
  const millis = performance.now() - started;
  const used = cpuMillis(pid) - cpu;
  const after = await numbers(stack);
  const result = {
    cpu: round((used / millis) * 100),
    rssMib: Math.round(rssBytes(pid) / MIB),
    storeWrites: after.storeWrites - before.storeWrites,
    writes: otherWrites(after) - otherWrites(before),
    historyWrites: after.historyWrites - before.historyWrites,
    passesPerSecond: round(((after.passes - before.passes) / millis) * 1_000),
  };
  say(JSON.stringify(result));
  return result;
}

/** Reads the per-database series, as Prometheus does. */
async function scrapeFor({ url, token }: Server, seconds: number): Promise<void> {
  const scrape = async (delay: number): Promise<void> => {
    await sleep(delay);
    const response = await fetch(`${url}/api/v1/metrics`, { headers: { authorization: `Bearer ${token}` } });
    if (!(await response.text()).includes(clusterName(0)))
      throw new Error(`the scrape has no database series (HTTP ${response.status})`);
  };
  const length = Math.ceil(seconds / SCRAPE_EVERY_SECONDS);
  await Promise.all(Array.from({ length }, (_, i) => scrape(i * SCRAPE_EVERY_SECONDS * 1_000)));
}

export const watchScraped = (stack: Stack, seconds: number): Promise<Watched> =>
  watch(stack, seconds, () => scrapeFor(stack.server, seconds));

/** With reports and scrapes, after `warmUpSeconds` of both. */
export async function watchSteady(
  { stack, agents, size }: RunningFleet,
  warmUpSeconds: number,
  seconds: number,
): Promise<Watched> {
  agents.report(reportsPerSecond(size));
  await watchScraped(stack, warmUpSeconds);
  const watched = await watchScraped(stack, seconds);
  agents.report(0);
  return watched;
}
