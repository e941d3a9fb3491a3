import { expect, test } from 'vitest';
import { applicationChanges } from './applications.ts';

const pem = (...bodies: readonly string[]): string =>
  bodies.map((body) => `-----BEGIN CERTIFICATE-----\n${body}\n-----END CERTIFICATE-----\n`).join('');
const uri = (hosts: string, set = 'rs0'): string => `mongodb://${hosts}/?replicaSet=${set}&tls=true`;
const EARLIER = { connectionString: uri('a:1,b:1'), tls: true, caPem: pem('OLD', 'NEXT') };

test.each([
  [{ connectionString: uri('b:1,a:1,c:1'), caPem: pem('NEXT') }, []],
  [{ connectionString: uri('c:1') }, [`from ${uri('a:1,b:1')} to ${uri('c:1')}`]],
  [{ connectionString: uri('a:1,b:1', 'other') }, ['change the connection string']],
  [{ connectionString: uri('a:1,c:1') }, ['only while a:1 is up']],
  [{ caPem: pem('NEW') }, ['trust the CA that this command prints: belay connect orders']],
  [{ caPem: pem('NEW'), tls: false }, []],
])('a recovery with %j needs the changes %j', (change, texts) => {
  const changes = applicationChanges({ namespace: 'default', name: 'orders' }, EARLIER, {
    ...EARLIER,
    ...change,
  });
  expect(changes).toEqual(texts.map((text) => expect.stringContaining(text)));
});
