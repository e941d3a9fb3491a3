// @module-tag restore
/** Restore drills of a logical backup. The tests build on each other. */
import { once } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { DrillStatus } from '../../../src/model/kinds/drill.ts';
import { untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { untilIdle } from '../../support/idle.ts';
import {
  insert,
  ONE_MEMBER,
  range,
  startWithStorage,
  timeBetweenMarks,
  WITH_PITR,
} from '../../support/restores.ts';
import type { TestS3 } from '../../support/s3.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let s3: TestS3;
let db: Database;
let files: readonly string[];

const run = (line: string): Promise<string> => stack.run(...line.split(' '));
const untilDrill = (name: string, reached: (status: DrillStatus) => boolean): Promise<DrillStatus> =>
  untilStatus(
    stack,
    'restoredrills',
    name,
    (status: DrillStatus) => reached(status) || status.finishedAt !== undefined,
  );

async function expectCleanedUp(): Promise<void> {
  expect(await run('get mongodb,restores -o name')).toBe('mongodb/orders\n');
  expect(stack.mongods()).toHaveLength(1);
  expect(await s3.keys()).toEqual(expect.arrayContaining([...files]));
}

beforeAll(async () => {
  ({ stack, s3 } = await startWithStorage());
  db = await Database.create(stack, 'orders', { ...ONE_MEMBER, ...WITH_PITR });
  await insert(db, 'shop.orders', range(50));
  await untilIdle(db);
  expect(await run('backup create orders --type logical --name first')).toMatch(/^backups\/first Succeeded/);
  await timeBetweenMarks(db, 'first');
  files = await s3.keys('default/');
});
afterAll(async () => {
  await stack?.stop();
  await s3?.close();
});

test('a drill survives a crash of the control plane, replays the oplog and records its result', async () => {
  await run(
    'backup drill orders --name good --no-wait --collection shop.marks --filter {"_id":{"$numberLong":"2"}}',
  );
  await untilDrill('good', ({ stage }) => stage === 'Restoring');
  stack.server.process.kill('SIGKILL');
  await once(stack.server.process, 'exit');
  stack.server = await stack.startServer('server');
  expect(await run('wait drill good --timeout 5m')).toMatch(
    /Succeeded: restored first in .*; validated 2 collections with 52 documents; the query matched 1\n/,
  );
  await expectCleanedUp();
  await run('delete drill good');
  const description = await run('describe mongodb orders');
  expect(description).toMatch(/^Last backup +first, data as of .* ago\)$/m);
  expect(description).toMatch(/^Restorable +\S+Z to \S+Z/m);
  expect(description).toMatch(/^Drill passed .* restored first in [1-9]/m);
  const headers = { authorization: `Bearer ${stack.server.token}` };
  const metrics = await (await fetch(`${stack.server.url}/api/v1/metrics`, { headers })).text();
  for (const name of [
    'drill_recovery',
    'drill_last_success_timestamp',
    'backup_last_success_timestamp',
    'backup_restorable_until_timestamp',
  ])
    expect(metrics).toMatch(
      new RegExp(`^belay_${name}_seconds\\{namespace="default",database="orders"\\} [1-9]`, 'm'),
    );
});

test('a cancelled drill and a bad query clean up', async () => {
  await run('backup drill orders --name cancelled --no-wait');
  await untilDrill('cancelled', ({ message = '' }) => message.includes('restore '));
  await run('delete drill cancelled');
  await expectCleanedUp();

  const query = '--collection shop.orders --filter {"n":{"$nope":1}}';
  const { code, out, err } = await stack.belay(
    `backup drill orders -o json --timeout 5m ${query}`.split(' '),
  );
  expect(code, err).toBe(1);
  expect(JSON.parse(out).status.failure).toMatch(/querying shop.orders: .*\$nope/);
  await expectCleanedUp();
  expect(await run('describe mongodb orders')).toMatch(/^Drill failed .*shop.orders/m);
});
