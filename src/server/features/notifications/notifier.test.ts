import { afterEach, beforeEach, expect, test } from 'vitest';
import { NotifiedFleet } from '../../../../test/support/notifications.ts';
import { FILLING_DISK, pausedAndFailing, statusOf } from '../../../../test/support/plan/problems.ts';
import {
  EXITED as DOWN,
  LOCKED,
  RESTARTING,
  HOST_DOWN as SILENT,
  statusWith,
} from '../../../../test/support/plan/statuses.ts';
import { DAY, HOUR, MINUTE, SECOND } from '../../../base/units.ts';
import type { DatabaseRow } from '../metrics/families.ts';
import { SCHEDULE_KEY } from '../state/schedule.ts';
import { removeDestination } from './destinations.ts';

const ORDERS = 'shop/orders';
let fleet: NotifiedFleet;

beforeEach(async () => {
  fleet = new NotifiedFleet();
  await fleet.start('one');
});
afterEach(() => fleet.stop());

const sent = (): readonly string[] => fleet.alerts.map(({ state, type }) => `${state} ${type}`);

async function lasting(millis: number, ...status: Parameters<typeof statusWith>): Promise<void> {
  await fleet.report(ORDERS, statusWith(...status));
  await fleet.clock.advance(millis);
}

test('a crash is reported even if the member is back at once, and a crash loop is one problem', async () => {
  await fleet.addDestination();
  for (let crashes = 0; crashes < 5; crashes++) {
    await lasting(0, { 1: DOWN });
    await lasting(10 * SECOND);
  }
  await lasting(MINUTE);
  expect(sent()).toEqual(['firing Degraded', 'resolved Degraded']);
  expect(fleet.alerts[0]?.remedies[0]?.command).toBe('belay logs orders orders-1 -n shop');
  expect(await fleet.delivery()).toMatchObject({ firing: 0, queued: 0 });
  expect(fleet.errors).toEqual([]);
});

test('a silent agent is reported only after a minute, with the remedies of the status', async () => {
  await fleet.addDestination();
  await lasting(50 * SECOND, { 1: SILENT });
  await lasting(MINUTE);
  expect(sent()).toEqual([]);
  const remedy = { description: 'give it up', command: 'belay host lost db1', losesData: true };
  await lasting(70 * SECOND, { 1: SILENT }, { remedies: [{ ...remedy, action: 'DeclareHostLost' }] });
  expect(fleet.alerts).toMatchObject([{ remedies: [remedy] }]);
});

test('state backups that keep failing are reported', async () => {
  await fleet.addDestination();
  const spec = { namespace: 'shop', storage: 's3', every: '1h' };
  await fleet.store.create({ ...SCHEDULE_KEY, spec, status: { failure: { message: 'denied' } } });
  await fleet.clock.advance(20 * MINUTE);
  expect(fleet.alerts).toMatchObject([
    {
      type: 'BackupFailing',
      kind: 'ControlPlane',
      remedies: [{ command: 'belay state schedule s3 -n shop' }],
    },
  ]);
});

test('a block is reported although its reason keeps changing', async () => {
  await fleet.addDestination();
  const conditions = [
    { type: 'Blocked', status: 'True', lastTransitionTime: new Date(fleet.clock.now()).toISOString() },
  ];
  for (const code of ['NoHosts', 'PortTaken', 'NoHosts']) {
    const problems = [
      { code, since: new Date(fleet.clock.now()).toISOString(), message: code, remedies: [] },
    ];
    await lasting(25 * SECOND, {}, { conditions, problems });
  }
  expect(sent()).toEqual(['firing Blocked']);
});

test('maintenance is quiet, but another failure during it is not', async () => {
  await fleet.addDestination();
  await lasting(3 * MINUTE, { 1: LOCKED });
  expect(sent()).toEqual([]);
  await lasting(10 * SECOND, { 1: LOCKED, 2: DOWN });
  expect(fleet.alerts).toMatchObject([{ message: expect.stringContaining('orders-2 stopped unexpectedly') }]);
});

test('locking a failed member does not resolve it, and a second failure is reported', async () => {
  await fleet.addDestination();
  await lasting(MINUTE, { 1: DOWN });
  await lasting(2 * MINUTE, { 1: LOCKED });
  expect(sent()).toEqual(['firing Degraded']);
  await lasting(2 * MINUTE, { 1: LOCKED, 2: DOWN });
  await lasting(MINUTE);
  expect(sent().slice(1)).toEqual([
    'firing Degraded',
    'firing NotWritable',
    'firing Blocked',
    'resolved Degraded',
    'resolved NotWritable',
    'resolved Blocked',
  ]);
});

