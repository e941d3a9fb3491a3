/** Faults during snapshots and prunes of a standalone, on a filesystem. The tests build on each other. */
import { once } from 'node:events';
import { globSync, mkdirSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { resticEnvironment } from '../../support/restic.ts';
import {
  addBlobs,
  applyPassword,
  checkRepository,
  ENCRYPTION,
  lockedMembers,
  ownRestic,
  SNAPSHOT,
  suspendHold,
  suspendRestic,
} from '../../support/snapshots.ts';
import { kill, LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: 2 * LONG, hookTimeout: 4 * LONG });

let stack: Stack;
let database: Database;
let backups: Backups;
let root: string;
/** The database's directory in the storage. */
let folder: string;

const applyStorage = (fields = {}): Promise<unknown> =>
  stack.apply(documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: root, ...fields }));
const inRepository = (directory: string): string[] =>
  globSync('*', { cwd: path.join(folder, 'restic', directory) });
const hasLock = (): boolean => inRepository('locks').some((file) => file.length === 64);
const packs = (): string[] => globSync(`${folder}/restic/data/*/*`);
const intact = (): Promise<void> => checkRepository(stack, { type: 'filesystem', path: folder });

async function stopAgent(signal: NodeJS.Signals): Promise<void> {
  const agent = stack.agents.get('local');
  if (agent?.kill(signal)) await once(agent, 'exit');
}

async function recheckStorage(): Promise<void> {
  const document = documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: root, ...ENCRYPTION });
  await stack.apply({
    ...document,
    metadata: { name: 'disk', annotations: { checked: String(Date.now()) } },
  });
}

beforeAll(async () => {
  stack = await Stack.start({ env: await resticEnvironment() });
  root = path.join(stack.dir, 'disk');
  mkdirSync(root);
  await applyStorage();
  database = await Database.create(stack, 'shop', {
    type: 'Standalone',
    backup: { storage: 'disk', schedules: [], snapshotMethod: 'Locked' },
  });
  backups = new Backups(database);
  await addBlobs(database, 10);
});
afterAll(() => stack?.stop());

test('a snapshot needs a password, and on a single member the permission to interrupt', async () => {
  await expect(stack.run('backup', 'create', 'shop', '--type', 'snapshot')).rejects.toThrow(
    'spec.encryption.passwordSecretKeyRef',
  );
  await applyPassword(stack);
  await applyStorage(ENCRYPTION);
  await expect(backups.take('refused', SNAPSHOT)).rejects.toThrow('interruption: Allowed');
  await database.change({ maintenance: { interruption: 'Allowed' } });
  const good = await backups.take('good', SNAPSHOT);
  expect(good.source?.type).toBe('Standalone');
  folder = good.destination ?? '';
});

const FAULTS: Readonly<Record<string, readonly [RegExp, (pass: number, name: string) => Promise<unknown>]>> =
  {
    'copy-killed': [/^Failed .*: killed by SIGKILL/, async (pass) => kill(pass)],
    cancelled: [/^Cancelled/, (_, name) => backups.cancel(name)],
    'agent-killed': [
      /^Failed the agent restarted/,
      async (pass) => {
        await stopAgent('SIGKILL');
        kill(pass);
        await stack.startAgent('local');
      },
    ],
    'agent-stopped': [
      /^Failed the agent restarted/,
      async (pass) => {
        await stopAgent('SIGTERM');
        expect(await lockedMembers(database)).toBe(0);
        kill(pass, 'SIGCONT');
        await stack.startAgent('local');
      },
    ],
    'member-killed': [/^Failed given up/, async () => database.crash(await database.member({}))],
    'unlocked-by-hand': [
      /^Failed given up/,
      async (pass) => {
        await database.command({ fsyncUnlock: 1 });
        kill(pass, 'SIGCONT');
      },
    ],
  };

test.each(Object.entries(FAULTS))(
  '%s under fsyncLock: no lock and no snapshot remain',
  async (name, [result, fault]) => {
    await backups.request(name, SNAPSHOT);
    const pass = await suspendHold(stack);
    expect(await lockedMembers(database)).toBe(1);
    await fault(pass, name);
    const { state, message } = await backups.finished(name);
    expect(`${state} ${message}`).toMatch(result);
    expect(await lockedMembers(database)).toBe(0);
    await addBlobs(database, 1);
    expect(await stack.run('maintenance', 'nodes', '-o', 'json')).not.toContain('for a snapshot');
    expect(inRepository('snapshots')).toHaveLength(1);
    expect(globSync(`${folder}/*.snapshot.json`)).toHaveLength(1);
  },
);

test("a user's own fsyncLock is left alone", async () => {
  await database.command({ fsync: 1, lock: true });
  await backups.request('foreign', SNAPSHOT);
  const { message } = await backups.until(
    'foreign',
    (status) => status.message?.includes('fsyncLock') === true,
  );
  expect(message).toContain('under fsyncLock');
  expect((await database.command({ fsyncUnlock: 1 }))['lockCount']).toBe(0);
  await backups.finished('foreign');
});

test('killing the agent during a prune leaves a stale lock, which is removed', async () => {
  const name = 'agent-killed';
  await stack.server.api.request('DELETE', objectPath('backups', 'default', name));
  const restic = await suspendRestic(stack, 'prune', hasLock);
  await stopAgent('SIGKILL');
  kill(restic);
  expect(inRepository('locks')).toHaveLength(1);
  await stack.startAgent('local');
  await backups.take(`after-${name}`, SNAPSHOT);
  await backups.gone(name);
  expect(inRepository('locks')).toEqual([]);
  await intact();
});

test('a repair before the upload delays the snapshot, and the member takes writes meanwhile', async () => {
  await backups.request('delayed', SNAPSHOT);
  // At its start, before it has locked the repository.
  const pass = await suspendRestic(stack, '--force');
  const repaired = ownRestic(stack, { type: 'filesystem', path: folder }, ['repair', 'index']);
  const repair = await suspendRestic(stack, 'repair', hasLock, folder);
  kill(pass, 'SIGCONT');
  const { message } = await backups.until('delayed', ({ message = '' }) =>
    /prune|already locked/.test(message),
  );
  expect(message).toContain('waiting for a prune or repair');
  expect(await lockedMembers(database)).toBe(0);
  await addBlobs(database, 1);
  kill(repair, 'SIGCONT');
  await repaired;
  expect((await backups.finished('delayed')).state).toBe('Succeeded');
  await intact();
});

test('a lost pack damages only the snapshots that need it, and neither later ones nor deletions', async () => {
  const before = packs();
  await addBlobs(database, 10);
  await backups.take('damaged', SNAPSHOT);
  const [largest = ''] = packs()
    .filter((pack) => !before.includes(pack))
    .sort((a, b) => statSync(b).size - statSync(a).size);
  rmSync(largest);
  await recheckStorage();
  expect(await backups.condition('LastBackupDamaged')).toContain('missing from the restic repository');
  expect(await backups.finished('good')).not.toHaveProperty('problem');
  await backups.delete('good');
  await backups.take('healed', SNAPSHOT);
  await backups.delete('damaged');
  await intact();
});
