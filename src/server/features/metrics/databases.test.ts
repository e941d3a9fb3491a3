import { text } from 'node:stream/consumers';
import { expect, test, vi } from 'vitest';
import { ManualClock } from '../../../../test/support/engine/clock.ts';
import { FILLING_DISK, pausedAndFailing, statusOf } from '../../../../test/support/plan/problems.ts';
import { MINUTE } from '../../../base/units.ts';
import { protocolError } from '../../../channel/wire.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import { DatabaseMetrics } from './databases.ts';
import { labels } from './exposition.ts';

function fleet(count: number, fields: object = {}, planned?: object) {
  const member = {
    name: 'm',
    hostName: 'h',
    serviceId: 's',
    health: 'healthy',
    state: 'PRIMARY',
    replicaSet: 'rs',
    lagMillis: 0,
    ...fields,
  };
  const status = {
    conditions: [{ type: 'Ready', status: 'True' }],
    health: { state: 'Healthy', writes: 'Available' },
    members: [member],
    replicaSets: [{ name: 'rs', stage: 'ready' }],
  };
  const databases = Array.from({ length: count }, (_, n) => ({
    metadata: { namespace: `team${n}`, name: 'db' },
    spec: { backup: { recoveryWindow: '1h' } },
    status: planned ?? status,
  }));
  const jobs = databases.map(({ metadata }) => ({
    metadata,
    spec: { mongodbResourceRef: { name: 'db' } },
    status: null,
  }));
  const objects: Record<string, unknown[]> = {
    MongoDB: databases,
    Backup: jobs,
    Restore: jobs,
    BackupStorage: databases.map(({ metadata }) => ({
      metadata,
      status: { usage: { bytes: 30, dailyGrowthBytes: -2 } },
    })),
    Host: [{ metadata: { name: 'h' } }],
  };
  const host = { connected: true, facts: {} };
  const monitor = vi.fn(async () => [
    {
      serviceId: 's',
      operations: 9,
      connections: 4,
      oplogSeconds: null,
      oplogUsedRatio: null,
      server: { cache_bytes: 7, of_a_later_release: 1 },
    },
  ]);
  const facts = { database: { kind: 'reachable', writablePrimary: true }, volume: { freeBytes: 5 } };
  const clock = new ManualClock();
  const metrics = new DatabaseMetrics({
    informer: { all: (kind: string) => objects[kind] },
    agents: { host: () => host, member: () => ({ facts }), monitor },
    clock,
  } as never);
  const values = async (): Promise<Record<string, number>> =>
    Object.fromEntries(
      [...(await text(metrics.scrape(null))).matchAll(/^belay_((?:member|database)\w+)\S+ (\S+)$/gm)].map(
        ([, name, value]) => [name, Number(value)],
      ),
    );
  return { metrics, values, host, monitor, clock };
}

test('a Ready status does not count once the agent is disconnected', async () => {
  const { values, host } = fleet(1);
  expect(await values()).toMatchObject({
    database_ready: 1,
    database_writable: 1,
    member_healthy: 1,
    member_connections: 4,
    member_cache_bytes: 7,
  });
  expect(await values()).not.toHaveProperty('member_of_a_later_release');
  host.connected = false;
  expect(await values()).toEqual({
    database_info: 1,
    database_blocked: 0,
    database_ready: 0,
    database_writable: 0,
    member_up: 0,
    member_healthy: 0,
  });
});

test('a suspended member has no series, and a configured delay is not lag', async () => {
  expect(await fleet(1, { stage: 'suspended' }).values()).not.toHaveProperty('member_up');
  expect(await fleet(1, { lagMillis: 62_000, secondaryDelaySecs: 60 }).values()).toMatchObject({
    member_replication_lag_seconds: 2,
  });
});

test('a paused database whose archive fails and whose disk is filling has a series for each problem', async () => {
  const status = statusOf(pausedAndFailing(), null, FILLING_DISK);
  const scraped = await text(fleet(1, {}, status).metrics.scrape(null));
  const database = 'namespace="team0",database="db"';
  for (const code of ['Paused', 'ArchiveUploadFailing', 'DiskFilling'])
    expect(scraped).toContain(`belay_database_problems{${database},code="${code}",severity="warning"} 1`);
  expect(scraped).toContain(`belay_archive_behind{${database}} 1`);
});

test('a scoped scrape has no other namespace and no host series', async () => {
  const scraped = await text(fleet(2).metrics.scrape(['team1']));
  expect(scraped).toContain('belay_backups{namespace="team1"');
  expect(scraped).not.toMatch(/team0|belay_host/);
});

test('scrapes share one query per host, and drop statistics that cannot be refreshed', async () => {
  const { values, monitor, clock } = fleet(3);
  await Promise.all([values(), values()]);
  expect(monitor).toHaveBeenCalledOnce();
  monitor.mockRejectedValue(protocolError('unknown method'));
  await clock.advance(MINUTE);
  expect(await values()).not.toHaveProperty('member_connections');
  expect(await values()).toMatchObject({ member_healthy: 1, member_disk_free_bytes: 5 });
});

test('the event loop runs during a large scrape', async () => {
  let [lines, most] = [0, 0];
  for await (const chunk of fleet(3000).metrics.scrape(null)) {
    lines += chunk.split('\n').length;
    most = Math.max(most, lines);
    setImmediate(() => {
      lines = 0;
    });
  }
  expect(most).toBeLessThan(1000);
});

test('label values are escaped', () => {
  expect(labels({ a: '"\\\n', b: '<b>' })).toBe('a="\\"\\\\\\n",b="<b>"');
});

test('queries per host are limited', async () => {
  const monitor = new AgentMonitor({ monitor: async () => [] });
  const code = (host: string) => monitor.ask(host, { kind: 'latest' }).catch((error) => error.code);
  expect((await Promise.all(Array.from({ length: 17 }, () => code('h')))).at(-1)).toBe('TooManyRequests');
});

test('the window and the size of a storage have series', async () => {
  const series = await text(fleet(1, {}, { backup: { restorable: [] } }).metrics.scrape(null));
  expect(series).toMatch(/^belay_backup_recovery_window_seconds\S+ 3600$/m);
  expect(series).toContain('belay_backup_storage_bytes{namespace="team0",storage="db"} 30');
  expect(series).toMatch(/^belay_backup_storage_daily_growth_bytes\S+ -2$/m);
});
