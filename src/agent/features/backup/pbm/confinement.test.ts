import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test, vi } from 'vitest';
import { scratch } from '../../../../../test/support/agent/scratch.ts';
import { Confinement } from './confinement.ts';
import { pbmAccess } from './context.ts';

const unavailable =
  spawnSync('unshare', ['--map-root-user', '--mount', 'true']).status !== 0 && !process.env['CI'];

function site() {
  const { path, remove } = scratch();
  onTestFinished(remove);
  const [own, other, service, data] = ['own backups', 'other', 'service', 'volume/data'].map((name) => {
    mkdirSync(join(path, name), { recursive: true });
    writeFileSync(join(path, name, 'file'), '');
    return join(path, name);
  }) as [string, string, string, string];
  writeFileSync(join(service, 'mongod.conf'), `storage:\n  dbPath: ${data}\n`);
  return { own, other, data, confinement: new Confinement(join(service, 'pbm')) };
}

test.skipIf(unavailable)(
  'a confined process sees its volume and its current storages, and no others',
  async () => {
    const { own, other, data, confinement } = site();
    expect(await confinement.prepare([], [own])).toBeNull();
    const [program = '', ...args] = confinement.command;
    const shell = spawn(program, [...args, 'sh']);
    onTestFinished(() => void shell.kill());
    const lines = createInterface(shell.stdout)[Symbol.asyncIterator]();
    const succeeds = async (command: string) => {
      shell.stdin.write(`${command}; echo $?\n`);
      return (await lines.next()).value === '0';
    };
    const reads = (directory: string) => succeeds(`cat '${directory}/file'`);
    expect([await reads(own), await reads(data), await reads(other)]).toEqual([true, true, false]);
    expect(await reads(`${own}/../other`)).toBe(false);
    expect(await reads(`/proc/${process.pid}/root${other}`)).toBe(false);
    expect(await succeeds('test -w /')).toBe(false);
    expect(await succeeds(`test $$ = ${shell.pid}`)).toBe(true);

    await confinement.update(shell.pid as number, [own, other]);
    expect(await reads(other)).toBe(true);
    rmSync(own, { recursive: true });
    await confinement.update(shell.pid as number, [own]);
    expect([await reads(other), existsSync(`${other}/file`)]).toEqual([false, true]);
    expect([await succeeds(`touch '${own}/new'`), existsSync(`${own}/new`)]).toEqual([true, true]);
  },
);

test('a host that cannot confine a process gives the reason', async () => {
  const { own, confinement } = site();
  vi.stubEnv('PATH', own);
  expect(await confinement.prepare([], [own])).toBe('cannot run unshare (ENOENT)');
});

test("the agent itself follows PBM's configuration only into the database's storages", async () => {
  const { own, other } = site();
  const read = (path: string, key: string) =>
    pbmAccess(
      { storage: async () => ({ type: 'filesystem', path }) } as never,
      { signal: new AbortController().signal, goal: { storagePaths: [own] } } as never,
    ).withStorage((files) => files.read(key));
  expect(await read(own, 'file')).toEqual(Buffer.alloc(0));
  await expect(read(own, '../other/file')).rejects.toThrow('outside the storage');
  await expect(read(other, 'file')).rejects.toThrow('not a storage of this database');
});
