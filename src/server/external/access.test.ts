import { expect, test } from 'vitest';
import { Secret } from '../../base/secret.ts';
import { parseAccess } from './access.ts';

const parse = (uri: string): ReturnType<typeof parseAccess> =>
  parseAccess({ uri: new Secret(uri), caPem: null, clientPem: null });

test('only hosts, credentials and TLS switches are taken from a connection string', () => {
  expect(
    parse('mongodb://mon:p%40ss@db1,[::1]:2/?tls=true&tlsCAFile=/ca.pem&proxyHost=proxy&replicaSet=rs0'),
  ).toEqual({
    ok: true,
    value: {
      seeds: ['db1:27017', '[::1]:2'],
      replicaSet: 'rs0',
      credentials: {
        auth: { username: 'mon', password: 'p@ss' },
        authSource: 'admin',
        authMechanism: 'DEFAULT',
      },
      tls: { tls: true },
    },
  });
});

test.each([
  'db1:canary',
  'mongodb://user:can@ary@db1',
  'mongodb+srv://user:canary@cluster.example.com',
  'mongodb://%2Ftmp%2Fcanary.sock',
  'mongodb://user:canary@db1/?authMechanism=PLAIN',
])('%s is refused without being quoted', (uri) => {
  const result = parse(uri);
  expect(result.ok).toBe(false);
  expect(JSON.stringify(result)).not.toMatch(/can@?ary/);
});
