/** A primary fails with acknowledged writes that no other member has. Each test builds on the one before. */
import { execFile } from 'node:child_process';
import { existsSync, globSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import type { MemberStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import type { StatusProblem } from '../../../src/model/kinds/statusProblem.ts';
import { addReceiver, alertsOf } from '../../support/alerts.ts';
import { Database } from '../../support/database.ts';
import { killHost, startHost } from '../../support/hosts.ts';
import { preservedDocuments, problemsWith } from '../../support/integrity.ts';
import { commandsOf, missingLines } from '../../support/markdown.ts';
import { installMongoTools } from '../../support/migration/install.ts';
import { MONGODB_7, MONGODB_DIR } from '../../support/mongodb.ts';
import { read } from '../../support/pages.ts';
import { kill, Stack } from '../../support/stack.ts';

const run = promisify(execFile);
/** mongod cannot roll back writes that span more than this. */
const TIME_LIMIT_SECONDS = 1;

let stack: Stack;
let db: Database;
let tools: string;

beforeAll(async () => {
  tools = await installMongoTools();
  stack = await Stack.start({ agents: [] });
  await Promise.all(['db1', 'db2', 'db3'].map((host) => startHost(stack, host)));
  const security = { tls: { mode: 'disabled' } };
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB_7,
    security,
  });
}, 8 * MINUTE);
afterAll(() => stack?.stop());

const range = (first: number, count: number): number[] => Array.from({ length: count }, (_, i) => first + i);

/** Inserts the batches while the secondaries are down, and fails over. Returns the old primary, whose host is down. */
async function failOverAfter(...batches: readonly (readonly number[])[]): Promise<MemberStatus> {
  await db.ready();
  const primary = await db.member({ state: 'PRIMARY' });
  const hosts = (await db.members({ state: 'SECONDARY' })).map(({ hostName = '' }) => hostName);
  await db.withClient(async (client) => {
    const orders = client.db('shop').collection<{ _id: number; item?: string }>('orders');
    await orders.insertOne({ _id: -batches[0]![0]! }, { writeConcern: { w: 3, journal: true } });
    await Promise.all(hosts.map((host) => killHost(stack, host)));
    for (const [index, ids] of batches.entries()) {
      if (index > 0) await sleep((TIME_LIMIT_SECONDS + 1.5) * SECOND);
      await orders.insertMany(
        ids.map((_id) => ({ _id, item: 'lamp' })),
        { writeConcern: { w: 1, journal: true } },
      );
    }
    await killHost(stack, primary.hostName!);
  }, 'databaseAdmin');
  await Promise.all(hosts.map((host) => startHost(stack, host)));
  await stack.until(
    async () => ((await db.status()).primary ?? primary.name) !== primary.name,
    'a new primary',
  );
  return primary;
}

/** Waits until the status has so many problems with this code, and returns the newest. */
async function untilProblem(code: string, count = 1): Promise<StatusProblem> {
  await expect
    .poll(async () => problemsWith(await db.status(), code), { timeout: stack.patience })
    .toHaveLength(count);
  return problemsWith(await db.status(), code)[0]!;
}

const idsIn = async (problem: StatusProblem): Promise<readonly number[]> =>
  (await preservedDocuments(problem, 'shop.orders', MONGODB_7)).map(({ _id }) => _id);

/** Runs the commands of one section of the manual on the files that a problem names. */
async function followManual(heading: string, { details }: StatusProblem): Promise<void> {
  const section =
    read('docs/tasks/damage.md')
      .split('\n## ')
      .find((text) => text.startsWith(heading)) ?? '';
  const { connectionString } = await db.login('databaseAdmin');
  const PATH = `${tools}:${MONGODB_DIR}/${MONGODB_7}/bin:${process.env['PATH']}`;
  const env = { PATH, FILES: details?.path, URI: connectionString };
  expect(commandsOf(section)).not.toEqual([]);
  for (const { text, output } of commandsOf(section)) {
    const { stdout, stderr } = await run(
      'sh',
      ['-c', text.replace('old-data.sock', `old-data-${process.pid}.sock`)],
      { env },
    );
    const forked = Number(/forked process: (\d+)/.exec(stdout)?.[1]);
    if (forked > 0) onTestFinished(({ task }) => void (task.result?.state === 'fail' && kill(forked)));
    expect(missingLines(output, stdout + stderr), `${text}\n${stdout}${stderr}`).toEqual([]);
  }
}

test(
  'S22 a rollback is reported with its collections, count and files, which the manual reads',
  async () => {
    const receiver = await addReceiver(stack);
    const { name, hostName = '' } = await failOverAfter(range(1, 79));
    await startHost(stack, hostName);
    const problem = await untilProblem('RolledBack');
    expect(problem.message).toContain(`${name} rolled back 79 writes to shop.orders`);
    expect(problem.details).toMatchObject({ host: hostName });
    expect((await idsIn(problem)).toSorted((a, b) => a - b)).toEqual(range(1, 79));
    await stack.until(() => alertsOf(receiver, 'Rollback').length > 0, 'the alert');
    expect(alertsOf(receiver, 'Rollback')).toEqual([`firing: ${problem.message}`]);
    expect(await stack.run('events', 'mongodb', 'orders')).toContain('rolled back 79 writes');
    await db.ready();
    await followManual('Writes were rolled back', problem);
  },
  8 * MINUTE,
);

test(
  'S22 the resync that is advised for a member that cannot roll back keeps its writes',
  async () => {
    await db.change({
      additionalMongodConfig: { setParameter: { rollbackTimeLimitSecs: TIME_LIMIT_SECONDS } },
    });
    const { name, hostName = '' } = await failOverAfter(range(100, 36), range(136, 36));
    await startHost(stack, hostName);
    const resync = async () => (await db.status()).remedies?.find(({ action }) => action === 'ResyncMember');
    await expect.poll(resync, { timeout: stack.patience }).toMatchObject({
      member: name,
      losesData: false,
      description: expect.stringContaining('keep its old data'),
    });
    await stack.run('resync', 'orders', name);
    await db.ready();

    const problem = await untilProblem('UnreplicatedData');
    await followManual("A member's old data was kept", problem);
    expect(await idsIn(problem)).toEqual(expect.arrayContaining(range(100, 72)));
    expect(await idsIn(await untilProblem('RolledBack'))).toHaveLength(79);
    rmSync(problem.details!.path!, { recursive: true });
    await untilProblem('UnreplicatedData', 0);
  },
  8 * MINUTE,
);

test(
  'S22 a primary that is replaced while its host is down keeps its writes when the host returns',
  async () => {
    const { name, hostName = '' } = await failOverAfter(range(200, 10));
    await stack.run('replace', 'orders', name);
    await startHost(stack, hostName);
    const problem = await untilProblem('UnreplicatedData');
    expect(problem.details).toMatchObject({ host: hostName });
    expect(await idsIn(problem)).toEqual(expect.arrayContaining(range(200, 10)));
    await stack.until(
      () => globSync(`${stack.agentDir(hostName)}/volumes/*`).length === 0,
      'the deletion of the volume',
    );
    expect(existsSync((await untilProblem('RolledBack')).details!.path!)).toBe(true);
  },
  8 * MINUTE,
);
