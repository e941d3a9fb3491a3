/** Real Prometheus, MongoDB and PBM. The tests build on each other. */
import { once } from 'node:events';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { parse } from 'yaml';
import type { Sample } from '../../../src/protocol/monitor.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { type Prometheus, packaged, promtool, startPrometheus } from '../../support/prometheus.ts';
import { kill, LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: LONG, hookTimeout: 4 * LONG });

const ORDERS = '/api/v1/namespaces/default/mongodb/orders';
const LOG = `${ORDERS}/members/orders-0/log`;

let stack: Stack;
let database: Database;
let prometheus: Prometheus;
let viewer: string;

const createToken = async (body: object): Promise<string> =>
  (await stack.server.api.request<{ token: string }>('POST', '/api/v1/tokens', { body })).token;
const get = (route: string, token?: string): Promise<Response> =>
  fetch(stack.server.url + route, { headers: token ? { authorization: `Bearer ${token}` } : {} });
const body = async (route: string, token?: string): Promise<string> => (await get(route, token)).text();
const untilData = (query: string): Promise<void> =>
  stack.until(async () => (await prometheus.query(query)).some(({ value }) => value[1] !== 'NaN'), query);
const firing = (alert: string): string =>
  `ALERTS{alertname="Belay${alert}", alertstate="firing", database="orders"}`;
/** With slowms -1, mongod logs every command. */
const logged = (comment: unknown): Promise<unknown> => database.command({ listDatabases: 1, comment });

async function mongod(): Promise<{ pid: number; log: string }> {
  const member = await database.member({ name: 'orders-0' });
  const { parsed } = await database.command({ getCmdLineOpts: 1 });
  return { pid: database.pidOf(member) as number, log: parsed.systemLog.path };
}

beforeAll(async () => {
  stack = await Stack.start({ env: await pbmEnvironment() });
  viewer = await createToken({ name: 'prometheus', role: 'viewer' });
  prometheus = await startPrometheus(stack, viewer);
  const folder = path.join(stack.dir, 'backups');
  mkdirSync(folder);
  await stack.apply(documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: folder }));
  database = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 1,
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
    additionalMongodConfig: { operationProfiling: { slowOpThresholdMs: -1 } },
  });
});
afterAll(async () => {
  prometheus?.close();
  await stack?.stop();
});

