/** Automatic patches from MONGODB_6_EARLIER to MONGODB_6. The tests build on each other. */

import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { HOUR, MINUTE, SECOND } from '../../../src/base/units.ts';
import type { AnyStatus } from '../../../src/cli/core/display/status.ts';
import type { PatchStatus } from '../../../src/model/kinds/patches.ts';
import { SHIPPED_CATALOG } from '../../../src/model/mongodb/advisories.ts';
import { addReceiver, alertsOf } from '../../support/alerts.ts';
import { windowPolicy } from '../../support/archive.ts';
import { documentOf } from '../../support/backups.ts';
import { inlineCatalog } from '../../support/catalog.ts';
import { Database, type Fields } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB_6, MONGODB_6_EARLIER, MONGODB_DIR } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { kill, Stack } from '../../support/stack.ts';

const [OLD, NEW] = [MONGODB_6_EARLIER, MONGODB_6];
const TIMING = { patchDelay: '0s', patchObservation: '5s', convergedInterval: '5s' };
const LIMIT = 7 * MINUTE;

let stack: Stack;
let db: Database;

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

function automatic(opensAt?: number): Fields {
  const start = new Date(opensAt ?? 0);
  const window = { cron: `${start.getUTCMinutes()} ${start.getUTCHours()} * * *`, duration: '1h' };
  return { maintenance: { patches: 'Automatic', windows: opensAt === undefined ? [] : [window] } };
}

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
    await db.apply(automatic());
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

