/** Each check fails, and passes after its printed fix. The tests build on each other. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { type CliRig, makeCli } from '../../../../test/support/cli/rig.ts';
import { startReceiver } from '../../../../test/support/receiver.ts';
import { app, host, orders } from '../../../../test/support/server/rig.ts';
import { productionWarnings } from '../../../agent/core/host/productionNotes.ts';
import type { ProductionFinding, ProductionReport } from '../../../api/production.ts';
import { DAY, formatMoment, GIB, HOUR, MINUTE, SECOND } from '../../../base/units.ts';
import { keyOf } from '../../../engine/informer.ts';
import type { ObjectKey } from '../../../engine/store.ts';
import { SHIPPED_CATALOG } from '../../../model/mongodb/advisories.ts';
import { type BuildCatalog, EMPTY_CATALOG } from '../../../model/mongodb/buildCatalog.ts';
import { SCHEDULE_KEY } from '../../../server/features/state/schedule.ts';
import { readText } from '../../../system/files.ts';
import { tuneKernel } from '../setup/kernel.ts';

const ORDERS = { kind: 'MongoDB', namespace: 'default', name: 'orders' };
let cli: CliRig;
let clockOffset = 0;

const setFacts = (name: string, facts: object): unknown =>
  Object.assign(cli.api.fleet.host(name)?.facts ?? {}, facts);

async function apply(body: unknown): Promise<void> {
  const { status, text } = await cli.api.call('POST', '/api/v1/apply', { body });
  expect(status, text).toBeLessThan(300);
}

async function addHost(name: string, zone: string): Promise<void> {
  cli.api.fleet.addHost(name);
  setFacts(name, { fingerprint: name, memoryBytes: 8 * GIB });
  await apply(host(name, { failureDomains: { zone } }));
}

async function findings(check: string): Promise<readonly ProductionFinding[]> {
  const { checks }: ProductionReport = (await cli.api.call('GET', '/api/v1/production-checks')).body;
  for (const { result, findings } of checks)
    if (result === 'failed') expect(findings.filter(({ command }) => !command)).toEqual([]);
  return checks.find(({ id }) => id === check)!.findings;
}

/** Runs the command of the first finding, with its files in the scratch directory. */
async function runFix(check: string, ...more: readonly string[]): Promise<void> {
  const [finding] = await findings(check);
  expect(finding?.command, check).toMatch(/^belay /);
  const answers = ['bucket', 'http://127.0.0.1:1', '', 'id', 'key'];
  for (const command of finding?.command?.split(' && ') ?? []) {
    const words = (command.match(/'[^']*'|\S+/g) ?? [])
      .slice(1)
      .map((word) => (/\.(yaml|url)$/.test(word) ? join(cli.dir, word) : word.replaceAll("'", '')));
    const flags = words[0] === 'init' ? ['--dir', cli.dir] : more;
    const { code, err } = await cli.belay([...words, ...flags], {
      prompt: async () => answers.shift() ?? '',
    });
    expect(code, `${command}\n${err}`).toBe(more.includes('--timeout') ? 3 : 0);
  }
}

async function untilPassed(...checks: readonly string[]): Promise<void> {
  const open = async (): Promise<unknown[]> => (await Promise.all(checks.map(findings))).flat();
  for (let round = 0; round < 60 && (await open()).length > 0; round++)
    await cli.api.clock.advance(5 * SECOND);
  expect(await open()).toEqual([]);
}

async function useCatalog(catalog: Partial<BuildCatalog>): Promise<void> {
  cli.api.releases.known = { catalog: { ...EMPTY_CATALOG, ...catalog }, firstSeen: {} };
  await cli.api.clock.advance(MINUTE);
}

/** For results that need real servers; test/real/manual/production.test.ts has those. */
async function setStatus(key: ObjectKey, change: object): Promise<void> {
  const object = (await cli.api.store.get(key))!;
  const value = { ...(object.status as object), ...change };
  await cli.api.store.commit({ status: [{ key: keyOf(object), uid: object.metadata.uid, value }] });
}

beforeAll(async () => {
  cli = await makeCli(undefined, []);
  Object.assign(cli.api.fleet, { monitor: async () => cli.api.clock.now() + clockOffset });
});
afterAll(() => cli.close());

test('an empty installation fails, and only an admin may check it', async () => {
  expect(await cli.belay(['doctor', '--production'])).toMatchObject({
    code: 1,
    out: expect.stringMatching(/✘ hosts.*\$ belay host token --setup.*cannot check.*4 checks failed/s),
  });
  expect((await cli.api.call('GET', '/api/v1/production-checks', { as: 'operator' })).status).toBe(403);
});

test('hosts and clocks', async () => {
  for (const [name, zone] of Object.entries({ db1: 'a', db2: 'a', db3: 'b' })) await addHost(name, zone);
  cli.api.fleet.connect('db3', false);
  expect(await findings('hosts')).toMatchObject([{ message: 'db3 is not connected' }]);
  expect(await findings('clocks')).toMatchObject([{ message: 'db3 did not report its time' }]);
  cli.api.fleet.connect('db3', true);
  for (const [word, offset] of Object.entries({ ahead: 10 * MINUTE, behind: -10 * MINUTE })) {
    clockOffset = offset;
    expect((await findings('clocks'))[0]?.message).toMatch(new RegExp(`db1 is 10 min.* ${word}`));
  }
  clockOffset = SECOND;
  await untilPassed('hosts', 'clocks');
});

test('kernel', async () => {
  const at = (file: string): string => join(cli.dir, file);
  const pages = '/sys/kernel/mm/transparent_hugepage/enabled';
  const settings = { '/proc/sys/vm/swappiness': '60', '/proc/sys/vm/max_map_count': '1048576', [pages]: '' };
  for (const [file, value] of Object.entries(settings)) {
    mkdirSync(dirname(at(file)), { recursive: true });
    writeFileSync(at(file), value);
  }
  const report = (): unknown =>
    setFacts('db1', { warnings: productionWarnings(cli.dir, [], (file) => readText(at(file))) });
  report();
  expect(await findings('kernel')).toMatchObject([{ command: 'sudo belay setup agent --tune-kernel 8.0' }]);
  for (const [series, value] of Object.entries({ '7.0': 'never', '8.0': 'always' })) {
    tuneKernel(series, cli.dir);
    expect(readText(at(pages))).toBe(`${value}\n`);
    expect(readText(at('/etc/tmpfiles.d/belay-huge-pages.conf'))).toContain(`w ${pages} - - - - ${value}\n`);
    expect(readText(at('/etc/sysctl.d/zz-belay.conf'))).toMatch(
      /\nvm.max_map_count=1048576\nvm.swappiness=1\n$/,
    );
  }
  report();
  await untilPassed('kernel');
});

test('databases', async () => {
  await apply(
    orders({
      members: 1,
      maintenance: { interruption: 'Allowed' },
      security: { tls: { mode: 'preferTLS' } },
    }),
  );
  expect(await findings('databases')).toHaveLength(1);
  await untilPassed('databases');
});

test.each(['memory', 'tls', 'deletion', 'members'])('%s', async (check) => {
  await runFix(check);
  await cli.api.clock.advance(MINUTE);
  await untilPassed(check, 'databases');
});

test('failure-domains', async () => {
  expect((await findings('failure-domains'))[0]?.message).toContain('share failure domain zone=a');
  await addHost('db4', 'c');
  await runFix('failure-domains', '--no-wait');
  await cli.api.clock.advance(MINUTE);
  await untilPassed('failure-domains', 'databases');
  setFacts('db4', { fingerprint: 'db3' });
  expect((await findings('failure-domains'))[0]?.command).toContain('--avoid db3 --avoid db4');
  setFacts('db4', { fingerprint: 'db4' });
});

test('members, memory and advisories of a sharded cluster with overrides', async () => {
  const override = { shardIndexes: [1], members: 1, resources: { memory: '20Gi', cpu: '2' } };
  const counts = { shardCount: 2, mongodsPerShardCount: 3, configServerCount: 3, mongosCount: 1 };
  const spec = {
    type: 'ShardedCluster',
    members: undefined,
    ...counts,
    shardOverrides: [override],
    configSrv: { resources: { memory: '800Mi' } },
    maintenance: { interruption: 'Allowed' },
  };
  await apply(orders(spec, { name: 'events' }));
  await untilPassed('databases');
  await runFix('members');
  expect((await findings('members'))[0]?.fix).toContain('has not finished');
  await untilPassed('members', 'databases');

  // orders fits its hosts only without the new database.
  expect((await findings('memory'))[0]?.message).toMatch(/orders: the members on db. may use/);
  await runFix('memory');
  await runFix('memory');
  await untilPassed('memory', 'databases');
  expect((await cli.api.store.get({ ...ORDERS, name: 'events' }))?.spec).toMatchObject({
    configSrv: spec.configSrv,
    shardOverrides: [{ members: 3, resources: { cpu: '2' } }],
  });

  await useCatalog({ advisories: SHIPPED_CATALOG.advisories.filter(({ id }) => id === 'SERVER-131805') });
  expect(await findings('builds')).toMatchObject([
    {
      message: expect.stringContaining('SERVER-131805'),
      fix: expect.stringContaining('available to its hosts'),
    },
  ]);
  const versions = ['8.0.32-14', '8.0.33-15', '8.0.35-15', '8.0.36'];
  for (const { machine } of cli.api.fleet.runtimes) {
    machine.versions = versions;
    setFacts(machine.name, { executables: machine.facts.executables });
  }
  await cli.api.clock.advance(6 * MINUTE);
  expect((await findings('builds'))[0]?.command).toContain('8.0.35-15');
  await runFix('builds');
  await untilPassed('builds', 'databases');
  await cli.api.call('DELETE', '/api/v1/namespaces/default/mongodb/events');
  await cli.api.clock.advance(MINUTE);
});

test('a fault without a fixed build can be acknowledged, and a doubtful catalog is a warning', async () => {
  await useCatalog({ advisories: SHIPPED_CATALOG.advisories });
  expect((await findings('builds'))[0]?.fix).toContain('no installation source offers a fixed build');
  await runFix('builds');
  await untilPassed('builds', 'databases');
  expect(JSON.stringify(await findings('advice'))).toMatch(
    /can be installed.*advisories that no alert reports/,
  );
  for (const doubt of [{ validUntil: '1971-01-01' }, { date: '9999-01-01' }, { incomplete: 'it is short' }]) {
    await useCatalog(doubt);
    const { out } = await cli.belay(['doctor', '--production', '-o', 'json']);
    expect(JSON.parse(out).checks).toContainEqual(
      expect.objectContaining({ id: 'builds', result: 'warning' }),
    );
    expect((await findings('builds'))[0]?.message).toContain('cannot know');
  }
  await useCatalog({});
});

test('alerts, which need a new test after a change', async () => {
  const receiver = await startReceiver();
  onTestFinished(() => receiver.close());
  const file = cli.file('webhook.url', receiver.url);
  await runFix('alerts');
  await untilPassed('alerts');
  await cli.belay(['notifications', 'set', 'oncall', '--url-file', file]);
  await runFix('alerts');
  receiver.answer = { status: 500 };
  await cli.belay(['notifications', 'test', 'oncall']);
  receiver.answer = { status: 200 };
  await runFix('alerts');
  await untilPassed('alerts');
});

test('recovery-point', async () => {
  await cli.api.control.close();
  // The statuses that the tests set would otherwise become outdated.
  Object.defineProperty(cli.api.control.engine.leases, 'renewals', { get: () => cli.api.clock.now() });
  await runFix('recovery-point');
  expect((await findings('recovery-point'))[0]?.message).toContain('no time can be restored');
  for (const [age, status, count] of [
    [2 * HOUR, 'True', 1],
    [0, 'False', 1],
    [0, 'True', 0],
  ] as const) {
    const to = formatMoment(cli.api.clock.now() - age);
    const { conditions, backup } = (await cli.api.store.get(ORDERS))!.status as Record<string, object[]>;
    await setStatus(ORDERS, {
      backup: {
        ...backup,
        pitr: 'Running',
        schedules: [],
        restorable: [{ from: to, to }],
      },
      conditions: [{ ...conditions?.[0], type: 'BackupReady', status }],
    });
    expect(await findings('recovery-point')).toHaveLength(count);
  }
  const lastSuccessful = { name: 'first', restoreTo: formatMoment(cli.api.clock.now()) };
  await setStatus(ORDERS, { backup: { pitr: 'Running', schedules: [], restorable: [], lastSuccessful } });
  expect(await findings('recovery-point')).toEqual([]);
});

test('passwords', async () => {
  for (const [name, password] of Object.entries({
    app: 'changeme',
    'orders-backups-password': 'your-secret',
  }))
    await apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData: { password } });
  await runFix('passwords');
  await untilPassed('passwords');
  await apply(app({ passwordSecretKeyRef: { name: 'app' } }));
  expect(JSON.stringify(await findings('passwords'))).not.toContain('changeme');
  // The command waits for the database to confirm the password.
  const fixed = runFix('passwords').then(() => true);
  while (!(await Promise.race([fixed, sleep(10, false)]))) await cli.api.clock.advance(5 * SECOND);
  await untilPassed('passwords');
});