test('per-database series need a token for their namespace, and logs an operator', async () => {
  expect(await body('/metrics')).not.toContain('orders');
  expect((await get('/api/v1/metrics')).status).toBe(401);
  const own = await createToken({ name: 'own', role: 'viewer', namespaces: ['default'] });
  const other = await createToken({ name: 'other', role: 'operator', namespaces: ['other'] });
  expect(await body('/api/v1/metrics', own)).toContain('database="orders"');
  expect(await body('/api/v1/metrics', other)).toMatch(/^(#.*\n)+$/);
  for (const token of [own, other]) expect((await get(LOG, token)).status).toBe(403);
  for (const query of ['tail=1001', 'tail=-1', 'tail=', 'cursor=x', 'cursor=0-0&tail=1'])
    expect((await get(`${LOG}?${query}`, stack.server.token)).status).toBe(400);
  expect((await stack.belay(['logs', 'orders', 'orders-7'])).err).toContain('members: orders-0');
});

test('A2.6 belay logs redacts what mongod wrote in slow-query entries', async () => {
  const { connectionString } = await database.login('backup');
  const password = decodeURIComponent(new URL(connectionString).password);
  await logged({ marker: 'visible', s3: { credentials: { 'secret-access-key': 'CANARY' } } });
  await logged(`${password} \u009b2J`);
  const out = await stack.run('logs', 'orders', '--tail', '1000');
  const raw = readFileSync((await mongod()).log, 'utf8');
  for (const hidden of ['CANARY', password]) {
    expect(raw.includes(hidden)).toBe(true);
    expect(out.includes(hidden)).toBe(false);
  }
  expect(out.includes('visible')).toBe(true);
  expect(/[^\P{Cc}\n]/u.test(out)).toBe(false);
  for (const line of out.trimEnd().split('\n')) expect(JSON.parse(line)).toHaveProperty('msg');
});

test('the first backup resolves the alert on backup age', async () => {
  await untilData(firing('BackupTooOld'));
  await new Backups(database).take('first');
  await untilData('time() - belay_backup_last_success_timestamp_seconds < 600');
  await untilData(`absent(${firing('BackupTooOld')})`);
});

test('every dashboard query returns data', async () => {
  const { panels } = JSON.parse(packaged('grafana/belay.json')) as {
    panels: { targets?: { expr: string }[] }[];
  };
  const queries = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
  expect(queries.length).toBeGreaterThan(20);
  for (const query of queries)
    await untilData(
      query
        .replaceAll('$namespace', 'default')
        .replaceAll('$database', 'orders')
        .replaceAll('$__rate_interval', '5m'),
    );
  await untilData('belay_member_oplog_used_ratio < 0.5');
  await untilData('belay_member_oplog_window_seconds < 3600');
  expect(await prometheus.query('ALERTS{alertname=~".*(Certificate|Oplog|Lag).*"}')).toEqual([]);
});

test('the agent keeps recent samples', async () => {
  const read = async (since = 0): Promise<Sample[]> =>
    JSON.parse(await body(`${ORDERS}/samples?since=${since}`, viewer)).members[0].samples;
  let sample: Sample | undefined;
  await stack.until(async () => {
    sample = (await read()).find(({ operationsPerSecond }) => Number(operationsPerSecond) > 0);
    return sample !== undefined;
  }, 'a sample with a rate');
  expect(sample).toMatchObject({
    lagSeconds: 0,
    connections: expect.any(Number),
    diskFreeBytes: expect.any(Number),
  });
  expect(await read(sample?.at)).not.toContainEqual(sample);
});

test('promtool accepts the rules and both expositions, and the rules use exported metrics', async () => {
  expect(promtool(['check', 'rules', 'packaging/prometheus/alerts.yml'])).toMatchObject({ code: 0 });
  const [open, scoped] = [await body('/metrics'), await body('/api/v1/metrics', viewer)];
  expect(promtool(['check', 'metrics'], scoped)).toEqual({ code: 0, output: '' });
  // prom-client's default metrics include gauges named *_total.
  const { output } = promtool(['check', 'metrics'], open);
  expect(output.replace(/^belay_nodejs_active_\w+_total non-counter.*\n/gm, '')).toBe('');
  for (const [name] of packaged('prometheus/alerts.yml').matchAll(/belay_\w+/g))
    expect(open + scoped).toContain(`# TYPE ${name} `);
});

/** The alerts that fire when these series, by metric, have lasted two hours. */
const SCENARIOS: readonly (readonly [
  alerts: readonly string[],
  series: Readonly<Record<string, number | string>>,
])[] = [
  [['MemberDown'], { member_up: 0, member_healthy: 0 }],
  [[], { member_up: '1+0x118 0 0' }],
  [[], { member_up: 0, member_maintenance: 1 }],
  [
    ['MemberUnhealthy', 'ReplicationLag'],
    { member_up: 1, member_healthy: 0, member_replication_lag_seconds: 90 },
  ],
  [['OplogWindowShort'], { member_oplog_window_seconds: 600, member_oplog_used_ratio: 1 }],
  [[], { member_oplog_window_seconds: 600, member_oplog_used_ratio: 0.1 }],
  [['DiskSpaceLow', 'DiskAlmostFull'], { member_disk_free_bytes: 2, member_disk_size_bytes: 100 }],
  [['CertificateExpiring'], { database_certificate_expiry_timestamp_seconds: 86_400 }],
  [
    ['HostDown', 'HostCertificateExpiring'],
    { host_up: 0, host_certificate_expiry_timestamp_seconds: 86_400 },
  ],
  [
    ['DatabaseNotReady', 'DatabaseBlocked', 'DatabaseNotWritable'],
    { database_ready: 0, database_blocked: 1, database_writable: 0 },
  ],
  [[], { database_ready: 0, backup_ready: 0, database_info: 1 }],
  [['BackupNotReady', 'DrillFailed'], { backup_ready: 0, drill_failed: 1 }],
  [
    ['BackupTooOld', 'PitrBehind'],
    { backup_last_success_timestamp_seconds: -100_000, backup_restorable_until_timestamp_seconds: 0 },
  ],
  [['ArchiveBehind', 'ArchiveOplogRunningOut'], { archive_behind: 1, archive_oplog_running_out: 1 }],
  [['ClockSkew'], { oplog_clock_skew: 1 }],
  [['RestorableRangeEnded'], { archive_last_gap_timestamp_seconds: '0+0x100 5000+0x20' }],
  [[], { archive_last_gap_timestamp_seconds: 5000 }],
  [['ReconcilesFailing'], { engine_pass_failures_total: '0+1x120' }],
  [['ScrapeFailing'], { up: 0 }],
];

test('each packaged rule fires for its fault, and not for a restart, maintenance or suspension', () => {
  const rules = packaged('prometheus/alerts.yml');
  const { groups } = parse(rules) as { groups: { rules: unknown[] }[] };
  expect(SCENARIOS.flatMap(([alerts]) => alerts)).toHaveLength(groups.flatMap((group) => group.rules).length);
  const tests = SCENARIOS.map(([alerts, series]) => ({
    interval: '1m',
    input_series: Object.entries(series).map(([name, value]) => ({
      series: `${name === 'up' ? name : `belay_${name}`}{job="belay",namespace="a",database="b",member="c",phase="Suspended"}`,
      values: typeof value === 'string' ? value : `${value}+0x120`,
    })),
    promql_expr_test: [
      {
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: '2h',
        exp_samples: alerts.map((name) => ({ labels: `{alertname="Belay${name}"}`, value: 1 })),
      },
    ],
  }));
  const file = path.join(stack.dir, 'scenarios.yml');
  writeFileSync(path.join(stack.dir, 'packaged.yml'), rules);
  writeFileSync(file, JSON.stringify({ rule_files: ['packaged.yml'], tests }));
  const { code, output } = promtool(['test', 'rules', file]);
  expect(code, output).toBe(0);
});

test('stopping a member fires its alert, and belay logs -f continues across rotation and restarts', async () => {
  const { url, token } = stack.server;
  const follower = stack.spawn(['logs', 'orders', 'orders-0', '-f', '--tail', '1'], {
    BELAY_SERVER: url,
    BELAY_TOKEN: token,
  });
  let out = '';
  follower.stdout?.on('data', (chunk) => {
    out += chunk;
  });
  await stack.until(() => out !== '', 'the first line');
  const { pid, log } = await mongod();
  renameSync(log, `${log}.1`);
  await logged('marker-renamed');
  kill(pid, 'SIGUSR1');
  await logged('marker-reopened');

  await untilData(`absent(${firing('MemberDown')})`);
  // The agent would restart a killed process at once.
  kill(pid, 'SIGSTOP');
  await untilData(firing('MemberDown'));
  await untilData(firing('DatabaseNotWritable'));
  expect(await prometheus.query(firing('MemberDown'))).toMatchObject([{ metric: { member: 'orders-0' } }]);

  stack.agents.get('local')?.kill('SIGKILL');
  kill(pid);
  await untilData('belay_host_up == 0');
  expect(await body(`${ORDERS}/samples`, viewer)).toContain('not connected');
  await stack.startAgent('local');
  await untilData('belay_database_writable == 1');
  await untilData(`absent(${firing('MemberDown')})`);
  await logged('marker-restarted');
  await stack.until(() => out.includes('marker-restarted'), 'a line of the new process');
  expect(out.match(/marker-\w+/g)).toEqual(['marker-renamed', 'marker-reopened', 'marker-restarted']);
  follower.kill('SIGINT');
  expect((await once(follower, 'exit'))[0]).toBe(0);
});
