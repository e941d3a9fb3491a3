import { expect, test } from 'vitest';
import { validate } from '../../../../model/index.ts';
import type { Loose } from '../../../../model/schema/paths.ts';
import { type RecoveryHost, recoveredSpec, specWithoutRecord, withStorageName } from './spec.ts';

const backup = {
  type: 'snapshot',
  status: {
    mongodbVersion: '8.0.23',
    storage: 'main',
    continuous: true,
    source: {
      uid: '',
      name: 'orders',
      type: 'ReplicaSet',
      replicaSets: [{ name: 'rs0', role: 'replicaSet' }],
    },
  },
} as const;
const POLICY = { storage: 'main', recoveryWindow: '7d' };
const LOST = { type: 'ReplicaSet', version: '8.0.23', members: 3, replicaSetName: 'rs0', backup: POLICY };

/** A capital letter is a host that the supplied certificates do not name. */
const hostsOf = (names: string): readonly RecoveryHost[] =>
  [...names].map((name) => ({
    name: name.toLowerCase(),
    labels: { zone: 'a' },
    isCertified: name === name.toLowerCase(),
  }));

function recovered(fields: Loose, more = {}, hosts = 'abc'): ReturnType<typeof recoveredSpec> {
  const result = recoveredSpec({ ...LOST, ...fields }, { backup, hosts: hostsOf(hosts), ...more });
  const document = { apiVersion: 'belay.dev/v1', kind: 'MongoDB', metadata: { name: 'orders' } };
  expect(validate({ ...document, spec: result.spec }).problems).toEqual([]);
  return result;
}

test('the spec returns unchanged, except for the fields of its creation', () => {
  const kept = {
    placement: { hosts: ['a', 'b'], hostSelector: { matchLabels: { zone: 'a' } } },
    port: 27100,
  };
  expect(recovered({ ...kept, dataSource: { backup: 'old' }, suspend: true })).toEqual({
    spec: { ...LOST, ...kept },
    notes: [],
  });
});

test('a trial has no backups, and can be small', () => {
  const fields = { port: 27100, deletionProtection: true, memberConfig: [{}, {}, { priority: 2 }] };
  const { backup: _, ...rest } = LOST;
  expect(recovered(fields, { trial: true, members: 1 }).spec).toEqual({
    ...rest,
    members: 1,
    maintenance: { interruption: 'Allowed' },
  });
});

test('a set that Belay only backed up becomes a managed one, without the sizes of the hidden member', () => {
  const adoption = { seeds: ['db1:27017'], backupsOnly: true };
  const { spec, notes } = recovered({ members: 1, adoption, resources: { memory: '1Gi' } });
  expect(spec).toEqual({ ...LOST, maintenance: {} });
  expect(notes).toEqual([expect.stringContaining('every client must log in')]);
});

test.each([{ hosts: ['a', 'x'] }, { hostSelector: { matchLabels: { zone: 'x' } } }])(
  'the placement %j, whose hosts are gone, is removed with a note',
  (placement) => {
    const { spec, notes } = recovered({ placement: { ...placement, spread: 'required' } });
    expect(spec['placement']).toEqual({ spread: 'required' });
    expect(notes).toEqual([expect.stringContaining(`spec.placement.${Object.keys(placement)[0]}`)]);
  },
);

test.each([
  ['abc', 'own', undefined],
  ['abcD', 'own', { hosts: ['a', 'b', 'c'] }],
  ['aBC', undefined, undefined],
])('with the hosts %s, the prefix of the supplied certificates is %s', (hosts, prefix, placement) => {
  const { spec } = recovered({ security: { tls: { certsSecretPrefix: 'own' } } }, {}, hosts);
  expect([spec['security'], spec['placement']]).toEqual([{ tls: { certsSecretPrefix: prefix } }, placement]);
});

test('only the storage that had the record takes the new name', () => {
  const schedules = [{ storage: 'main' }, { storage: 'offsite' }, {}];
  expect(withStorageName({ backup: { ...POLICY, schedules } }, 'main', 'new')['backup']).toEqual({
    ...POLICY,
    storage: 'new',
    schedules: [{ storage: 'new' }, { storage: 'offsite' }, {}],
  });
});

test('without a record, the database still gets its set name and a recovery window', () => {
  expect(specWithoutRecord('orders', backup)).toMatchObject({
    version: '8.0',
    replicaSetName: 'rs0',
    backup: { storage: 'main', recoveryWindow: '14d' },
  });
});