test('drill', async () => {
  await runFix('drill');
  expect((await cli.api.store.get(ORDERS))?.spec).toMatchObject({ backup: { drill: { timeLimit: 'auto' } } });
  const proven = (age: number): object => ({
    name: 'd',
    backup: 'b',
    recoveryMillis: 1,
    at: formatMoment(cli.api.clock.now() - age),
  });
  for (const drills of [{}, { lastProven: proven(40 * DAY) }, { lastProven: proven(DAY), lastFailed: {} }]) {
    await setStatus(ORDERS, { drills });
    expect(await findings('drill')).toMatchObject([{ command: 'belay backup drill orders -n default' }]);
  }
  await setStatus(ORDERS, { drills: { lastProven: { ...proven(DAY), storage: 'orders-backups' } } });
  expect((await findings('drill'))[0]?.message).toContain('now go to orders-2-backups');
  await setStatus(ORDERS, { drills: { lastProven: proven(DAY) } });
  await untilPassed('drill');
});

test("a debug build is not replaced by another of conda-forge's", async () => {
  await setStatus(ORDERS, {
    problems: [{ code: 'DebugBuild', since: formatMoment(0), message: '', remedies: [] }],
  });
  for (const { facts } of cli.api.fleet.hosts())
    setFacts(facts.name, { executables: {}, installable: ['8.0.36', '8.0.37'], conda: ['8.0.37'] });
  expect((await findings('builds'))[0]?.command).toContain('{"version":"8.0.36"}');
  await setStatus(ORDERS, { problems: [] });
});

