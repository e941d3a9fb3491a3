/** What a user asks of Belay, for the events in `events/changes`. */

import { setTimeout as sleep } from 'node:timers/promises';
import { type Millis, SECOND } from '../../src/base/units.ts';
import { objectPath } from '../../src/cli/core/connection/client.ts';
import type { Backup } from '../../src/model/index.ts';
import type { MemberStatus } from '../../src/model/kinds/mongodbStatus.ts';
import type { Fields } from '../support/database.ts';
import { compare, latestTarget } from './judge/exact.ts';
import type { Expectation } from './judge/ledger.ts';
import { untilClientWrites, untilReady } from './judge/recovery.ts';
import { checkFallback } from './judge/selective.ts';
import { Refusal, Violation } from './judge/violation.ts';
import type { Scenario } from './scenario.ts';
import { readIds } from './site/application.ts';

/** How a plan says that writes will not be protected. */
const ANNOUNCEMENT = /not (be )?(restorable|archived)|unprotected|cannot be restored/;
/** A range is offered to a whole second, and the client notices an interruption only with its next write. */
const RANGE_END_MARGIN: Millis = 3 * SECOND;

interface Outcome {
  readonly state?: string;
  readonly message?: string;
  readonly finishedAt?: string;
}

/** Throws `Refusal` unless the backup, restore, drill or operation succeeds. */
export async function untilSucceeded(scenario: Scenario, plural: string, name: string): Promise<void> {
  let outcome: Outcome | undefined;
  await scenario.until(`the end of ${plural}/${name}`, async () => {
    outcome = (await scenario.site.stack.object(plural, name))?.status as Outcome | undefined;
    return ['Succeeded', 'Failed', 'Cancelled'].includes(outcome?.state ?? '');
  });
  const text = `${plural}/${name} ${outcome?.state}: ${outcome?.message}`;
  if (outcome?.state !== 'Succeeded') throw new Refusal(text);
  scenario.say(text);
  // The snapshot may be from before an upgrade.
  if (scenario.damagedAt === undefined) checkFallback(text, scenario.firstVersion);
}

/** Runs a command that creates a named object, and waits for its result. Returns the name. */
export async function create(
  scenario: Scenario,
  plural: string,
  ...args: readonly string[]
): Promise<string> {
  const name = scenario.newName(plural.slice(0, -1));
  await scenario.site.belay(...args, '--name', name, '--no-wait');
  await untilSucceeded(scenario, plural, name);
  return name;
}

export async function operate(scenario: Scenario, spec: Fields): Promise<void> {
  const { site, shop } = scenario;
  await untilSucceeded(scenario, 'operations', await site.inTurn(() => site.stack.operate(spec, shop.name)));
}

/** Changes fields of the spec without waiting for the result. Returns the plan. */
export async function applyFields({ site, shop }: Scenario, fields: Fields): Promise<string> {
  shop.spec = { ...shop.spec, ...fields };
  const file = JSON.stringify(shop.document);
  const plan = await site.belayWith(file, 'plan', '-f', '-');
  await site.belayWith(file, 'apply', '-f', '-', '--accept-loss', 'protection,backups,restorable-times');
  return plan;
}

export async function changeSpec(scenario: Scenario, fields: Fields): Promise<void> {
  await applyFields(scenario, fields);
  await untilReady(scenario, scenario.shop);
}

export const backupPolicy = ({ shop }: Scenario): Fields => shop.spec['backup'] as Fields;

export async function usableBackups({ site, shop }: Scenario): Promise<readonly Backup[]> {
  const { items } = await site.inTurn(() =>
    site.stack.server.api.get<{ items: Backup[] }>(objectPath('backups', 'default')),
  );
  return items
    .filter(({ spec }) => spec.mongodbResourceRef.name === shop.name)
    .filter(({ status }) => status?.state === 'Succeeded' && status.problem === undefined)
    .sort((a, b) => Date.parse(a.status?.restoreTo ?? '') - Date.parse(b.status?.restoreTo ?? ''));
}

/** A member with data, in the wanted state if there is one. A deleted database has none. */
export function memberIn({ shop, rng }: Scenario, state: 'PRIMARY' | 'SECONDARY'): MemberStatus | undefined {
  const members = shop.status.members?.filter(({ role }) => role !== 'router') ?? [];
  const matching = members.filter((member) => member.state === state);
  return rng.pick(matching.length > 0 ? matching : members);
}

/** The host of such a member, or any host if the database has none. */
export function hostOfMember(
  scenario: Scenario,
  state = scenario.rng.pick(['PRIMARY', 'SECONDARY'] as const),
): string {
  return memberIn(scenario, state)?.hostName ?? scenario.rng.pick(scenario.site.hosts);
}

/** Notes that a range ends by design at this time. */
export function endRange({ period }: Scenario, time: Millis): void {
  period.rangeEndsAt = Math.min(period.rangeEndsAt ?? time, time - RANGE_END_MARGIN);
}

