/** Plays one script, and checks the promises after each step. */

import { setTimeout as sleep } from 'node:timers/promises';
import { SECOND } from '../../src/base/units.ts';
import { argumentsOf, type Script, type Step, stepText } from './draw.ts';
import { type Change, type Event, isFault, NoEffect } from './event.ts';
import { checkEitherAlone } from './judge/eitherAlone.ts';
import { checkContinuity, checkLatest, checkLiveData, checkPosition, checkTime } from './judge/exact.ts';
import { checkHealth, followLimitRemedies } from './judge/healthy.ts';
import { checkDeletion, checkOwnerInCharge } from './judge/ownerInCharge.ts';
import { checkProtection, untilJudged } from './judge/protection.ts';
import { checkQuiet } from './judge/quiet.ts';
import { untilAlertsResolve, untilRecovered } from './judge/recovery.ts';
import { checkSafeRemedies } from './judge/safeRemedies.ts';
import { Refusal, Violation } from './judge/violation.ts';
import { Scenario, type ScenarioOptions } from './scenario.ts';

export interface Result {
  readonly acknowledgedWrites: number;
  readonly comparedRestores: number;
  /** Without the events that did not take effect. */
  readonly steps: readonly Step[];
}

/** A change that a fault has defeated must work once that fault has ended. */
async function runChange(scenario: Scenario, change: Change, faultsEnded: Promise<unknown>): Promise<void> {
  try {
    await change.run(scenario);
  } catch (error) {
    const hasCause = scenario.period.faults.length > 0 || scenario.damagedAt !== undefined;
    if (!(error instanceof Refusal && hasCause)) throw error;
    scenario.say(`will repeat after the fault: ${error.message}`);
    await faultsEnded;
    await untilRecovered(scenario, scenario.shop);
    await change.run(scenario);
  }
}

/** Returns the events that took effect. */
async function playStep(scenario: Scenario, step: Step): Promise<Step> {
  const { rng, shop, other } = scenario;
  scenario.beginStep(step);
  const starts = step.map((_, index) => sleep(index * (1 + rng.below(6)) * SECOND));
  const missed = new Set<Event>();
  const happen = (index: number, action: () => Promise<void>): Promise<void> =>
    starts[index]!.then(action).catch((error: unknown) => {
      if (!(error instanceof NoEffect)) throw error;
      missed.add(step[index]!);
      scenario.say(`${step[index]!.name} did not take effect: ${error.message}`);
    });
  const faultsEnded = Promise.all(
    step.map((event, index) => isFault(event) && happen(index, () => event.cause(scenario))),
  );
  const changes = step.map(
    (event, index) => !isFault(event) && happen(index, () => runChange(scenario, event, faultsEnded)),
  );
  await Promise.all([faultsEnded, ...changes]);
  scenario.say('the events have ended');
  await Promise.all([untilRecovered(scenario, shop), untilRecovered(scenario, other)]);
  await checkQuiet(scenario, step);
  await checkLiveData(scenario);
  await checkContinuity(scenario);
  await checkSafeRemedies(scenario);
  await checkOwnerInCharge(scenario);
  return step.filter((event) => !missed.has(event));
}

async function checkBackups(scenario: Scenario, isLast: boolean): Promise<void> {
  const { rng, shop, period } = scenario;
  // Each comparison costs a clone, so an uneventful step gets only one.
  const needsLatest = isLast || period.faults.includes('loss');
  if (needsLatest) await checkLatest(scenario);
  await rng.pick([checkTime, checkTime, checkPosition, ...(needsLatest ? [] : [checkLatest])])(scenario);
  await untilRecovered(scenario, shop);
  period.until = Date.now();
  checkProtection(scenario);
}

async function checkEnd(scenario: Scenario): Promise<void> {
  await untilJudged(scenario);
  await followLimitRemedies(scenario);
  await untilAlertsResolve(scenario);
  await checkDeletion(scenario);
  await checkEitherAlone(scenario);
}

/** Throws if a promise is broken. The message has the arguments that repeat the script. */
export async function play(script: Script, options: ScenarioOptions): Promise<Result> {
  const scenario = await Scenario.start(script, options);
  let place = 'the set-up';
  const steps: Step[] = [];
  try {
    await scenario.createDatabases();
    await Promise.all([scenario.shop, scenario.other].map((subject) => untilRecovered(scenario, subject)));
    for (const [index, step] of script.steps.entries()) {
      place = `step ${index + 1}, ${stepText(step)}`;
      scenario.say(place);
      steps.push(await playStep(scenario, step));
      if (options.clientsOnly) scenario.period.until = Date.now();
      else await checkBackups(scenario, index === script.steps.length - 1);
      checkHealth(scenario);
    }
    place = 'the end';
    if (!options.clientsOnly) await checkEnd(scenario);
    const acknowledgedWrites = scenario.shop.ledger.acknowledged().length;
    return { acknowledgedWrites, comparedRestores: scenario.comparedRestores, steps };
  } catch (error) {
    const text = error instanceof Violation ? error.message : (error as Error).stack;
    throw new Error(`${argumentsOf(script)}\nat ${place}: ${text}\n${scenario.shop.summary()}`);
  } finally {
    await scenario.stop();
  }
}