test('a release waits for a restorable backup, and then for the window', { timeout: LIMIT }, async () => {
  const path = `${stack.dir}/backups`;
  await stack.apply(documentOf('BackupStorage', 'disk', { type: 'Filesystem', path, ...ENCRYPTION }));
  await db.change({
    ...automatic(Date.now() + 12 * HOUR),
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  await stack.run('retry-patch', 'orders');
  await untilPatch('Waiting', 'needs a restorable backup');
  await db.apply(windowPolicy());
  await untilPatch('Waiting', 'waits for the maintenance window');
  const plan = await stack.belay(['plan', '-f', '-'], JSON.stringify(db.document()));
  expect(plan.out + plan.err).toContain(`${NEW} waits for the maintenance window`);
  expect(plan.code).toBe(0);
});

test('the members reach the release inside the window, without a failed write', {
  timeout: LIMIT,
}, async () => {
  const opensAt = Math.ceil((Date.now() + 15 * SECOND) / MINUTE) * MINUTE;
  await withoutFailedWrite(async () => {
    await db.apply(automatic(opensAt));
    await untilPatch('Current', `after ${NEW}`);
  });
  expect(await running()).toEqual([NEW, NEW, NEW]);
  expect((await upgrades()).slice(2).map(({ at }) => at >= opensAt)).toEqual([true, true, true]);
  expect(await stack.run('describe', 'mongodb', 'orders')).toContain('CVE-2025-14847');
  const events = await stack.run('events', 'mongodb', 'orders');
  for (const reason of ['PatchPending', 'PatchStarted', 'PatchApplied']) expect(events).toContain(reason);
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
  await stack.run('restore', 'create', 'orders', '--backup', await nextBackup(db), '--yes');
  await untilPatch('Current');
  expect(await running()).toEqual([NEW, NEW, NEW]);
});

test('the members return from a build that keeps crashing without a failed write', {
  timeout: LIMIT,
}, async () => {
  await db.delete();
  await replaceBuild('crashing');
  const spec = {
    type: 'ReplicaSet',
    members: 3,
    version: OLD,
    timing: { ...TIMING, patchObservation: '1m' },
  };
  db = await Database.create(stack, 'carts', spec);
  await withoutFailedWrite(async () => {
    await db.apply(automatic());
    await untilPatch('Failed');
  });
  expect(await running()).toEqual([OLD, OLD, OLD]);
  expect(`${(await db.status()).warnings}`).toContain('crashed 3 times');
  expect(new Set((await upgrades()).map(({ target }) => target)).size).toBe(1);
});

const SINGLE = { type: 'ReplicaSet', members: 1, version: OLD, maintenance: { interruption: 'Allowed' } };
const singlePatched = (opensAt?: number): Fields => ({
  maintenance: { ...(automatic(opensAt)['maintenance'] as Fields), interruption: 'Allowed' },
});

test('an only member waits for its dead host, and returns from a crashing build at the first attempt', {
  timeout: LIMIT,
}, async () => {
  await db.delete();
  await replaceBuild('crashing');
  db = await Database.create(stack, 'single', { ...SINGLE, ...singlePatched(Date.now() + 12 * HOUR) });
  await killChild(stack.agents.get('local'));
  await stack.until(
    async () => /host local/.test(`${(await db.status()).patch?.message}`),
    'the name of the host',
  );
  expect((await db.status()).patch?.state).toBe('Waiting');
  await stack.startAgent('local', { binDir: builds() });
  await db.apply({ ...singlePatched(), timing: { ...TIMING, patchObservation: '1m' } });
  await untilPatch('Failed');
  expect(await running()).toEqual([OLD]);
  expect(await stack.run('events', 'mongodb', 'single')).not.toContain('must step down');
});

test('three databases of a fleet go first, and later crashes hold the others and have a way back', {
  timeout: LIMIT,
}, async () => {
  await db.delete();
  await replaceBuild('working');
  const receiver = await addReceiver(stack);
  const spec = {
    ...SINGLE,
    ...singlePatched(Date.now() + 12 * HOUR),
    timing: { ...TIMING, patchTrial: '1h' },
  };
  const fleet = await Promise.all(
    ['a', 'b', 'c', 'd'].map((name) => Database.create(stack, `tenant-${name}`, spec)),
  );
  const withTrial = async (state: string): Promise<readonly Database[]> => {
    const statuses = await Promise.all(fleet.map((each) => each.status()));
    return fleet.filter((_, index) => statuses[index]?.patch?.trial?.state === state);
  };
  await Promise.all(fleet.map((each) => each.apply(singlePatched())));
  await stack.until(async () => (await withTrial('Applied')).length >= 3, 'three patched databases');
  const [[first], [last]] = [await withTrial('Applied'), await withTrial('Queued')];
  db = last!;
  await untilPatch('Waiting', 'must first run it for 1 h');

  db = first!;
  const member = await db.member({});
  for (let crashes = 1; crashes <= 3; crashes++) {
    const pid = db.pidOf(member)!;
    const { startedAt } = await db.member({});
    kill(pid, 'SIGSEGV');
    await stack.until(
      async () => ((await db.member({})).startedAt ?? startedAt) !== startedAt,
      'a new process',
    );
    await db.ready();
  }
  const text = await stack.run('describe', 'mongodb', db.name);
  expect(text).toContain(`has crashed 3 times since its patch from MongoDB ${OLD} to ${NEW}`);
  expect(text).toContain(`belay revert-patch ${db.name}`);
  await stack.until(() => alertsOf(receiver, 'RepeatedCrashes').length > 0, 'the alert');
  const { items } = await stack.server.api.call('GET incidents', { query: { database: db.name } });
  const incident = await stack.run('incident', 'show', String(items[0]?.id));
  expect(incident).toMatch(/has crashed 3 times.*belay logs .*--since/s);
  db = last!;
  await untilPatch('Waiting', `it has failed on ${first!.name}`);

  db = first!;
  await stack.run('revert-patch', db.name);
  const reverted = await untilPatch('Failed');
  expect(await running()).toEqual([OLD]);
  expect(reverted.problems?.map(({ code }) => code)).not.toContain('RepeatedCrashes');
  await stack.run('skip-patch', db.name);
  db = last!;
  await untilPatch('Current', `after ${NEW}`);
  await Promise.all(fleet.filter((each) => each !== db).map((each) => each.delete()));
});

test('a sharded cluster is patched in order, and its balancer runs again', { timeout: LIMIT }, async () => {
  await db.delete();
  await replaceBuild('working');
  db = await Database.create(stack, 'events', {
    type: 'ShardedCluster',
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    version: OLD,
    timing: TIMING,
    maintenance: { patches: 'Automatic', interruption: 'Allowed' },
  });
  const { members = [], version } = await untilPatch('Current', `after ${NEW}`);
  const roles = (await upgrades()).map(({ target }) => members.find(({ name }) => name === target)?.role);
  expect([version, roles]).toEqual([NEW, ['config', 'shard', 'router']]);
  expect(await db.command({ balancerStatus: 1 })).toMatchObject({ mode: 'full' });
});
