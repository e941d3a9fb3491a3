import { expect, test } from 'vitest';
import { Secret } from '../base/secret.ts';
import { parseAccess } from './connectionString.ts';
import type { Dns } from './seedList.ts';

const answer = async <T>(records: readonly T[] | undefined): Promise<T[]> => {
  if (records === undefined) throw Object.assign(new Error('no record'), { code: 'ENOTFOUND' });
  return [...records];
};
const SRV: Readonly<Record<string, readonly string[]>> = {
  '_mongodb._tcp.shop.example.com': ['db2.example.com', 'DB1.example.com.'],
  '_mongodb._tcp.forged.example.com': ['db1.example.com', 'db1.notexample.com'],
};
const dns: Dns = {
  resolveSrv: (name) => answer(SRV[name]?.map((name) => ({ name, port: 27_018, priority: 0, weight: 0 }))),
  resolveTxt: () => answer([['replicaSet=rs0&', 'authSource=shop']]),
};

const parse = (uri: string): ReturnType<typeof parseAccess> =>
  parseAccess({ uri: new Secret(uri), caPem: null, clientPem: null }, dns);

test('only hosts, credentials and TLS switches are taken from a connection string', async () => {
  expect(
    await parse(
      'mongodb://mon:p%40ss@db1,[::1]:2/?tls=true&tlsCAFile=/ca.pem&proxyHost=proxy&replicaSet=rs0',
    ),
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

test('mongodb+srv takes the seeds and defaults from DNS, and implies TLS', async () => {
  expect(await parse('mongodb+srv://mon:pw@shop.example.com')).toMatchObject({
    value: {
      seeds: ['db1.example.com:27018', 'db2.example.com:27018'],
      replicaSet: 'rs0',
      credentials: { authSource: 'shop' },
      tls: { tls: true },
    },
  });
  const own = await parse('mongodb+srv://mon:pw@shop.example.com/?tls=false&authSource=admin&replicaSet=rs1');
  expect(own).toMatchObject({ value: { replicaSet: 'rs1', credentials: { authSource: 'admin' } } });
  expect(own.ok && own.value.tls).toEqual({});
});

test.each([
  'db1:canary',
  'mongodb://user:can@ary@db1',
  'mongodb+srv://user:canary@missing.example.com',
  'mongodb+srv://user:canary@forged.example.com',
  'mongodb://%2Ftmp%2Fcanary.sock',
  'mongodb://user:canary@db1/?authMechanism=PLAIN',
])('%s is refused without being quoted', async (uri) => {
  const result = await parse(uri);
  expect(result.ok).toBe(false);
  expect(JSON.stringify(result)).not.toMatch(/can@?ary/);
});
