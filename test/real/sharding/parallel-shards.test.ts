/** The manual's example of parallel shards, with members that cannot start. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import type { MemberStatus } from '../../../src/model/index.ts';
import { Database } from '../../support/database.ts';
import { filesOf, missingLines } from '../../support/markdown.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { kill, ROOT, Stack } from '../../support/stack.ts';

const page = readFileSync(path.join(ROOT, 'docs/tasks/sharded.md'), 'utf8');

/** Kills the member and takes its port, so that it stays down until the listener closes. */
async function keepDown(db: Database, member: MemberStatus): Promise<Server> {
  const listener = createServer((socket) => socket.destroy()).unref();
  await db.stack.until(() => {
    const pid = db.pidOf(member);
    if (pid !== undefined) kill(pid);
    return once(listener.listen(member.port, '127.0.0.1'), 'listening').then(
      () => true,
      () => false,
    );
  }, `the port of ${member.name}`);
  await db.blocked('PortTaken');
  return listener;
}

test('S2 shards restart and rotate in waves after a canary, and not while a member is down', async () => {
  const stack = await Stack.start();
  onTestFinished(() => stack.stop());
  const { spec } = parse(filesOf(page).get('wide.yaml') ?? '');
  const db = await Database.create(stack, 'wide', { ...spec, version: MONGODB_7 });
  await db.command({ shardCollection: 'live.writes', key: { _id: 'hashed' } });
  const { out } = await stack.belay(['restart', 'wide', '--plan']);
  const shown = /shows the order:\n\n```text\n([^`]+)\n```/.exec(page)![1]!;
  expect(missingLines(shown.split('\n'), out), out).toEqual([]);

  /** The replica sets of the steps that began together. */
  const waves = async (kind: string): Promise<readonly string[]> => {
    const steps = (await db.journal()).filter(({ step }) => step === kind);
    return [...Map.groupBy(steps, ({ at }) => at).values()].map((wave) =>
      wave
        .map(({ target }) => target.split('-')[1])
        .sort()
        .join('+'),
    );
  };
  const pids = stack.mongods();
  await db.underWrites(async (writer) => {
    const dead = await keepDown(db, await db.member({ replicaSet: 'wide-s2', state: 'SECONDARY' }));
    await stack.run('restart', 'wide', '--no-wait');
    await stack.run('rotate', 'tls', 'wide', '--no-wait');
    expect(await stack.run('describe', 'mongodb', 'wide')).toContain('3 shards left, up to 3 at a time');
    await expect.poll(() => waves('reload'), { timeout: stack.patience }).toEqual(['s2']);
    dead.close();

    await stack.until(async () => (await waves('reload')).includes('s1+s2'), 'the first wave');
    const canary = await db.member({ replicaSet: 'wide-s0', state: 'SECONDARY' });
    const failed = await keepDown(db, canary);
    const before = await waves('reload');
    await stack.until(
      async () => (await db.members({ stage: 'active', health: 'healthy' })).length === pids.length - 1,
      'the end of the wave',
    );
    expect(await stack.run('describe', 'mongodb', 'wide')).toContain(
      `waiting for ${canary.name} to be healthy`,
    );
    expect(await waves('reload')).toEqual(before);
    failed.close();

    // It queues behind the other two operations.
    await stack.run('rotate', 'users', 'wide');
    expect(await writer.stop()).toMatchObject({ errors: 0, lost: 0 });
  });
  expect((await waves('reload')).join(' ')).toMatch(/^s2 (cfg ){3}(s0 ){3}s1\+s2 [s12+ ]+ mongos mongos$/);
  for (const kind of ['rotateCertificate', 'giveLogins', 'rotateUsers'])
    expect(await waves(kind)).toContain('s1+s2');
  expect(stack.mongods().filter((pid) => pids.includes(pid))).toEqual([]);
  expect(await db.ready()).not.toHaveProperty('parallelRollout');
});
