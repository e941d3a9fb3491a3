/** What a destination adds to status updates, and what a fleet-wide failure sends. BELAY_BENCH_DATABASES sets the size. */
import { MINUTE } from '../src/base/units.ts';
import { NotifiedFleet } from '../test/support/notifications.ts';
import { EXITED, statusWith } from '../test/support/plan/statuses.ts';
import { type BenchResult, compared, measured, median, none } from './lib.ts';

export const name = 'notifications';
export const withoutMongodb = true;

const SIZE = Number(process.env['BELAY_BENCH_DATABASES'] ?? 5_000);
const SPEC = {
  backup: { storage: 's3', schedules: [{ name: 'nightly', cron: '0 2 * * *', type: 'logical' }] },
};

/** In milliseconds. */
async function timed(work: () => Promise<void>): Promise<number> {
  const started = performance.now();
  await work();
  return performance.now() - started;
}

function updateAll(
  fleet: NotifiedFleet,
  members: Parameters<typeof statusWith>[0],
  message: string,
): Promise<number> {
  const backup = { lastSuccessful: { restoreTo: new Date(fleet.clock.now()).toISOString() } };
  return timed(async () => {
    for (let i = 0; i < SIZE; i++)
      await fleet.report(`shop/db${i}`, statusWith(members, { message, backup }), SPEC);
    await fleet.clock.advance(0);
  });
}

export async function run(): Promise<readonly BenchResult[]> {
  const [plain, watched] = [new NotifiedFleet(), new NotifiedFleet()];
  await Promise.all([plain.start('one'), watched.start('one')]);
  await watched.addDestination();
  const [without, withOne]: [number[], number[]] = [[], []];
  for (let round = 0; round < 9; round++) {
    without.push(await updateAll(plain, {}, `round ${round}`));
    withOne.push(await updateAll(watched, {}, `round ${round}`));
  }
  const idle = await timed(() => watched.clock.advance(10 * MINUTE));
  await updateAll(watched, { 1: EXITED }, 'down');
  await watched.clock.advance(10 * MINUTE);
  await Promise.all([plain.stop(), watched.stop()]);
  return [
    compared(
      `notifications: ${SIZE} status updates in memory, with a destination against without`,
      median(withOne),
      'ms',
      median(without),
      { ratioAtMost: 1.25 },
    ),
    measured(`notifications: one idle minute with ${SIZE} databases`, idle / 10, 'ms'),
    none(
      `notifications: alerts lost or repeated when ${SIZE} databases fail`,
      Math.abs(watched.alerts.length - SIZE),
      { requests: watched.attempts.length },
    ),
  ];
}
