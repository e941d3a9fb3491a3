import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { startDnsServer } from '../../../test/support/dnsServer.ts';
import { Secret } from '../../base/secret.ts';
import { connectSource } from './connect.ts';
import { checkSourceString } from './connectionString.ts';

const check = (uri: string): ReturnType<typeof checkSourceString> => checkSourceString(new Secret(uri));
const secretsOf = (uri: string) => ({ uri: new Secret(uri), caPem: null, clientPem: null });

test("an application's string is accepted, and its tuning is dropped", () => {
  const result = check(
    ' mongodb+srv://app:p%40ss@shop.example.test/shop?retryWrites=true&w=majority&uuidRepresentation=standard&readPreference=secondary&AUTHSOURCE=admin&compressors=zstd,zlib\n',
  );
  expect(result).toMatchObject({ value: { compresses: true, directConnection: false } });
  expect(result.ok && result.value.uri.reveal()).toBe(
    'mongodb+srv://app:p%40ss@shop.example.test/shop?AUTHSOURCE=admin',
  );
  expect(check('mongodb://db1,[::1]:2').ok).toBe(true);
  expect(check('mongodb://shop:key@shop.example.test:10255/?ssl=true&appName=@shop@').ok).toBe(true);
  expect(check('mongodb://db1/?authMechanism=MONGODB-X509&authSource=$external&tls=true').ok).toBe(true);
});

test.each([
  ['tlsCAFile=/canary', /--source-ca/],
  ['TLSCAFILE=/canary', /--source-ca/],
  ['tls%43AFile=/canary', /--source-ca/],
  ['tlsCertificateKeyFile=/canary', /--source-certificate/],
  ['tlsCertificateKeyFilePassword=canary', /--source-certificate/],
  ['tlsCRLFile=/canary', /local file/],
  ['mongodbLogPath=/canary', /local file/],
  ['ProxyHost=canary', /proxy/],
  ['authMechanism=MONGODB-AWS', /authMechanism other than/],
  ['AUTHMECHANISM=mongodb-oidc', /authMechanism other than/],
  ['authMechanism=SCRAM-SHA-1&authmechanism=GSSAPI', /authMechanism other than/],
  ['authMechanismProperties=ENVIRONMENT:canary', /machine's own credentials/],
  ['loadBalanced=true', /routers' own addresses/],
  ['autoEncryption=canary', /the option autoEncryption, which Belay does not accept/],
  ['canary', /an option, which/],
  ['tls=canary', /is not valid/],
])('the option %s is refused without its value', (option, message) => {
  const result = check(`mongodb://user:canary@db1/?${option}`);
  expect(result).toEqual({ ok: false, error: expect.stringMatching(message) });
  expect(JSON.stringify(result)).not.toContain('canary');
});

test.each([
  '',
  'db1:canary',
  'mongodb://user:canary',
  'mongodb://user:a@canary@db1',
  'mongodb://user:a@b/?canary=1@db1',
  'mongodb://user:a@canary/b@db1',
  'mongodb://user:canary%@db1',
  'mongodb://db1,%2Ftmp%2Fcanary.sock',
])('"%s" is refused without being quoted', (uri) => {
  const result = check(uri);
  expect(result.ok).toBe(false);
  expect(JSON.stringify(result)).not.toContain('canary');
});

test('DNS records cannot add options, or hosts of another domain', async () => {
  const srv = [['db1.example.test', 27_017]] as const;
  const dns = await startDnsServer({
    'file.example.test': { srv, txt: 'authSource=admin&tlsCAFile=/ca.pem' },
    'aws.example.test': { srv, txt: 'AUTHMECHANISM=MONGODB-AWS' },
    'foreign.example.test': { srv: [['db1.other.test', 27_017]] },
  });
  onTestFinished(dns.close);
  const connect = (name: string): Promise<unknown> =>
    connectSource(secretsOf(`mongodb+srv://user:pw@${name}.example.test`), {}, dns.resolver);
  await expect(connect('file')).rejects.toThrow('TXT record with the option tlsCAFile');
  await expect(connect('aws')).rejects.toMatchObject({ code: 'InvalidSource' });
  await expect(connect('foreign')).rejects.toThrow('outside example.test');
  await expect(connect('missing')).rejects.toMatchObject({ code: 'SourceUnreachable', retry: 'later' });
});

test('a failed connection names the server and a fix', async () => {
  const server = createServer((socket) => socket.once('data', () => socket.end())).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const secrets = secretsOf(`mongodb://user:canary@${address}`);
  await expect(connectSource(secrets)).rejects.toMatchObject({
    code: 'SourceUnreachable',
    message: `cannot connect to the source: ${address}: it closed the connection; it may require TLS or a client certificate`,
    fix: expect.stringContaining('--source-ca'),
  });
  await expect(connectSource({ ...secrets, caPem: new Secret('text') })).rejects.toThrow('the CA is not');
  await expect(connectSource({ ...secrets, clientPem: new Secret('text') })).rejects.toThrow('must be PEM');
});
