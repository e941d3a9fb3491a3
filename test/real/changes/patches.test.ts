/** Automatic patches from MONGODB_6_EARLIER to MONGODB_6. The tests build on each other. */

import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MINUTE } from '../../../src/base/units.ts';
import type { AnyStatus } from '../../../src/cli/core/display/status.ts';
import type { PatchStatus } from '../../../src/model/kinds/patches.ts';
import { SHIPPED_CATALOG } from '../../../src/model/mongodb/advisories.ts';
import { addReceiver, alertsOf } from '../../support/alerts.ts';
import { windowPolicy } from '../../support/archive.ts';
import { documentOf } from '../../support/backups.ts';
import { inlineCatalog } from '../../support/catalog.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB_6, MONGODB_6_EARLIER, MONGODB_DIR } from '../../support/mongodb.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

const [OLD, NEW] = [MONGODB_6_EARLIER, MONGODB_6];
const TIMING = { patchDelay: '0s', patchObservation: '5s', convergedInterval: '5s' };
const LIMIT = 7 * MINUTE;

let stack: Stack;
let db: Database;
let earlierSnapshot: string;

const builds = (): string => `${stack.dir}/builds`;

/** What a faulty build does when it is started as a member, before it runs the real one. */
const FAULTS = {
  broken: `echo 'this kernel is not supported' >&2; exit 1`,
  crashing: '(sleep 10; kill -SEGV $$) &',
};

/** The host gets the new build. A faulty one passes the checks that precede a patch. */
function offer(kind: keyof typeof FAULTS | 'working'): void {
  const real = `${MONGODB_DIR}/${NEW}`;
  const directory = kind === 'working' ? real : `${stack.dir}/${kind}`;
  if (kind !== 'working') {
    for (const folder of ['bin', 'conda-meta']) mkdirSync(`${directory}/${folder}`, { recursive: true });
    const script = `#!/bin/sh
case "$*" in *--version* | *--outputConfig* | *--shutdown*) ;; *)
  ${FAULTS[kind]}
esac
exec "${real}/bin/mongod" "$@"
`;
    writeFileSync(`${directory}/bin/mongod`, script, { mode: 0o755 });
  }
  symlinkSync(directory, `${builds()}/next`);
  renameSync(`${builds()}/next`, `${builds()}/${NEW}`);
}

/** A new agent inspects the replaced build at once. */
async function replaceBuild(kind: Parameters<typeof offer>[0]): Promise<void> {
  await killChild(stack.agents.get('local'));
  offer(kind);
  await stack.startAgent('local', { binDir: builds() });
}

const AUTOMATIC = { maintenance: { patches: 'Automatic' } };

async function untilPatch(state: PatchStatus['state'], text = ''): Promise<AnyStatus> {
  let status: AnyStatus = {};
  await stack.until(
    async () => {
      status = await db.status();
      return status.phase === 'Ready' && status.patch?.state === state && status.patch.message.includes(text);
    },
    () => `a patch that is ${state}; last: ${JSON.stringify([status.now, status.patch, status.problems])}`,
  );
  return status;
}

const running = async (): Promise<readonly string[]> =>
  (await db.commandOnEach({ buildInfo: 1 })).map(({ version }) => version);

const upgrades = async (): ReturnType<Database['journal']> =>
  (await db.journal()).filter(({ step }) => step === 'upgrade');

const withoutFailedWrite = (work: () => Promise<unknown>): Promise<void> =>
  db.underWrites(async (writer) => {
    await work();
    await writer.proceeds();
    expect(await writer.stop()).toMatchObject({ errors: 0, lost: 0 });
  });

beforeAll(async () => {
  const env = { ...(await resticEnvironment()), BELAY_CATALOG: inlineCatalog(SHIPPED_CATALOG) };
  stack = await Stack.start({ agents: [], env });
  mkdirSync(builds());
  symlinkSync(`${MONGODB_DIR}/${OLD}`, `${builds()}/${OLD}`);
  offer('broken');
  await stack.startAgent('local', { binDir: builds() });
  await applyPassword(stack);
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version: OLD,
    timing: TIMING,
  });
}, LIMIT);
afterAll(() => stack?.stop());

