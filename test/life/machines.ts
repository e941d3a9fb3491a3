/** What the events of wrong machines expect of the status. */
import type { Millis } from '../../src/base/units.ts';
import { Violation } from './judge/violation.ts';
import type { Scenario } from './scenario.ts';
import type { Subject } from './site/subject.ts';

/** Waits until the status has a problem, and prints it with the line of `belay doctor` that matches. */
export async function untilNamed(
  scenario: Scenario,
  subject: Subject,
  code: string,
  inDoctor: RegExp,
): Promise<void> {
  const problem = () => subject.status.problems?.find((each) => each.code === code);
  await scenario.until(`the problem ${code} of ${subject.name}`, () => problem() !== undefined);
  scenario.say(`${code}: ${problem()?.message}`);
  const { out } = await scenario.site.stack.belay(['doctor']);
  const line = out.split('\n').find((each) => inDoctor.test(each));
  if (line === undefined)
    throw new Violation('Healthy or told', `belay doctor does not say ${inDoctor}:\n${out}`);
  scenario.say(`doctor: ${line}`);
}

/** The data is intact, so no remedy may give it up. */
export function checkNoLossAdvised({ name, status }: Subject): void {
  const remedy = status.remedies?.find(({ action }) =>
    /^(RestoreBackup|DeleteDatabase|AcceptDataLoss)$/.test(action),
  );
  if (remedy !== undefined)
    throw new Violation('Safe remedies', `${name} is intact, but is advised: ${remedy.description}`);
}

/** Returns when the control plane has followed the correction, which takes two minutes. */
export async function bootWithWrongClock(scenario: Scenario, offset: Millis): Promise<void> {
  const { site, shop } = scenario;
  await site.restartControlPlane(async () => site.controls.setClock('control-plane', offset));
  try {
    await untilNamed(scenario, shop, 'ClockWrong', /clock/);
  } finally {
    site.controls.setClock('control-plane', 0);
  }
  await scenario.until(
    'the end of ClockWrong',
    () => shop.status.problems?.every(({ code }) => code !== 'ClockWrong') ?? false,
  );
  const skew = shop.status.backup?.clockSkew;
  if (skew !== undefined)
    throw new Violation('Recovers', `the archived times from ${skew.from} on are refused`);
}

export const hasProblem = ({ status }: Subject, code: string): boolean =>
  status.problems?.some((problem) => problem.code === code) === true;
