import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { systemClock } from '../../system/clock.ts';
import { awaitUpload } from './uploadRequest.ts';

const backupAt = (position: string, status = {}) =>
  ({
    metadata: { namespace: 'default', name: 'base' },
    spec: { mongodbResourceRef: { name: 'shop' } },
    status: {
      continuous: true,
      storage: 'main',
      destination: '/backups',
      source: { name: 'shop', uid: 'uid' },
      replicaSets: ['a', 'b'],
      oplogPosition: '10:1',
      latest: { position },
      ...status,
    },
  }) as never;

/** Each replica set has one member, on a host of its name. `until` has their answers, and `positions` the successive ends of the range. */
function restore({
  until = { a: '30:2', b: '30:5' } as Record<string, unknown>,
  positions = ['20:1'],
  first = backupAt('20:1'),
  awaited = undefined as string | undefined,
  uid = 'uid',
  connected = true,
  lost = false,
  archive = {} as object,
  writablePrimary = true,
}) {
  const members = ['a', 'b'].map((set) => ({ hostName: set, serviceId: set, replicaSet: set }));
  const facts = (host: string) => ({
    database: { kind: 'reachable', writablePrimary },
    backup: { archive: { location: '/backups', state: 'active', ...(host === 'a' && archive) } },
  });
  const deps = {
    clock: { now: Date.now, at: systemClock.at },
    informer: { get: () => ({ metadata: { uid }, spec: { lost }, status: { members } }) },
    store: { get: async () => backupAt((positions.length > 1 ? positions.shift() : positions[0]) ?? '') },
    agents: {
      host: () => ({ connected }),
      member: ({ host }: { host: string }) => ({ facts: facts(host) }),
      monitor: async (host: string) => ({ until: await until[host] }),
    },
  };
  const result = awaitUpload(deps as never, first, { until: awaited }).then(({ backup, later, until }) =>
    later === 'none' ? backup.status?.latest?.position : later === 'uploading' ? { until } : later,
  );
  return vi.runAllTimersAsync().then(() => result);
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('the range must pass the last write of every replica set', async () => {
  expect(await restore({ positions: ['20:1', '30:3', '30:5', '30:6', '40:1'] })).toBe('30:6');
});

test('a repeated request does not wait for later writes', async () => {
  expect(await restore({ awaited: '25:1', positions: ['25:1', '25:2', '40:1'] })).toBe('25:2');
});

test.each([
  ['the range stays behind', {}, '30:5'],
  ['a new primary has not uploaded yet', { archive: { state: 'starting' } }, '30:5'],
  ['a connected member is silent', { until: { a: new Promise(() => {}), b: null } }, undefined],
])('the upload is not done if %s', async (_, conditions, until) => {
  expect(await restore(conditions)).toEqual({ until });
});

const ENDED = backupAt('20:1', { rangeEndReason: 'the oplog has a gap' });

test.each([
  ['the archive has every write', { until: { a: null, b: null } }, '20:1'],
  ['another database has the name', { uid: 'other' }, '20:1'],
  ['the uploads of one replica set fail', { archive: { state: 'standby', error: 'refused' } }, 'unarchived'],
  [
    'uploads fail, but nothing was written',
    { archive: { state: 'standby', error: 'refused' }, until: { a: null, b: null } },
    '20:1',
  ],
  ['the range has ended', { first: ENDED }, 'unarchived'],
  ['the hosts are disconnected', { connected: false }, 'unknown'],
  ['the hosts are declared lost', { connected: false, lost: true }, 'stopped'],
  ['one replica set has no primary', { archive: { state: 'standby' }, writablePrimary: false }, 'unknown'],
])('nothing is awaited if %s', async (_, conditions, expected) => {
  expect(await restore(conditions)).toBe(expected);
});
