/** Changes without restarts, and switchovers, on one replica set. Each test builds on the one before. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { MIB } from '../../../src/base/units.ts';
import type { MemberStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { Database, type Fields } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { changeAsPlanned, operateAsPlanned } from '../../support/plan.ts';
import { commandOf, Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;

const INITIAL = { setParameter: { transactionLifetimeLimitSeconds: 90 } };
const CHANGED = {
  operationProfiling: { slowOpThresholdMs: 250, slowOpSampleRate: 0.5, mode: 'slowOp' },
  setParameter: { cursorTimeoutMillis: 123_000, allowDiskUseByDefault: 'false' },
  storage: { oplogMinRetentionHours: 1.5, wiredTiger: { engineConfig: { cacheSizeGB: 0.3 } } },
  systemLog: { component: { index: { verbosity: 1 } } },
};
const AS_CHANGED = [250, 0.5, 1, 123_000, false, 60, 1, 307, 1.5];
const DEFAULTS = [100, 1, 0, 600_000, true, 60, -1, 256, 0];

beforeAll(async () => {
  stack = await Stack.start();
  const spec = { type: 'ReplicaSet', members: 3, version: MONGODB, additionalMongodConfig: INITIAL };
  db = await Database.create(stack, 'orders', spec);
});
afterAll(() => stack?.stop());

async function settingsOf(member: MemberStatus): Promise<readonly unknown[]> {
  const profile = await db.commandOn(member, { profile: -1 });
  const parameters = await db.commandOn(member, { getParameter: '*' });
  const status = await db.commandOn(member, { serverStatus: 1 });
  return [
    profile['slowms'],
    profile['sampleRate'],
    profile['was'],
    parameters['cursorTimeoutMillis'],
    parameters['allowDiskUseByDefault'],
    parameters['transactionLifetimeLimitSeconds'],
    parameters['logComponentVerbosity'].index.verbosity,
    status['wiredTiger'].cache['maximum bytes configured'] / MIB,
    status['oplogTruncation'].oplogMinRetentionHours ?? 0,
  ];
}

async function expectOnAll(expected: readonly unknown[]): Promise<void> {
  expect(await Promise.all((await db.members()).map(settingsOf))).toEqual(Array(3).fill(expected));
}

const files = (): readonly Fields[] =>
  stack
    .mongods()
    .map((pid) => parse(readFileSync(commandOf(pid).find((word) => word.endsWith('.conf')) ?? '', 'utf8')));
const term = async (): Promise<number> => (await db.command({ replSetGetStatus: 1 }))['term'];
const primary = async (): Promise<string> => (await db.member({ state: 'PRIMARY' })).name;

test('settings change without a restart or an election, and survive a later restart', async () => {
  const before = [stack.mongods(), await term()];
  const { plan } = await changeAsPlanned(db, { additionalMongodConfig: CHANGED });
  expect(plan.steps).toMatchObject(Array(3).fill({ verb: 'applySettings', impact: 'nothing goes down' }));
  expect(plan.steps.at(-1)?.targets).toEqual([await primary()]);
  expect([stack.mongods(), await term()]).toEqual(before);
  await expectOnAll(AS_CHANGED);
  expect(files()).toMatchObject(Array(3).fill(CHANGED));
  await db.crash(await db.member({ state: 'SECONDARY' }));
  await expectOnAll(AS_CHANGED);
});

test('a value that the server refuses reaches no file and no member', async () => {
  const before = [stack.mongods(), files()];
  // The startup check accepts both values; only the running server rejects the second.
  const systemLog = { component: { index: { verbosity: 2 } }, verbosity: 9 };
  await db.apply({ additionalMongodConfig: { ...CHANGED, systemLog } });
  expect(await db.blocked('SnapshotRejected')).toMatch(/orders-\d rejects systemLog.verbosity/);
  await expectOnAll(AS_CHANGED);
  expect([stack.mongods(), files()]).toEqual(before);
});

test('removing settings restores their defaults', async () => {
  const pids = stack.mongods();
  await db.change({ additionalMongodConfig: undefined });
  await expectOnAll(DEFAULTS);
  expect(JSON.stringify(files())).not.toMatch(/operationProfiling|cursorTimeoutMillis|component/);
  expect(stack.mongods()).toEqual(pids);
});

test('the plan names the options that need a restart', async () => {
  const additionalMongodConfig = { ...CHANGED, net: { maxIncomingConnections: 5000 } };
  const { out } = await stack.belay(
    ['plan', '-f', '-'],
    JSON.stringify(db.document({ additionalMongodConfig })),
  );
  expect(out.match(/; net.maxIncomingConnections needs a restart/g)).toHaveLength(3);
});

test('a switchover elects the chosen member and loses no write', () =>
  db.underWrites(async () => {
    const pids = stack.mongods();
    const first = await primary();
    const chosen = (await db.members({ state: 'SECONDARY' })).at(-1)?.name ?? '';
    await operateAsPlanned(db, { type: 'Switchover', member: chosen });
    expect(await primary()).toBe(chosen);
    expect(await stack.run('switchover', 'orders', first)).toContain(`${first} is primary`);
    expect(stack.mongods()).toEqual(pids);
  }));

test('with a member frozen, settings and a switchover reach the others', async () => {
  const [frozen, other] = (await db.members({ state: 'SECONDARY' })) as [MemberStatus, MemberStatus];
  const pid = db.pidOf(frozen) as number;
  process.kill(pid, 'SIGSTOP');
  try {
    await stack.until(
      async () => (await db.member({ name: frozen.name })).state !== 'SECONDARY',
      'the failure',
    );
    const refusal = await stack.belay(['switchover', 'orders', frozen.name]);
    expect(refusal).toMatchObject({ code: 4, err: expect.stringContaining('cannot become primary') });
    await db.apply({ additionalMongodConfig: CHANGED });
    await stack.run('switchover', 'orders', other.name);
    await expect.poll(() => settingsOf(other), { timeout: stack.patience }).toEqual(AS_CHANGED);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  await db.ready();
  await expectOnAll(AS_CHANGED);
  expect(db.pidOf(frozen)).toBe(pid);
});