/** Believes a plan that announces unprotected writes. */
export function readPlan(scenario: Scenario, plan: string): void {
  const line = plan.split('\n').find((text) => ANNOUNCEMENT.test(text));
  if (line === undefined) return;
  scenario.say(`the plan says: ${line.trim()}`);
  scenario.period.announcedFrom ??= Date.now();
}

/** Runs `replace`, which replaces the data under the running client, and compares the result with the ledger. */
export async function replaceData(
  scenario: Scenario,
  what: string,
  expected: () => readonly Expectation[],
  replace: () => Promise<unknown>,
): Promise<void> {
  const { shop } = scenario;
  const { ledger } = shop;
  const sentBefore = ledger.writes.length;
  const from = Date.now();
  await replace();
  await untilReady(scenario, shop);
  await untilClientWrites(scenario, shop);
  const lastId = ledger.acknowledged().at(-1)!.id;
  const found = await scenario.asAdmin(readIds);
  // The new history begins with the unbroken run of the client's writes that leads up to now.
  const present = new Set(found);
  const lastReplaced = ledger.acknowledged().findLast(({ id }) => id <= lastId && !present.has(id));
  const lastBefore = Math.max(sentBefore, lastReplaced?.id ?? 0);
  const firstId = Math.min(...found.filter((id) => id > lastBefore));
  const expectations = expected();
  const lastOld = ledger.acknowledged().findLast(({ id }) => id < firstId)!;
  endRange(scenario, lastOld.ackedAt);
  const restored = ledger.branch(found, firstId);
  const { record } = shop.application.habits;
  const floor = record.counterAt(ledger.writes[Math.max(...restored) - 1]?.sentAt ?? 0);
  record.rewinds.push({ from: Math.min(from, lastOld.ackedAt), until: Date.now(), floor });
  compare(scenario, what, restored, expectations);
}

/** Restores in place with `belay restore SUBCOMMAND …`. Returns the name of the Restore. */
export async function restoreInPlace(
  scenario: Scenario,
  args: readonly string[],
  expected: () => readonly Expectation[],
): Promise<string> {
  let name = '';
  readPlan(scenario, await scenario.site.belay('restore', ...args, '--plan'));
  await replaceData(scenario, `restore ${args.join(' ')}`, expected, async () => {
    name = await create(scenario, 'restores', 'restore', ...args, '--yes');
  });
  return name;
}

/** Gives the cluster the number of shards of the current step. The range ends when MongoDB lists or forgets the shard. */
export async function changeShardCount(scenario: Scenario): Promise<void> {
  const shardCount = scenario.shape.shards;
  await applyFields(scenario, {
    shardCount,
    maintenance: { interruption: 'Allowed', shardRemoval: 'Allowed' },
  });
  let unchangedAt = Date.now();
  await scenario.until(`${shardCount} shards`, async () => {
    const sentAt = Date.now();
    const { shards } = await scenario.asAdmin(
      (client) => client.db('admin').command({ listShards: 1 }),
      'clusterAdmin',
    );
    if (shards.length !== shardCount) unchangedAt = sentAt;
    return shards.length === shardCount || sleep(2 * SECOND, false);
  });
  endRange(scenario, unchangedAt);
  await untilReady(scenario, scenario.shop);
}

/** Returns the printed command that brings the database back, and what that must restore. */
export async function deleteShop(
  scenario: Scenario,
): Promise<{ command: readonly string[]; expected: () => Expectation[] }> {
  const { ledger } = scenario.shop;
  const history = ledger.currentHistory;
  const offered = latestTarget(scenario);
  const output = await scenario.site.belay('delete', 'mongodb', 'shop', '--yes', '--timeout', '8m');
  const command = /to bring it back: belay (.*)/.exec(output)?.[1]?.split(' ');
  if (command === undefined) throw new Violation('Recovers', `the deletion names no way back: ${output}`);
  // A deletion that waits for the archive announces no loss.
  readPlan(scenario, output.replaceAll(/^.*the deletion waits.*$/gm, ''));
  // Only an announcement or damage excuses the loss of a write that was acknowledged.
  const mayLose = scenario.period.announcedFrom !== undefined || scenario.damagedAt !== undefined;
  // The printed command offers the last writes, and no status can.
  const since = scenario.period.from - RANGE_END_MARGIN;
  const lastWrites = mayLose ? [] : ledger.acknowledged().filter(({ ackedAt }) => ackedAt >= since);
  for (const write of lastWrites) {
    write.offeredAt ??= Date.now();
    write.passedAt ??= Date.now();
  }
  const expected = mayLose ? [...offered.expected()] : [ledger.through(history, ledger.writes.length)];
  return { command, expected: () => expected };
}

export async function bringBack({ site, shop }: Scenario, command: readonly string[]): Promise<void> {
  await site.belay(...command, '--no-wait');
  shop.spec = (await site.inTurn(() => site.stack.object('mongodb', shop.name)))?.spec as Fields;
}