test.each([
  ['no member reports', { 0: SILENT, 1: SILENT, 2: SILENT }, {}],
  ['the members are locked', { 0: LOCKED, 1: LOCKED }, {}],
  ['Belay restarts the members', { 0: RESTARTING, 1: RESTARTING }, {}],
  ['the database is being deleted', { 0: DOWN, 1: DOWN }, { phase: 'Deleting' }],
  ['an earlier release wrote the status', {}, { health: undefined, problems: undefined }],
])('S18 an outage is not resolved because %s', async (_, members, fields) => {
  await fleet.addDestination();
  await lasting(2 * MINUTE, { 0: DOWN, 1: DOWN });
  await lasting(5 * MINUTE, members, fields);
  expect(sent().filter((each) => /NotWritable|resolved Degraded/.test(each))).toEqual(['firing NotWritable']);
});

test('a paused database whose archive fails and whose disk is filling has all their alerts, across an upgrade', async () => {
  const status = statusOf(pausedAndFailing(), null, FILLING_DISK);
  const report = async (value: object, millis: number): Promise<void> => {
    await fleet.report('shop/orders', value);
    await fleet.clock.advance(millis);
  };
  await fleet.addDestination();
  await report(status, 31 * MINUTE);
  const alerts = ['firing ArchiveBehind', 'firing BackupFailing', 'firing Blocked', 'firing DiskFilling'];
  expect(sent().toSorted()).toEqual(alerts);
  await report({ ...status, problems: undefined }, 5 * MINUTE);
  await report(status, 31 * MINUTE);
  expect(sent().toSorted()).toEqual(alerts);
});

test('failures of many databases are grouped, and none is lost to the limit of the queue', async () => {
  await fleet.addDestination();
  for (let i = 0; i < 450; i++) await fleet.report(`shop/db${i}`, statusWith({ 1: DOWN }));
  await fleet.clock.advance(MINUTE);
  expect(fleet.attempts).toHaveLength(5);
  expect(new Set(fleet.alerts.map(({ key }) => key)).size).toBe(450);
});

test('a destination for one namespace hears of no other, nor of the installation', async () => {
  await fleet.stop();
  fleet.caNotAfter = fleet.clock.now() + DAY;
  await fleet.start('two');
  await fleet.report('bank/before', statusWith({ 1: DOWN }));
  await fleet.addDestination(['shop']);
  await fleet.report('bank/after', statusWith({ 1: DOWN }));
  await lasting(2 * MINUTE, { 1: DOWN });
  expect(fleet.alerts.map(({ key }) => key)).toEqual(['Degraded/MongoDB/shop/orders']);
  await fleet.addDestination();
  await fleet.clock.advance(2 * MINUTE);
  expect(
    fleet.alerts
      .slice(1)
      .map(({ name }) => name)
      .sort(),
  ).toEqual(['after', 'before', 'belay']);
});

test('a failed delivery is retried with the same id, backs off, and resumes when the destination is set again', async () => {
  await fleet.addDestination();
  fleet.answer = async () => ({ message: 'refused' });
  await lasting(MINUTE, { 1: DOWN });
  await lasting(4 * MINUTE);
  expect(fleet.attempts).toHaveLength(6);
  expect(new Set(fleet.attempts.map(({ notification }) => notification.id)).size).toBe(1);
  expect(await fleet.delivery()).toMatchObject({ queued: 2, failure: { message: 'refused', attempts: 6 } });
  fleet.answer = async () => null;
  await fleet.addDestination();
  await fleet.clock.advance(2 * SECOND);
  expect(sent().slice(6)).toEqual(['firing Degraded', 'resolved Degraded']);
  expect((await fleet.delivery())?.failure).toBeUndefined();
});

test.each([0.5, 3, 10, 35])(
  'two control planes send once when the sender stops after %s s',
  async (seconds) => {
    await fleet.start('two');
    await fleet.addDestination();
    await lasting(MINUTE, { 2: DOWN });
    await lasting(MINUTE);
    const sender = fleet.attempts.splice(0)[0]?.by;
    await lasting(Math.min(seconds, 30) * SECOND, { 1: DOWN });
    if (seconds > 30) await lasting((seconds - 30) * SECOND);
    await fleet.stop(sender);
    await fleet.clock.advance(MINUTE);
    await lasting(MINUTE);
    expect(sent()).toEqual(['firing Degraded', 'resolved Degraded']);
    expect(fleet.attempts.at(-1)?.by).not.toBe(sender);
  },
);

