// @module-tag snapshot
/** Agents and control planes of different releases. The tests build on each other. */
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_DIR } from '../../support/mongodb.ts';
import { installRelease } from '../../support/release.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { contents, insert, ONE_MEMBER, restore } from '../../support/restores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { BELAY, lineOf, Stack, terminate } from '../../support/stack.ts';

let stack: Stack;
let previous: string;
let refused: string;
let legacy: Database;
let pid: number | undefined;

const pidOfLegacy = async (): Promise<number | undefined> => legacy.pidOf(await legacy.member({}));

/** Replaces the agent of the host `old`, and waits until it logs a line with this text. */
async function runOnOldHost(executable: string, text: string): Promise<string> {
  await terminate(stack.agents.get('old'));
  stack.executable = executable;
  const flags = ['--name', 'old', '--address', 'localhost', '--bin-dir', MONGODB_DIR];
  const agent = stack.spawn(['agent', '--data', join(stack.dir, 'agent-old'), ...flags]);
  stack.executable = BELAY;
  stack.agents.set('old', agent);
  return lineOf(agent, text);
}

beforeAll(async () => {
  [previous, refused] = await Promise.all([installRelease('0.8.0'), installRelease('0.7.0')]);
  stack = await Stack.start({ executable: previous, agents: [], env: await resticEnvironment() });
  stack.executable = refused;
  await stack.startAgent('old');
  legacy = await Database.create(stack, 'legacy', ONE_MEMBER);
  await insert(legacy, 'shop.orders', [1]);
  pid = await pidOfLegacy();
  stack.executable = previous;
  await stack.startAgent('previous', { portsFrom: 10 });
});
afterAll(() => stack?.stop());

test('a control plane of the previous release refuses a new agent, which says why and keeps its member', async () => {
  expect(await runOnOldHost(BELAY, 'refuses the report')).toContain('earlier release');
  expect((await stack.object('hosts', 'old'))?.status).toMatchObject({ connected: false });
  expect(await contents(legacy)).toEqual({ 'shop.orders': [1] });
  expect([await pidOfLegacy(), pid]).toEqual([pid, expect.any(Number)]);
});

test('an older agent that returns after the upgrade is refused, and keeps its member', async () => {
  await Promise.all([stack.agents.get('old'), stack.server.process].map(terminate));
  stack.server = await stack.startServer('server');
  expect(await runOnOldHost(refused, 'older than 0.8.0')).toContain('upgrade it');
  const problems = async () => (await legacy.status()).problems?.map(({ code }) => code);
  await expect.poll(problems, { timeout: stack.patience }).toContain('AgentTooOld');
  for (const command of ['describe host old', 'describe mongodb legacy', 'doctor']) {
    const { out } = await stack.belay(command.split(' '));
    for (const text of ['version 0.7.0', 'belay setup agent']) expect(out, command).toContain(text);
  }
  expect(await pidOfLegacy()).toBe(pid);
});

test('an agent of the previous release creates, changes, backs up and restores a database', async () => {
  await applyPassword(stack);
  const storage = { type: 'Filesystem', path: join(stack.dir, 'backups'), ...ENCRYPTION };
  await stack.apply(documentOf('BackupStorage', 'disk', storage));
  const db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    maintenance: { interruption: 'Allowed' },
  });
  expect(await db.member({})).toMatchObject({ hostName: 'previous' });
  await insert(db, 'shop.orders', [1]);
  await db.change({ ...windowPolicy(), additionalMongodConfig: { net: { listenBacklog: 100 } } });
  const { lastSuccessful } = await new Backups(db).untilSummary(({ restorable }) => restorable.length > 0);
  await insert(db, 'shop.orders', [2]);
  await restore(db, 'back', { backup: lastSuccessful?.name });
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
});

test('the refused agent is upgraded directly, without a restart of its member', async () => {
  await runOnOldHost(BELAY, '"connected"');
  const { problems = [] } = await legacy.ready();
  expect(problems.map(({ code }) => code)).not.toContain('AgentTooOld');
  expect([await pidOfLegacy(), await contents(legacy)]).toEqual([pid, { 'shop.orders': [1] }]);
});
