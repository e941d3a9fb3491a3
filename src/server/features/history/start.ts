import { asBelayError } from '../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { DiskWatch } from './diskWatch.ts';
import { Recorder } from './recorder.ts';
import { type HistoryDeps, TICKS_PER_MINUTE } from './schedule.ts';

/** The longest delay of a shutdown. */
const FINAL_SAVE: Millis = 2 * SECOND;

/** Without `recording`, the stored history only expires. Returns a function that stops it. */
export function startHistory(deps: HistoryDeps, recording: boolean): () => Promise<void> {
  const { agents, store, clock } = deps;
  const recorder = recording ? new Recorder(deps) : null;
  const disks = new DiskWatch(deps, recording);
  const stops = [
    agents.onChange(({ kind, host }) => {
      if (kind === 'host') recorder?.hostChanged(host);
    }),
    repeat(deps, 'cannot store the metric history', async (tick) => {
      await store.expireBlocks();
      await recorder?.tick(tick);
    }),
    repeat(deps, 'cannot check the growth of volumes', (tick) => disks.tick(tick)),
  ];
  return async () => {
    for (const stop of stops) stop();
    await recorder?.saveAll(clock.now() + FINAL_SAVE).catch(() => {});
  };
}

/** Ticks do not overlap. Of consecutive failures, only the first is logged. */
function repeat(
  { clock, log }: HistoryDeps,
  problem: string,
  work: (tick: number) => Promise<void>,
): () => void {
  let [stopped, failing] = [false, false];
  let cancel = (): void => {};
  const arm = (tick: number, previous: Millis): void => {
    cancel = clock.at(previous + MINUTE / TICKS_PER_MINUTE, async () => {
      const started = clock.now();
      try {
        await work(tick);
        failing = false;
      } catch (failure) {
        if (!failing && !stopped) log.warn(problem, { error: asBelayError(failure).message });
        failing = true;
      }
      if (!stopped) arm(tick + 1, started);
    });
  };
  arm(0, clock.now());
  return () => {
    stopped = true;
    cancel();
  };
}
