// @module-tag archive
/** A backed-up primary, secondary and arbiter lose one member after another. The tests build on each other. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import type { Document } from 'mongodb';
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

const setSecondaryVotes = (votes: number): Promise<void> =>
  orders.set.reconfigure((config) => ({
    ...config,
    members: config['members'].map((row: Document) => (row['_id'] === 1 ? { ...row, votes } : row)),
  }));

test('a stalled commit point is named with its dead member, whose vote the owner can take', async () => {
  const { set } = orders;
  const secondary = set.member(1);
  await set.kill(secondary);
  await insertUncommitted(2);
  const stall = await untilProblem('CommitPointStalled');
  expect(stall?.message).toContain(`commit point has stalled, because ${secondary.host} is unreachable`);
  expect((await orders.status()).message).toContain('majority writes are not acknowledged');

  expect(stall?.message).toContain('set its votes and priority to 0');
  await setSecondaryVotes(0);
  const now = Date.now();
  await orders.backups.untilArchived(({ archive }) => Date.parse(archive?.savedUntil ?? '') > now);
  await set.startMember(secondary);
  await set.untilHealthy();
  await setSecondaryVotes(1);
});

test("when only Belay's member is left, the printed command saves the writes that the archive lacks", async () => {
  const { set, stack } = orders;
  await set.kill(set.member(1));
  await insertUncommitted(3);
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
