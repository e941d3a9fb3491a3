import { MongoClient } from 'mongodb';
import { expect, test } from 'vitest';
import { object, resourceOf } from '../../../test/support/operator.ts';
import { merge } from './merge.ts';
import { ALLOW_USERS_ANNOTATION, acceptsUser, connectionData, defaultSecretName, holderOf } from './users.ts';

const APP = { username: 'app', db: 'admin' };

test('B3.4 the driver reads back any credentials, and connects only to routers', () => {
  const args2_6 = { net: { port: 27018, tls: { mode: 'disabled' } } };
  const processes = ['mongod', 'mongos'].map((processType) => ({
    processType,
    hostname: `${processType}.test`,
    args2_6,
  }));
  const [username, password] = ['a@b c', 'p+/%:?#[é] '];
  const data = connectionData({ processes }, 'db-svc.shop.test', { username, db: 'shop' }, password);
  expect(new MongoClient(String(data['connectionString.standard'])).options).toMatchObject({
    hosts: [{ host: 'mongos.test', port: 27018 }],
  });
  for (const key of ['connectionString.standard', 'connectionString.standardSrv']) {
    const { credentials, tls } = new MongoClient(String(data[key])).options;
    expect({ ...credentials, tls }).toMatchObject({ username, password, source: 'shop', tls: false });
  }
  expect(defaultSecretName('db', 'app', '$external')).toBe('db-app-external');
});

test('each horizon has a connection string with its addresses', () => {
  const args2_6 = { net: { port: 27017, tls: { mode: 'requireTLS' } }, replication: { replSetName: 'db' } };
  const members = [{ horizons: { out: 'a.example.com:30001' } }, { horizons: { out: 'b.example.com' } }];
  const config = { processes: [{ hostname: 'db-0.test', args2_6 }], replicaSets: [{ members }] };
  expect(connectionData(config, 'db-svc.test', APP, 'pw')['connectionString.horizon.out']).toBe(
    'mongodb://app:pw@a.example.com:30001,b.example.com:27017/?authSource=admin&replicaSet=db&tls=true',
  );
});

test('a connection Secret can leave the password out, and still selects SCRAM', () => {
  const config = { processes: [{ hostname: 'db-0.test', args2_6: { net: { port: 27017 } } }] };
  expect(connectionData(config, 'db-svc.test', APP, 'pw', { copyPassword: false })).toEqual({
    'connectionString.standard': 'mongodb://db-0.test:27017/?authSource=admin&tls=false',
    'connectionString.standardSrv': 'mongodb+srv://db-svc.test/?authSource=admin&tls=false',
    username: 'app',
  });
});

test.each([
  [undefined, true],
  ['preferTLS', true],
  ['disabled', false],
])('with the TLS mode %s, a connection Secret has TLS and the CA: %s', (mode, tls) => {
  const config = { processes: [{ hostname: 'db-0.test', args2_6: { net: { port: 27017, tls: { mode } } } }] };
  const data = connectionData(config as never, 'db-svc.test', APP, 'pw', { caPem: 'the CA' });
  expect(data['connectionString.standard']).toContain(`tls=${tls}`);
  expect(data['ca.crt']).toBe(tls ? 'the CA' : undefined);
});

test('B3.5 a user name belongs to the resource that created it, or else to the oldest', () => {
  const older = object('MongoDBUser', 'z', { spec: APP });
  const newer = object('MongoDBUser', 'a', {
    spec: APP,
    metadata: { creationTimestamp: '2026-02-01T00:00:00Z' },
  });
  const creator = { ...newer, status: { ...APP, mongodb: 'shop/db' } };
  expect(holderOf(APP, resourceOf(), [newer, older])).toBe(older);
  expect(holderOf(APP, resourceOf(), [older, creator])).toBe(creator);
});

test('B3.1 another namespace needs the consent of the database', () => {
  const user = object('MongoDBUser', 'app', { spec: APP, metadata: { namespace: 'web' } });
  const accepts = (value: string): boolean =>
    acceptsUser(
      merge(resourceOf(), { metadata: { annotations: { [ALLOW_USERS_ANNOTATION]: value } } }),
      user,
    );
  expect(['', 'website', 'jobs, web', '*'].map(accepts)).toEqual([false, false, true, true]);
  expect(holderOf(APP, resourceOf(), [user])).toBeUndefined();
});
