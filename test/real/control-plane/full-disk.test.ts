import { type ChildProcess, execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { makeLog } from '../../../src/security/log.ts';
import { atomicWrite } from '../../../src/system/files.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_DIR } from '../../support/mongodb.ts';
import { isolated } from '../../support/namespaces.ts';
import { freePorts, kill, LONG, lineOf, Stack } from '../../support/stack.ts';

async function smallDisk(name: string, size: string) {
  execFileSync('ip', ['link', 'set', 'lo', 'up']);
  const stack = await Stack.start({ agents: [] });
  stack.patience = 90_000;
  const dir = join(stack.dir, name);
  mkdirSync(dir);
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${size},mode=700`, 'tmpfs', dir]);
  onTestFinished(() => {
    execFileSync('umount', ['--lazy', dir]);
    return stack.stop();
  });
  const fill = () => spawnSync('sh', ['-c', 'cat /dev/zero >> filler'], { cwd: dir });
  return { stack, dir, fill, free: () => rmSync(join(dir, 'filler')) };
}

async function stop(child: ChildProcess): Promise<void> {
  child.kill();
  expect((await once(child, 'exit'))[0]).toBe(0);
}

isolated('a full disk ends no Belay process', import.meta.filename, () => {
  test(
    'belay up reports a full store, waits for space at startup, and recovers',
    async () => {
      const { stack, dir, fill, free } = await smallDisk('up', '16m');
      const [api, agents] = await freePorts(2);
      const up = () =>
        stack.spawn([
          'up',
          '--data',
          dir,
          '--bin-dir',
          MONGODB_DIR,
          '--listen',
          `127.0.0.1:${api}`,
          '--agent-listen',
          `127.0.0.1:${agents}`,
        ]);
      const store = (state: string, status: number) =>
        stack.until(async () => {
          const response = await fetch(`http://127.0.0.1:${api}/readyz`);
          return ((await response.json()) as { store: string }).store === state && response.status === status;
        }, `store ${state}`);
      const first = up();
      await lineOf(first, 'Ctrl-C');
      fill();
      await store('StoreFull', 503);
      free();
      await store('ok', 200);
      fill();
      await stop(first);
      fill();
      const second = up();
      await lineOf(second, 'the disk is full');
      free();
      await lineOf(second, 'Ctrl-C');
      await store('ok', 200);

      const log = makeLog({ level: 'info', destination: join(dir, 'log') });
      fill();
      for (let i = 0; i < 3_000; i++) log.info('x'.repeat(1_000));
      free();
      log.info('recovered');
      const lines = readFileSync(join(dir, 'log'), 'utf8').trim().split('\n');
      expect(lines.map((line) => JSON.parse(line).msg).at(-1)).toBe('recovered');
      expect(lines.length).toBeLessThan(1_500);

      atomicWrite(join(dir, 'file'), 'old');
      expect(() => atomicWrite(join(dir, 'file'), 'x'.repeat(20e6))).toThrow(/no space/);
      expect(readFileSync(join(dir, 'file'), 'utf8')).toBe('old');
    },
    LONG,
  );

  test(
    'an agent starts on a full disk, reports it, and deletes a database under a new lease',
    async () => {
      const { stack, dir, fill } = await smallDisk('agent-local', '1100m');
      const agent = await stack.startAgent('local');
      const db = await Database.create(stack, 'orders', {
        type: 'ReplicaSet',
        members: 1,
        storage: { size: '1Gi' },
      });
      await stop(agent);
      await stop(stack.server.process);
      for (const pid of stack.mongods()) kill(pid);
      stack.server = await stack.startServer('server');
      fill();
      // A starting mongod frees its preallocated journal files.
      const refill = setInterval(fill, 100);
      onTestFinished(() => clearInterval(refill));
      await stack.startAgent('local');
      await db.blocked('DiskFull');
      clearInterval(refill);
      fill();
      await db.delete();
      expect(readdirSync(join(dir, 'volumes'))).toEqual([]);
    },
    LONG,
  );
});
