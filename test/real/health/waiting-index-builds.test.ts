/** Index builds that wait for their commit quorum. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { StatusProblem } from '../../../src/model/kinds/statusProblem.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { LONG, Stack } from '../../support/stack.ts';
import { runQuotedCommand, untilNoProblem, untilProblems } from '../../support/statusProblems.ts';

const CODE = 'IndexBuildWaiting';
let stack: Stack;
let db: Database;
let client: MongoClient;

beforeAll(async () => {
  stack = await Stack.start();
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    version: MONGODB,
    members: 3,
    memberConfig: [{ priority: 2 }, {}, {}],
  });
  stack.patience = 180_000;
  await db.member({ name: 'orders-0', state: 'PRIMARY' });
  client = await stack.connect('orders', 'databaseAdmin');
}, LONG);
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

const follow = (problem: StatusProblem) =>
  runQuotedCommand((database, command) => client.db(database).command(command), problem);

/** Starts a build on a collection that has a document. */
async function startBuild(name: string): Promise<{ readonly done: Promise<string> }> {
  const collection = client.db('shop').collection(name);
  await collection.insertOne({ a: 1 });
  const done = collection.createIndex({ a: 1 });
  done.catch(() => {});
  await stack.until(() => collection.indexExists('a_1'), 'the start of the build');
  return { done };
}

test(
  'a build names the member that is down, and each remedy finishes it',
  async () => {
    const pid = db.pidOf(await db.member({ name: 'orders-2' }))!;
    process.kill(pid, 'SIGSTOP');
    const [items, users] = [await startBuild('items'), await startBuild('users')];
    try {
      const problems = await untilProblems(
        db,
        CODE,
        (found) => found.filter(({ message }) => message.includes('unreachable')).length === 2,
      );
      expect(problems.map(({ message }) => message).sort()).toEqual([
        'the build of a_1 on shop.items waits for orders-2, which is unreachable',
        'the build of a_1 on shop.users waits for orders-2, which is unreachable',
      ]);
      await follow(problems.find(({ message }) => message.includes('shop.items'))!);
      expect(await items.done).toBe('a_1');
    } finally {
      process.kill(pid, 'SIGCONT');
    }
    expect(await users.done).toBe('a_1');
    await untilNoProblem(db, CODE);
    await db.ready();
  },
  2 * LONG,
);

test(
  'a build that outlasts the member it waited for is reported, although every member is healthy',
  async () => {
    const pid = db.pidOf(await db.member({ name: 'orders-2' }))!;
    process.kill(pid, 'SIGSTOP');
    const build = await startBuild('carts');
    try {
      // The agent's last reading may still have the builds of the previous test.
      await untilProblems(db, CODE, ([first]) => first?.message.includes('shop.carts') === true);
      await db.apply({ members: 1, memberConfig: [{ priority: 2 }] });
      await stack.until(async () => (await db.replicaSetConfig()).members.length === 1, 'the scale-down');
    } finally {
      process.kill(pid, 'SIGKILL');
    }
    // For a moment, the status still counts the votes of two members.
    const [problem] = await untilProblems(db, CODE, ([first]) =>
      /has left.*"commitQuorum\\":1/.test(JSON.stringify([first?.message, first?.remedies])),
    );
    expect(problem?.message).toContain('a_1 on shop.carts');
    await follow(problem!);
    expect(await build.done).toBe('a_1');
    await untilNoProblem(db, CODE);
  },
  2 * LONG,
);
