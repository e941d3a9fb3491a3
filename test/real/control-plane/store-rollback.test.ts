import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { LONG, Stack } from '../../support/stack.ts';
import { postgresMissing, startPostgres } from '../../support/store/postgres.ts';

const slowOps = (slowOpThresholdMs: number) => ({
  additionalMongodConfig: { operationProfiling: { slowOpThresholdMs } },
});

test.skipIf(postgresMissing() !== undefined)(
  'a store restored with pg_restore changes nothing until it is adopted',
  async () => {
    const postgres = await startPostgres();
    const stack = await Stack.start({ storeUrl: postgres.url });
    onTestFinished(() => stack.stop().then(postgres.stop));
    stack.patience = 90_000;
    const dump = join(stack.dir, 'dump');
    const tool = (name: string, ...args: string[]) =>
      execFileSync(join(postgres.bin, name), ['-d', postgres.url, ...args]);
    const restore = () => tool('pg_restore', '--clean', '--if-exists', dump);
    const restart = async (meanwhile = () => {}) => {
      stack.server.process.kill('SIGKILL');
      await once(stack.server.process, 'exit');
      meanwhile();
      stack.server = await stack.startServer('server');
    };
    const readyz = async () => (await fetch(`${stack.server.url}/readyz`)).json();
    const adopt = ['state', 'adopt', '--data', join(stack.dir, 'server'), '--store', postgres.url];

    const db = await Database.create(stack, 'orders', {
      type: 'ReplicaSet',
      members: 1,
      maintenance: { interruption: 'Allowed' },
      ...slowOps(101),
    });
    const stolen = JSON.parse(await stack.run('token', 'create', 'laptop', '-o', 'json'));
    tool('pg_dump', '-Fc', '-f', dump);
    await stack.run('token', 'revoke', stolen.id);
    expect((await stack.belay(adopt)).err).toContain('no rollback');
    await new Promise((resolve) => setTimeout(resolve, 3_000));
    await db.change(slowOps(102));
    const pids = stack.mongods();

    // The lease epochs of the dump are current, so only the agent's mark shows the loss.
    await restart(restore);
    await db.blocked('StoreRolledBack');
    expect((await db.status()).remedies?.[0]?.description).toContain('belay state adopt');
    expect(await readyz()).toMatchObject({ status: 'ok', rolledBack: true, leases: 0 });
    expect((await stack.belay(['get', 'hosts', '--token', stolen.token])).err).toContain('unknown token');
    expect(await stack.run(...adopt)).toContain('paused mongodb default/orders');
    expect((await stack.belay(['get', 'hosts'])).err).toContain('disabled');
    const admin = readFileSync(join(stack.dir, 'server', 'admin.token'), 'utf8').trim();
    await stack.run('token', 'confirm', '--all', '--token', admin);
    await db.blocked('Paused');
    await db.change({});
    expect(stack.mongods()).toEqual(pids);
    await db.change(slowOps(103));

    // The same dump again, under the running control plane.
    restore();
    await db.blocked('StoreRolledBack');
    expect((await db.status()).remedies?.[0]?.description).toContain('restart');
    expect(await readyz()).toMatchObject({ status: 'not ready', store: 'StoreRolledBack' });
    expect((await stack.belay(['get', 'hosts', '--token', stolen.token])).err).toContain('unknown token');
    await stack.run(...adopt);
    await restart();
    await db.blocked('Paused');
    await db.change(slowOps(104));
    expect(await db.command({ profile: -1 })).toMatchObject({
      slowms: 104,
    });
  },
  2 * LONG,
);
