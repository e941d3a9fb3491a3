// @module-tag archive
/** A backed-up primary, secondary and arbiter lose one member after another. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { splitHostPort } from '../../../src/base/address.ts';
import type { StatusProblem } from '../../../src/model/kinds/statusProblem.ts';
import { documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { BackedUpSet } from '../../support/external/backupsOnly.ts';
import { ROOT } from '../../support/external/replicaSet.ts';
import { installMongoTools } from '../../support/migration/install.ts';

const tools = await installMongoTools();
let orders: BackedUpSet;

beforeAll(async () => {
  const members = [{}, { config: { priority: 0 } }, { config: { arbiterOnly: true } }];
  orders = await BackedUpSet.start({ members });
  await orders.mark(1);
  await orders.mark(2);
  await orders.apply({});
  await orders.untilProtected();
});
afterAll(() => orders?.stop());

async function untilProblem(
  code: 'CommitPointStalled' | 'BackupMemberAhead',
): Promise<StatusProblem | undefined> {
  const { problems = [] } = await orders.backups.untilProblem(code);
  return problems.find((problem) => problem.code === code);
}

/** Returns when Belay's member has the document, which needs no majority. */
const insertUncommitted = (_id: number): Promise<unknown> =>
  orders.set.command({ insert: 'marks', documents: [{ _id }], writeConcern: { w: 2 } }, 'shop');

test("when only Belay's member is left, the printed command saves the writes that the archive lacks", async () => {
  const { set, stack } = orders;
  await set.kill(set.member(1));
  await insertUncommitted(3);
  expect((await untilProblem('CommitPointStalled'))?.message).toContain(
    `commit point has stalled, because ${set.member(1).host} is unreachable`,
  );
  await Promise.all([set.kill(set.member(0)), set.kill(set.member(2))]);
  const offer = (await untilProblem('BackupMemberAhead'))?.remedies[0]?.description ?? '';
  const dump = offer.slice(offer.indexOf('mongodump')).replace('USER', ROOT.user);
  expect(await stack.run('describe', 'mongodb', 'orders')).toContain('mongodump');

  // The search for the clone's port begins at that of a member that is down.
  const ownersPorts = set.members.map(({ host }) => splitHostPort(host).port);
  await stack.apply(documentOf('Host', 'local', { firstPort: Math.min(...ownersPorts) }));
  const clone = await stack.belay([
    'restore',
    'clone',
    'orders',
    'copy',
    '--time',
    'latest',
    '--members',
    '1',
  ]);
  expect([clone.code, clone.err]).toEqual([0, expect.stringContaining('mongodump')]);
  const [copy] = await new Database(stack, 'copy', {}).members({});
  expect(copy?.port).toBeGreaterThan(Math.min(...ownersPorts));
  expect(ownersPorts).not.toContain(copy?.port);
  const marks = async (): Promise<unknown> => {
    const client = await stack.connect('copy', 'databaseAdmin');
    return client
      .db('shop')
      .collection('marks')
      .distinct('_id')
      .finally(() => client.close());
  };
  expect(await marks()).toEqual([1, 2]);

  execFileSync('sh', ['-c', `${tools}/${dump}`], { cwd: stack.dir, input: `${ROOT.pwd}\n` });
  const uri = (await stack.run('connect', 'copy', '--user', 'databaseAdmin', '--print')).trim();
  const load = ['--uri', uri, '--archive=orders.archive', '--nsInclude', 'shop.*', '--drop'];
  execFileSync(path.join(tools, 'mongorestore'), load, { cwd: stack.dir });
  expect(await marks()).toEqual([1, 2, 3]);
});
