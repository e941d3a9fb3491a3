/** The promise "Exact": a clone to an offered time, to a position or to `latest` equals the ledger. */
import { formatMoment, MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import type { Scenario } from '../scenario.ts';
import { readIds } from '../site/application.ts';
import { STREAM_DELAY } from './continuity.ts';
import type { Expectation } from './ledger.ts';
import { TOLD_WITHIN } from './protection.ts';
import { untilRecovered } from './recovery.ts';
import { Refusal, Violation } from './violation.ts';

/** What to restore, as flags of `belay restore`, and what it must contain. */
export interface Target {
  readonly flags: readonly string[];
  readonly time: Millis;
  /** A function, because the client writes on while the restore runs. */
  readonly expected: () => readonly Expectation[];
}

/** Damage can end the ranges of several snapshots, and each is found by its own restore. */
const ATTEMPTS_AFTER_DAMAGE = 4;

export const timeTarget = ({ shop }: Scenario, time: Millis): Target => ({
  flags: ['--time', formatMoment(time)],
  time,
  expected: () => shop.ledger.at(time),
});

/** An offered time, mostly from the current step. The ends of a range are the likeliest to be wrong. */
export function offeredTime(scenario: Scenario, { inPlace = false } = {}): Target {
  const { shop, rng, period } = scenario;
  const ranges = shop.targets(inPlace);
  const recent = ranges.filter(({ to }) => to > period.from);
  const range = rng.pick(recent.length > 0 && rng.chance(0.8) ? recent : ranges);
  if (range === undefined) throw new Refusal('no time is offered');
  // A time after the client's last acknowledgement cannot be judged.
  const to = Math.min(range.to, Math.floor(Date.now() / SECOND) * SECOND);
  const from = period.from < to ? Math.max(range.from, Math.ceil(period.from / SECOND) * SECOND) : range.from;
  const inside = from + rng.below((to - from) / SECOND + 1) * SECOND;
  return timeTarget(scenario, rng.pick([range.from, to, inside, inside, inside]));
}

/** The position after a recent insert, away from the ends of its range. */
export function offeredPosition(scenario: Scenario, { inPlace = false } = {}): Target {
  const { shop, rng, period } = scenario;
  const ranges = shop.targets(inPlace);
  const offered = shop.ledger
    .acknowledged()
    .filter(({ nextPosition }) => nextPosition !== undefined)
    .filter(({ sentAt, ackedAt }) =>
      ranges.some(({ from, to }) => from + 2 * SECOND < sentAt && ackedAt + SECOND < to),
    );
  const recent = offered.filter(({ ackedAt }) => ackedAt > period.from);
  const write = rng.pick(recent.length > 0 ? recent : offered);
  if (write === undefined) return offeredTime(scenario, { inPlace });
  return {
    flags: ['--position', write.nextPosition!],
    time: write.ackedAt,
    expected: () => [shop.ledger.through(shop.ledger.historyOf(write), write.id)],
  };
}

/** `latest` must have every write whose moment the status has offered. */
export function latestTarget({ shop }: Scenario): Target {
  const write = shop.ledger.acknowledged().findLast(({ offeredAt }) => offeredAt !== undefined)!;
  return { flags: ['--time', 'latest'], time: write.ackedAt, expected: () => [shop.ledger.including(write)] };
}

export function compare(
  scenario: Scenario,
  what: string,
  found: readonly number[],
  expected: readonly Expectation[],
): void {
  const difference = scenario.shop.ledger.difference(found, expected);
  if (difference !== undefined) throw new Violation('Exact', `${what} ${difference}`);
  scenario.comparedRestores++;
  scenario.say(`${what} equals the ledger (${found.length} documents)`);
}

async function cloneAndCompare(scenario: Scenario, { flags, expected }: Target): Promise<void> {
  const { site, shop } = scenario;
  const name = scenario.newName('clone');
  try {
    await site.belay('restore', 'clone', shop.name, name, ...flags, '--members', '1', '--timeout', '8m');
    const client = await site.stack.connect(name, 'databaseAdmin');
    const found = await readIds(client).finally(() => client.close());
    compare(scenario, `the clone with ${flags.join(' ')}`, found, expected());
  } finally {
    await site.deleteDatabase(name);
  }
}

/** Only a restore can find altered contents. Belay must then stop offering that time, and send an alert. */
async function requireWithdrawal(scenario: Scenario, { time }: Target, damagedAt: Millis): Promise<void> {
  const { shop, alerts } = scenario;
  if (!(await scenario.within(MINUTE, () => !shop.offers(time))))
    scenario.say(`${formatMoment(time)} is still offered, so the next restore must use other files`);
  const isTold = (): boolean => alerts.backupWarnings(shop.name).some(({ until }) => until > damagedAt);
  if (!(await scenario.within(TOLD_WITHIN, isTold)))
    throw new Violation('Protected or told', 'a restore has found damage, and no alert says so');
}

export async function checkTarget(scenario: Scenario, choose: (scenario: Scenario) => Target): Promise<void> {
  let target = choose(scenario);
  for (let attempt = 1; ; attempt++)
    try {
      return await cloneAndCompare(scenario, target);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      if (scenario.damagedAt === undefined || scenario.shape.offsite || attempt === ATTEMPTS_AFTER_DAMAGE)
        throw new Violation('Exact', `an offered restore failed: ${error.message}`);
      scenario.say(error.message);
      await requireWithdrawal(scenario, target, scenario.damagedAt);
      await untilRecovered(scenario, scenario.shop);
      if (!scenario.shop.offers(target.time)) target = choose(scenario);
    }
}

export const checkTime = (scenario: Scenario): Promise<void> => checkTarget(scenario, offeredTime);
export const checkPosition = (scenario: Scenario): Promise<void> => checkTarget(scenario, offeredPosition);
export const checkLatest = (scenario: Scenario): Promise<void> => checkTarget(scenario, latestTarget);

export async function checkLiveData(scenario: Scenario): Promise<void> {
  const { ledger } = scenario.shop;
  const last = ledger.acknowledged().at(-1)!;
  const difference = ledger.difference(await scenario.asAdmin(readIds), [ledger.including(last)]);
  if (difference !== undefined) throw new Violation('Exact', `the running database ${difference}`);
}

/** While the cluster time is ahead, `latest` has the recent writes, and a recent time is exact or refused for the clock. */
export async function checkWhileAhead(scenario: Scenario): Promise<void> {
  const { ledger } = scenario.shop;
  const write = ledger.acknowledged().findLast(({ ackedAt }) => ackedAt < Date.now() - 12 * SECOND)!;
  await checkTarget(scenario, () => ({
    ...latestTarget(scenario),
    expected: () => [ledger.including(write)],
  }));
  await cloneAndCompare(scenario, timeTarget(scenario, Math.ceil(write.ackedAt / SECOND) * SECOND)).catch(
    (error: unknown) => {
      if (!(error instanceof Refusal && /clock/.test(error.message))) throw error;
    },
  );
}

export async function checkContinuity(scenario: Scenario): Promise<void> {
  for (const { name, ledger, application } of [scenario.shop, scenario.other]) {
    const writes = ledger.acknowledged();
    const problems = (): readonly string[] => application.habits.record.problems(writes);
    if (!(await scenario.within(STREAM_DELAY, () => problems().length === 0)))
      throw new Violation('Before or after', `in ${name}, ${problems().join('; ')}`);
  }
}
