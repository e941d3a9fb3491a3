/** The promise "Recovers": after a fault, protection and the running client return, by themselves or through a remedy. */
import { MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import type { Scenario } from '../scenario.ts';
import type { Subject } from '../site/subject.ts';
import { Violation } from './violation.ts';

const RECOVERY_LIMIT: Millis = 6 * MINUTE;
/** How long a user waits before following the status's advice. */
const REMEDY_AFTER: Millis = 100 * SECOND;
const CLIENT_LIMIT: Millis = 90 * SECOND;
/** These repair nothing, and the command for a crash's log differs with each crash. */
const ONLY_READS = /^belay (describe|logs) /;
const RESTART_ADVICE = /restart [^"]*(application|client)/i;

/** Waits for a write that is sent from now on. The client is restarted only if the status says so. */
export async function untilClientWrites(scenario: Scenario, subject: Subject): Promise<void> {
  const since = Date.now();
  const hasWritten = (): boolean => subject.ledger.acknowledged().some(({ sentAt }) => sentAt >= since);
  if (await scenario.within(CLIENT_LIMIT / 3, hasWritten)) return;
  if (RESTART_ADVICE.test(JSON.stringify(subject.status))) {
    scenario.say(`restarting the client of ${subject.name}, as its status says`);
    await subject.application.connect();
  }
  if (!(await scenario.within(CLIENT_LIMIT, hasWritten)))
    throw new Violation(
      'Recovers',
      `${subject.name} is Ready, but its running client cannot write: ${subject.application.lastError}`,
    );
}

/** Waits for a condition, and meanwhile runs each safe remedy of the status and the alerts once. */
async function followRemedies(
  scenario: Scenario,
  subject: Subject,
  goal: string,
  holds: () => boolean,
): Promise<void> {
  const tried = new Set<string>();
  for (const end = Date.now() + RECOVERY_LIMIT; !(await scenario.within(REMEDY_AFTER, holds));) {
    if (Date.now() > end) throw new Violation('Recovers', `${subject.name} did not become ${goal}`);
    const untried = (): string | undefined =>
      [...(subject.status.remedies ?? []), ...scenario.alerts.remedies(subject.name)]
        .flatMap(({ command, losesData }) => (losesData || command === undefined ? [] : command))
        .find((text) => !tried.has(text) && !ONLY_READS.test(text));
    // A member that keeps crashing has no remedy during each of its starts.
    await scenario.within(REMEDY_AFTER / 4, () => holds() || untried() !== undefined);
    const command = holds() ? undefined : untried();
    if (command === undefined) continue;
    tried.add(command);
    scenario.say(`following the remedy: ${command}`);
    await scenario.site.shell(command);
  }
}

export async function untilReady(scenario: Scenario, subject: Subject): Promise<void> {
  const since = Date.now();
  await followRemedies(scenario, subject, 'Ready', () => subject.readAt > since && subject.isReady);
}

export async function untilRecovered(scenario: Scenario, subject: Subject): Promise<void> {
  const since = Date.now();
  await untilReady(scenario, subject);
  await untilClientWrites(scenario, subject);
  await followRemedies(
    scenario,
    subject,
    'protected again',
    () =>
      subject.isBackupReady &&
      subject.ledger.writes.some(({ sentAt, offeredAt }) => sentAt >= since && offeredAt !== undefined),
  );
}

export async function untilAlertsResolve(scenario: Scenario): Promise<void> {
  // A gap and a rollback are reported for an hour, and an oplog that the client fills is rightly reported as short.
  const lasting = [
    'RestorableRangeEnded',
    'Rollback',
    ...(scenario.hasSmallOplog ? ['OplogWindowShort'] : []),
  ];
  const firing = (): string[] =>
    scenario.alerts
      .firing()
      .flatMap(({ type, key, message }) => (lasting.includes(type) ? [] : `${key}: ${message}`));
  if (!(await scenario.within(RECOVERY_LIMIT, () => firing().length === 0)))
    throw new Violation('Recovers', `alerts are still firing: ${firing().join('; ')}`);
}
