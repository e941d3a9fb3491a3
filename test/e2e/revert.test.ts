/** Reverting changes that cannot be carried out. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database, type Fields } from '../support/database.ts';
import { BROKEN_BUILD, storedOn, withBrokenBuild } from '../support/hosts.ts';
import { MONGODB_7, MONGODB_8 } from '../support/mongodb.ts';
import { kill, Stack } from '../support/stack.ts';

let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await Stack.start({ agents: [] });
  await stack.startAgent('local', { binDir: withBrokenBuild(stack) });
  const spec = {
    type: 'ReplicaSet',
    members: 1,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
  };
  db = await Database.create(stack, 'one', spec);
});
afterAll(() => stack?.stop());

const submit = (command: readonly string[], fields: Fields): ReturnType<Stack['belay']> =>
  stack.belay([...command, '-f', '-'], JSON.stringify(db.document(fields)));

/** The newest series that has run on each volume, as the agent recorded it. */
const newestRuns = (): readonly string[] =>
  storedOn(stack, 'local', 'volumes').map(
    (id) =>
      JSON.parse(readFileSync(path.join(stack.agentDir(), 'volumes', id, 'owner.json'), 'utf8')).newestRun,
  );

test('A6.6 STO-01 a size larger than the disk is reported by plan and apply, grows nothing and can be reverted', async () => {
  const huge = { storage: { size: '900Ti' } };
  expect((await submit(['plan'], huge)).out).toContain('DiskFull');
  expect(await submit(['apply'], huge)).toMatchObject({ code: 0, err: expect.stringContaining('900 TiB') });
  await db.blocked('DiskFull');
  expect(await db.members()).toMatchObject([{ volumeBytes: 10 * 1024 ** 3 }]);
  await expect(db.apply({ storage: { size: '9Gi' } })).rejects.toMatchObject({
    problems: [{ path: 'spec.storage.size' }],
  });
  expect((await submit(['apply', '--wait'], { storage: { size: '10Gi' } })).code).toBe(0);
});

test('A8.1 S7 a major upgrade that fails to start can be reverted', () =>
  db.underWrites(async () => {
    await stack.apply(db.document({ version: BROKEN_BUILD }));
    await db.blocked('ProcessFailing');
    expect((await submit(['plan'], {})).out).toContain(`${BROKEN_BUILD} → ${MONGODB_7}`);
    expect(await submit(['apply', '--wait'], {})).toMatchObject({
      code: 0,
      err: expect.stringContaining(BROKEN_BUILD),
    });
    expect(newestRuns()).toEqual(['7.0']);
  }));

test('A8.4 S7 a major upgrade that has run cannot be reverted, even while the member does not answer', () =>
  db.underWrites(async () => {
    await db.change({ version: MONGODB_8 });
    expect(await db.status()).toMatchObject({
      featureCompatibilityVersion: '7.0',
      members: [{ version: MONGODB_8, newestRun: '8.0' }],
    });
    expect(newestRuns()).toEqual(['8.0']);
    for (const pid of stack.mongods()) kill(pid, 'SIGSTOP');
    await expect(db.apply({ version: MONGODB_7 })).rejects.toMatchObject({
      problems: [{ path: 'spec.version' }],
    });
    for (const pid of stack.mongods()) kill(pid, 'SIGCONT');
    await db.ready();
  }));

test('A8.5 belay raise-fcv completes the upgrade', async () => {
  await stack.run('raise-fcv', 'one', '--yes');
  expect(await db.fcvs()).toEqual(['8.0']);
});