test('a delivery that could not be stored is not sent again', async () => {
  await fleet.stop();
  let failures = 0;
  const store = new Proxy(fleet.store, {
    get: (target, name) =>
      name === 'commit' && failures-- > 0
        ? () => Promise.reject(new Error('the store is unavailable'))
        : (Reflect.get(target, name) as () => unknown).bind(target),
  });
  await fleet.start('two', store);
  await fleet.addDestination();
  fleet.answer = async () => {
    failures = 2;
    return null;
  };
  await lasting(2 * MINUTE, { 1: DOWN });
  expect(fleet.errors).toHaveLength(2);
  expect(sent()).toEqual(['firing Degraded']);
  expect(await fleet.delivery()).toMatchObject({ firing: 1, queued: 0 });
});

test('deleting a database resolves its alerts, and removing a destination leaves no state', async () => {
  await fleet.addDestination();
  await lasting(MINUTE, { 1: DOWN });
  await fleet.store.update({ kind: 'MongoDB', namespace: 'shop', name: 'orders' }, { delete: true });
  await fleet.clock.advance(MINUTE);
  expect(fleet.alerts[1]).toMatchObject({ state: 'resolved', message: expect.stringContaining('deleted') });
  const { uid } = (await fleet.store.list({ kind: 'NotificationDestination' })).items[0]!.metadata;
  expect(await fleet.store.loadState(uid)).not.toBeNull();
  await removeDestination(await fleet.deps(), 'oncall');
  await fleet.clock.advance(SECOND);
  expect(await fleet.store.loadState(uid)).toBeNull();
  expect(await fleet.store.listSealed('notifications/')).toEqual([]);
});

test('a destination causes no write while nothing changes', async () => {
  const writesIn = async (millis: number): Promise<number> => {
    const before = fleet.store.writes;
    await fleet.clock.advance(millis);
    return fleet.store.writes - before;
  };
  await lasting(MINUTE, { 1: DOWN });
  const heartbeats = await writesIn(3 * MINUTE);
  await fleet.addDestination();
  await fleet.clock.advance(MINUTE);
  expect(await writesIn(3 * MINUTE)).toBe(heartbeats);
});

const PAGERDUTY = { format: 'pagerduty', routingKey: 'k'.repeat(32) } as const;
const outages = (): readonly string[] =>
  fleet.alerts.flatMap(({ type, state, reminder }) =>
    type === 'NotWritable' ? (reminder ? 'reminder' : state) : [],
  );

test('a critical problem is repeated, also by the next control plane, until a lock explains it', async () => {
  await fleet.addDestination(undefined, { remindEvery: '10m' });
  await lasting(15 * MINUTE, { 0: DOWN, 1: DOWN });
  await fleet.stop();
  await fleet.start('two');
  await fleet.clock.advance(5 * MINUTE);
  expect(outages()).toEqual(['firing', 'reminder']);
  await fleet.clock.advance(2 * MINUTE);
  expect(outages()).toEqual(['firing', 'reminder', 'reminder']);
  await lasting(30 * MINUTE, { 0: LOCKED, 1: LOCKED });
  await lasting(30 * MINUTE);
  expect(outages()).toEqual(['firing', 'reminder', 'reminder', 'resolved']);
  const reminders = fleet.alerts.filter(({ reminder }) => reminder);
  expect(reminders.map(({ type }) => type)).toEqual(['NotWritable', 'NotWritable']);
  expect(reminders[1]?.startedAt).toBe(fleet.alerts.find(({ type }) => type === 'NotWritable')?.startedAt);
});

test.each([
  [{}, ['firing']],
  [PAGERDUTY, ['firing', 'reminder']],
  [{ ...PAGERDUTY, remindEvery: 'never' }, ['firing']],
])('with %o, an outage of over an hour gives %o', async (settings, expected) => {
  await fleet.addDestination(undefined, settings);
  await lasting(HOUR + 5 * MINUTE, { 0: DOWN, 1: DOWN });
  expect(outages()).toEqual(expected);
});

test('a reminder does not replace an alert that has yet to be delivered', async () => {
  await fleet.addDestination(undefined, { remindEvery: '1m' });
  fleet.answer = async () => ({ message: 'refused' });
  await lasting(10 * MINUTE, { 0: DOWN, 1: DOWN });
  fleet.attempts.length = 0;
  fleet.answer = async () => null;
  await fleet.addDestination();
  await fleet.clock.advance(MINUTE);
  expect(outages()).toEqual(['firing']);
});

