import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { goalConfig, quiet } from '../../../test/support/channel/facts.ts';
import { WorkGroup } from '../../system/work.ts';
import { MemberBackups } from './backups.ts';

/** A goal as release 0.4.0 stored it. */
const GOAL = { version: 3, run: true, login: { user: 'backup', db: 'admin', password: 'canary' } };

function directoryWith(goal: object): string {
  const folder = scratch();
  onTestFinished(folder.remove);
  writeFileSync(join(folder.path, 'goal.json'), JSON.stringify(goal));
  return folder.path;
}

/** Opens the backups of a member whose mongod is down. */
function open(directory: string, hasConfig = () => true): MemberBackups {
  const config = goalConfig('canary');
  const unused = (): never => expect.unreachable();
  const work = new WorkGroup(quiet);
  const backups = new MemberBackups({
    work,
    jobs: work.subgroup(),
    directory,
    config: () => (hasConfig() ? config : null),
    database: () => null,
    pid: () => null,
    dataPath: () => join(directory, 'volume', 'data'),
    mongod: unused,
    mongodVersion: () => null,
    installers: undefined,
    searchPath: '',
    restic: unused,
    redirectSecondaries: unused,
    endSampling: unused,
    unlocked: () => {},
    released: () => {},
    changed: () => {},
    log: quiet,
  });
  onTestFinished(() => backups.close());
  backups.open();
  return backups;
}

test('a stored goal without PBM is acknowledged, and is forgotten with the data', async () => {
  const directory = directoryWith({ ...GOAL, withoutPbm: true });
  const backups = open(directory);
  await vi.waitUntil(() => backups.facts.backup?.acknowledged === 3, { timeout: 30_000 });
  expect(backups.facts.backup).toEqual({
    goalVersion: 3,
    acknowledged: 3,
    requests: [],
    agent: 'stopped',
    message: '',
    version: null,
    inventory: null,
  });
  await backups.reset();
  expect(backups.facts).toEqual({});
  expect(readdirSync(directory)).toEqual([]);
});

test('a goal is not acknowledged while one method has not reached it', async () => {
  const backups = open(directoryWith(GOAL));
  await vi.waitUntil(() => backups.facts.backup?.message, { timeout: 30_000 });
  expect(backups.facts.backup).toMatchObject({ goalVersion: 3, acknowledged: 0, agent: 'starting' });
});

test('mongod stays stopped during a physical restore, even if the journal of the jobs is damaged', () => {
  const directory = directoryWith({ ...GOAL, physicalRestore: true });
  mkdirSync(join(directory, 'requests'));
  writeFileSync(join(directory, 'requests', 'job.json'), '{');
  const backups = open(directory);
  expect(backups.facts).toEqual({});
  expect(backups.mongodHeldBecause).toBeDefined();
});

test('a goal that arrives before the configuration is acknowledged only with its archiver', async () => {
  const archive = {
    storage: { type: 'filesystem', path: '/backups' },
    password: 'canary',
    intervalMillis: 1_000,
  };
  let hasConfig = false;
  const backups = open(directoryWith({ ...GOAL, withoutPbm: true, archive }), () => hasConfig);
  hasConfig = true;
  await vi.waitUntil(() => backups.facts.backup?.acknowledged === 3, { timeout: 30_000 });
  expect(backups.facts.backup?.archive).toMatchObject({ location: '/backups' });
});
