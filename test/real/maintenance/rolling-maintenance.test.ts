// @module-tag real-periods
/** Host maintenance for three replica sets that overlap on five hosts, each under a majority writer. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { processesOn, startHost } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { LONG, Stack } from '../../support/stack.ts';

const HOSTS = ['db1', 'db2', 'db3', 'db4', 'db5'];
const PLACEMENT = { alpha: ['db1', 'db2', 'db3'], beta: ['db3', 'db4', 'db5'], gamma: ['db5', 'db1', 'db2'] };
let stack: Stack;
let alpha: Database;
let beta: Database;
let gamma: Database;

beforeAll(async () => {
  stack = await Stack.start({ agents: [] });
  for (const host of HOSTS) await startHost(stack, host);
  const create = (name: keyof typeof PLACEMENT): Promise<Database> =>
    Database.create(stack, name, {
      type: 'ReplicaSet',
      members: 3,
      version: MONGODB,
      placement: { hosts: PLACEMENT[name] },
    });
  [alpha, beta, gamma] = await Promise.all([create('alpha'), create('beta'), create('gamma')]);
});
afterAll(() => stack?.stop());

interface Action {
  readonly state: string;
  readonly reason: string;
  readonly message: string;
}

async function actions(): Promise<readonly Action[]> {
  const { items } = await stack.server.api.get<{ items: { groups: Action[][] }[] }>(
    '/api/v1/maintenance/tasks',
  );
  return items.flatMap((task) => task.groups.flat());
}

const underWrites = (work: () => Promise<void>): Promise<void> =>
  alpha.underWrites(() => beta.underWrites(() => gamma.underWrites(work)));

test('C1 C2.5 C6.1 S1 S13 a rolling task kills the members of every host, never two of one replica set at once', () =>
  underWrites(async () => {
    const before = new Map(HOSTS.map((host) => [host, processesOn(stack, host)]));
    for (const [host, pids] of before)
      writeFileSync(path.join(stack.dir, `${host}.sh`), `kill -KILL ${pids.join(' ')}\n`);
    const options = ['--all-hosts', '--in-flight', '2', '--reason', 'kernel', '--name', 'roll'];
    let finished = false;
    const running = stack
      .belay(['maintenance', 'run', ...options, '--', 'sh', path.join(stack.dir, '{host}.sh')])
      .finally(() => {
        finished = true;
      });
    const waiting: Action[] = [];
    const watch = async (): Promise<boolean> => {
      const down = HOSTS.filter((host) => processesOn(stack, host).length < (before.get(host)?.length ?? 0));
      for (const hosts of Object.values(PLACEMENT))
        expect(hosts.filter((host) => down.includes(host)).length, down.join()).toBeLessThan(2);
      waiting.push(...(await actions()).filter((a) => a.state === 'pending' && a.reason !== 'NotTried'));
      return finished;
    };
    await stack.until(watch, 'the end of the task', 2 * LONG);
    expect(await running).toMatchObject({ code: 0, out: expect.stringContaining('5 of 5') });
    expect(waiting).not.toEqual([]);
    expect(waiting.filter((action) => action.message === '')).toEqual([]);
    expect(new Set([...[...before.values()].flat(), ...stack.mongods()]).size).toBe(18);
    expect(await actions()).toEqual([]);
  }));