test('PagerDuty gets one alert at a time, critical ones first, also those queued for a webhook', async () => {
  await fleet.addDestination();
  fleet.answer = async () => ({ message: 'refused' });
  await fleet.report('shop/other', statusWith({ 1: DOWN }));
  await lasting(2 * MINUTE, { 0: DOWN, 1: DOWN });
  fleet.attempts.length = 0;
  fleet.answer = async () => null;
  await fleet.addDestination(undefined, PAGERDUTY);
  await fleet.clock.advance(MINUTE);
  expect(fleet.attempts.map(({ notification }) => notification.alerts.map(({ type }) => type))).toEqual([
    ['NotWritable'],
    ['Degraded'],
    ['Degraded'],
    ['Blocked'],
  ]);
  await removeDestination(await fleet.deps(), 'oncall');
  expect(await fleet.store.listSealed('notifications/')).toEqual([]);
});

test('a notification that some recipients have is not repeated, and the others are named', async () => {
  await fleet.addDestination();
  fleet.answer = async () => ({ message: 'refused b@example.com', partial: true });
  await lasting(5 * MINUTE, { 1: DOWN });
  expect(sent()).toEqual(['firing Degraded']);
  expect(await fleet.delivery()).toMatchObject({
    queued: 0,
    delivered: [{ warning: 'refused b@example.com' }],
  });
});

test('a changed threshold applies to a lag that already lasts', async () => {
  const lag = (): readonly string[] => sent().filter((each) => each.endsWith('ReplicationLag'));
  await fleet.addDestination();
  await lasting(5 * MINUTE, { 1: { lagMillis: 2 * MINUTE } });
  expect(lag()).toEqual([]);
  await fleet.addDestination(undefined, { thresholds: { replicationLag: '90s' } });
  await fleet.clock.advance(2 * MINUTE);
  await lasting(2 * MINUTE, { 1: { lagMillis: 85 * SECOND } });
  await lasting(2 * MINUTE, { 1: SILENT });
  expect(lag()).toEqual(['firing ReplicationLag']);
  await lasting(MINUTE);
  expect(lag()).toEqual(['firing ReplicationLag', 'resolved ReplicationLag']);
});

test('a short oplog window resolves only on a measurement', async () => {
  const oplog = (oplogSeconds: number): void => {
    const statistics = { oplogSeconds, oplogUsedRatio: 1 };
    fleet.rows = async (databases) =>
      databases.map(
        ({ status }) =>
          ({ members: status?.members?.map((status) => ({ status, statistics })) }) as unknown as DatabaseRow,
      );
  };
  oplog(1800);
  await fleet.addDestination();
  await lasting(4 * MINUTE);
  expect(fleet.alerts).toMatchObject([
    { type: 'OplogWindowShort', message: expect.stringContaining('the oplog of orders covers only 30 min') },
  ]);
  fleet.rows = () => Promise.reject(new Error('no answer'));
  await fleet.clock.advance(10 * MINUTE);
  expect(sent()).toHaveLength(1);
  oplog(86_400);
  await fleet.clock.advance(3 * MINUTE);
  expect(sent()).toEqual(['firing OplogWindowShort', 'resolved OplogWindowShort']);
});

test('a rejected alert holds up no other, and is delivered once the receiver accepts it', async () => {
  const accepted: string[] = [];
  let refused = 'db2';
  fleet.answer = async ({ alerts }) => {
    if (alerts.length > 3 || alerts.some(({ name }) => name === refused))
      return { message: 'status 400', rejected: true };
    accepted.push(...alerts.map(({ name }) => name));
    return null;
  };
  await fleet.addDestination();
  for (let i = 0; i < 9; i++) await fleet.report(`shop/db${i}`, statusWith({ 1: DOWN }));
  await fleet.clock.advance(30 * SECOND);
  expect(accepted).toHaveLength(8);
  await fleet.clock.advance(10 * MINUTE);
  await lasting(8 * SECOND, { 1: DOWN });
  expect(await fleet.delivery()).toMatchObject({
    queued: 1,
    failure: { message: 'status 400 (Degraded: shop/db2 was set aside)' },
  });
  refused = '';
  await fleet.addDestination();
  await fleet.clock.advance(2 * SECOND);
  expect(accepted.slice(8)).toEqual(['orders', 'db2']);
  expect((await fleet.delivery())?.failure).toBeUndefined();
});

test('a rejected alert is not repeated after its resolution', async () => {
  fleet.answer = async ({ alerts }) =>
    alerts[0]?.state === 'firing' ? { message: 'status 413', rejected: true } : null;
  await fleet.addDestination();
  await lasting(MINUTE, { 1: DOWN });
  await lasting(10 * MINUTE);
  expect(sent().at(-1)).toBe('resolved Degraded');
  expect(await fleet.delivery()).toMatchObject({ queued: 0 });
});