test('with a build that cannot start, one secondary returns, and the database ends Ready with an alert', {
  timeout: LIMIT,
}, async () => {
  const receiver = await addReceiver(stack);
  await withoutFailedWrite(async () => {
    await db.apply(AUTOMATIC);
    await untilPatch('Failed');
  });
  expect(await running()).toEqual([OLD, OLD, OLD]);
  const [first, ...others] = (await upgrades()).map(({ target }) => target);
  expect(others).toEqual([first]);
  await stack.until(() => alertsOf(receiver, 'PatchFailed').length > 0, 'the alert');
  expect(alertsOf(receiver, 'PatchFailed')[0]).toMatch(`firing: the automatic patch to MongoDB ${NEW}`);
  const text = await stack.run('describe', 'mongodb', 'orders');
  expect(text).toContain('belay retry-patch orders');
  expect(text).toContain('this kernel is not supported');
  expect(text).not.toContain(`${NEW} can be installed`);
  expect(text).toContain('CVE-2025-14847');
});

test('a build that cannot open a collation is given up before any restart', { timeout: LIMIT }, async () => {
  await replaceBuild('working');
  // The two builds have different ICU versions.
  await db.withClient((client) =>
    client.db('live').createCollection('names', { collation: { locale: 'fr' } }),
  );
  await stack.run('retry-patch', 'orders');
  await stack.until(
    async () => /has stopped.*live\.names/.test(`${(await db.status()).warnings}`),
    'the failure',
  );
  expect(await upgrades()).toHaveLength(2);
  await db.withClient((client) => client.db('live').dropCollection('names'));
  await stack.run('skip-patch', 'orders');
  await untilPatch('Current', `${NEW} is skipped`);
});

test('the members reach the release without a failed write', { timeout: LIMIT }, async () => {
  const path = `${stack.dir}/backups`;
  await stack.apply(documentOf('BackupStorage', 'disk', { type: 'Filesystem', path, ...ENCRYPTION }));
  await db.change(windowPolicy());
  earlierSnapshot = await nextBackup(db);
  await withoutFailedWrite(async () => {
    await stack.run('retry-patch', 'orders');
    await untilPatch('Current', `after ${NEW}`);
  });
  expect(await running()).toEqual([NEW, NEW, NEW]);
  expect(await stack.run('describe', 'mongodb', 'orders')).toContain('CVE-2025-14847');
  const events = await stack.run('events', 'mongodb', 'orders');
  for (const reason of ['PatchStarted', 'PatchApplied']) expect(events).toContain(reason);
});

test('the spec is unchanged, and the build stays when patches are turned off', {
  timeout: LIMIT,
}, async () => {
  expect((await stack.object('mongodb', 'orders'))?.spec).toMatchObject({ version: OLD });
  expect((await stack.apply(db.document())).outcome).toBe('unchanged');
  await db.change({ maintenance: {} });
  expect((await db.status()).patch).toMatchObject({ state: 'Current', version: NEW });
  expect(await upgrades()).toHaveLength(5);
});

test('a restore of a snapshot from before the patch keeps the build', { timeout: LIMIT }, async () => {
  await stack.run('restore', 'create', 'orders', '--backup', earlierSnapshot, '--yes');
  await untilPatch('Current');
  expect(await running()).toEqual([NEW, NEW, NEW]);
});

test('an only member returns from a build that keeps crashing', { timeout: LIMIT }, async () => {
  await db.delete();
  await replaceBuild('crashing');
  const maintenance = { interruption: 'Allowed' };
  db = await Database.create(stack, 'single', { type: 'ReplicaSet', members: 1, version: OLD, maintenance });
  await db.apply({
    maintenance: { ...maintenance, patches: 'Automatic' },
    timing: { ...TIMING, patchObservation: '1m' },
  });
  await untilPatch('Failed');
  expect(await running()).toEqual([OLD]);
  expect(`${(await db.status()).warnings}`).toContain('crashed 3 times');
  expect(await stack.run('events', 'mongodb', 'single')).not.toContain('must step down');
});