test('state-backup, after which everything passes', async () => {
  await runFix('state-backup', '--timeout', '0');
  const taken = (age: number): Promise<void> =>
    setStatus(SCHEDULE_KEY, { last: { at: formatMoment(cli.api.clock.now() - age) } });
  for (const [age, message] of [
    [DAY, 'no state backup since'],
    [HOUR, 'lacks the credentials of orders'],
  ] as const) {
    await taken(age);
    expect((await findings('state-backup'))[0]?.message).toContain(message);
  }
  await taken(0);
  const { code, out } = await cli.belay(['doctor', '--production', '-o', 'json']);
  expect([code, JSON.parse(out).passed], out).toEqual([0, true]);
});

test('10,000 databases come from the cache, and the report stays short', async () => {
  const { informer, store } = cli.api.deps;
  const [database] = informer.all('MongoDB');
  const databases = Array.from({ length: 10_000 }, (_, index) => ({
    ...database!,
    metadata: { ...database!.metadata, name: `d${index}`, uid: `d${index}` },
    spec: { ...database!.spec, deletionProtection: false, backup: undefined },
  }));
  const { all } = informer;
  vi.spyOn(informer, 'all').mockImplementation((kind) => [
    ...all(kind),
    ...(kind === 'MongoDB' ? databases : []),
  ]);
  const list = vi.spyOn(store, 'list');
  const { out } = await cli.belay(['doctor', '--production']);
  expect(out).toContain('and 9980 more');
  expect(out.length).toBeLessThan(30_000);
  expect(list.mock.calls.map(([{ kind }]) => kind)).not.toContain('MongoDB');
});
