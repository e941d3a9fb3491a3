import { expect, test } from 'vitest';
import { validate } from '../index.ts';

const set = (replicaSetHorizons: readonly unknown[], more: object = {}, apiVersion = 'belay.dev/v1') =>
  validate({
    apiVersion,
    kind: 'MongoDB',
    metadata: { name: 'orders' },
    spec: {
      type: 'ReplicaSet',
      version: '8.0.23',
      members: replicaSetHorizons.length,
      connectivity: { replicaSetHorizons },
      ...more,
    },
  });

test.each([
  ['TLS server name', [{ out: 'a:1' }], { security: { tls: { mode: 'disabled' } } }],
  ['one entry per member', [{ out: 'a:1' }], { members: 3 }],
  ['same horizon names', [{ out: 'a:1' }, { out: 'a:2' }, { other: 'a:3' }], {}],
  ['listed twice', [{ out: 'a' }, { out: 'A:27017' }, { out: 'b' }], {}],
  ['another horizon', [{ out: 'a:1', vpn: 'a:2' }], {}],
  ['IP addresses', [{ out: '192.0.2.1:1' }], {}],
  ['DNS name and port', [{ out: 'a:65536' }], {}],
  ['starts with a letter', [{ __default: 'a:1' }], {}],
  ['reserved', [{ 'belay-public': 'a:1' }], {}],
])('DNS-05 invalid horizons are refused: %s', (message, horizons, more) => {
  expect(set(horizons, more).problems).toMatchObject([{ message: expect.stringContaining(message) }]);
});

test('horizons of mongodb.com/v1 are converted', () => {
  const { problems, object } = set(
    [{ out: 'a.example.com:1' }],
    { security: { tls: { enabled: true } } },
    'mongodb.com/v1',
  );
  expect(problems).toEqual([]);
  expect(object?.spec).toMatchObject({ connectivity: { replicaSetHorizons: [{ out: 'a.example.com:1' }] } });
});
