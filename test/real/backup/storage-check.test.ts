/** The check of a storage names what to correct. A proxy in front of SeaweedFS plays the bucket's policy and region. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { knowsRegion } from '../../../src/backup/stored/trial.ts';
import { secret } from '../../../src/base/secret.ts';
import { MINUTE } from '../../../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage, documentOf, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { type Gateway, serveGateway } from '../../support/gateway.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { resticBuild } from '../../support/restic.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION, forcePassword } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';
import { runStorageCommand } from '../../support/storageCommands.ts';

interface Status {
  readonly message: string;
  readonly warnings: readonly string[];
  readonly conditions: readonly { readonly reason: string }[];
}

let s3: TestS3;
let proxy: Gateway;
let stack: Stack;
let endpointUrl: string;
let denies: (request: IncomingMessage) => boolean;
let region: string;
let delay: (request: IncomingMessage) => Promise<void>;

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), startWithoutPbm()]);
  proxy = await serveGateway(s3.endpointUrl, async (incoming, response, forward) => {
    await delay(incoming);
    const refuse = (status: number, code: string): unknown =>
      response
        .writeHead(status, { 'x-amz-bucket-region': region })
        .end(`<Error><Code>${code}</Code><Message>Refused</Message></Error>`);
    if (!incoming.headers.authorization?.includes(`/${region}/`)) refuse(301, 'PermanentRedirect');
    else if (denies(incoming)) refuse(403, 'AccessDenied');
    else forward();
  });
  endpointUrl = proxy.endpointUrl;
});
beforeEach(() => {
  [denies, region, delay] = [() => false, 'us-east-1', async () => {}];
});
afterAll(() => Promise.all([stack?.stop(), s3?.close(), proxy?.close()]));

async function check(changes: object = {}): Promise<string> {
  const storage = { ...s3.storage('direct'), endpointUrl, ...changes };
  const result = await runStorageCommand({ kind: 'check', storage }, MINUTE);
  return result.ok ? 'ok' : result.message;
}

const withReason = (name: string, reason: string, warnings = 0): Promise<Status> =>
  untilStatus<Status>(
    stack,
    'backupstorages',
    name,
    (status) => status.conditions[0]?.reason === reason && status.warnings.length === warnings,
  );

test('the region of the bucket is named', async () => {
  region = 'eu-central-1';
  expect(await check()).toContain('set spec.region (--region of belay init) to eu-central-1');
  expect(await check({ region })).toBe('ok');
});

test('a wrong field or key is named', async () => {
  const { credentials } = s3.storage();
  const wrong = (field: string): object => ({ credentials: { ...credentials, [field]: secret('wrong') } });
  expect(await check({ bucket: 'absent' })).toContain('spec.bucket');
  expect(await check(wrong('accessKeyId'))).toContain('the access key ID in the Secret');
  expect(await check(wrong('secretAccessKey'))).toContain('the secret access key in the Secret');
  expect(await check({ endpointUrl: endpointUrl.replace('https:', 'http:') })).toContain('spec.endpointUrl');
  expect(await check({ caPem: undefined })).toContain('spec.caBundle');
});

test.each([
  ['GET', 'list-type', 'cannot list files.*allow s3:ListBucket'],
  ['PUT', '', 'cannot write files.*allow s3:PutObject'],
  ['GET', 'GetObject', 'cannot read files.*allow s3:GetObject'],
  ['DELETE', '', 'cannot delete files.*allow s3:DeleteObject'],
])('a refused %s %s names its permission, and test files do not pile up', async (refused, part, message) => {
  denies = ({ method, url = '' }) => method === refused && url.includes(part);
  for (const _ of [1, 2]) expect(await check()).toMatch(new RegExp(message));
  denies = () => false;
  expect([await check(), await s3.keys('direct/')]).toEqual(['ok', []]);
});

test('a bucket that only restic cannot use fails, and the trial leaves nothing behind', async () => {
  // A multipart upload names its encryption when it begins, and not with each part.
  denies = ({ method, url = '', headers }) =>
    (method === 'PUT' ? !url.includes('partNumber=') : method === 'POST' && /[?&]uploads\b/.test(url)) &&
    !headers['x-amz-server-side-encryption'];
  const fields = { ...ENCRYPTION, endpointUrl, prefix: 'policy' };
  await applyS3Storage(stack, s3, 'policy', { ...fields, serverSideEncryption: { algorithm: 'AES256' } });
  const { message } = await withReason('policy', 'SnapshotsUnsupported');
  expect(message).toContain('restic does not send spec.serverSideEncryption');
  denies = () => false;
  await applyS3Storage(stack, s3, 'policy', fields);
  await withReason('policy', 'Accessible');
  // A further check may be running.
  await expect.poll(() => s3.keys('policy/'), { timeout: 20_000 }).toEqual([]);
});

test('an agent that is stopped during the trial first deletes its files', async () => {
  const agent = stack.agents.get('local')!;
  const exited = once(agent, 'exit');
  delay = async ({ method, url = '' }) => {
    if (method !== 'DELETE' || !url.includes('/restic/') || agent.killed) return;
    agent.kill('SIGTERM');
    await sleep(7_000);
  };
  await applyS3Storage(stack, s3, 'stopped', { ...ENCRYPTION, endpointUrl, prefix: 'stopped' });
  await exited;
  expect.soft(await s3.keys('stopped/')).toEqual([]);
  await stack.startAgent('local');
});

test("restic's regions are read from its executable", async () => {
  const { executable } = await resticBuild();
  const regions = ['us-east-1', 'mx-central-1', 'cn-north-1', 'xx-future-1'];
  expect(await Promise.all(regions.map((one) => knowsRegion(executable, one)))).toEqual([
    true,
    true,
    true,
    false,
  ]);
});

test('a password with a line break fails a new storage, and only warns on one that has snapshots', async () => {
  await applyPassword(stack, 'correct horse\n');
  expect((await withReason('disk', 'PasswordUnsuitable')).message).toContain('ends with a line break');
  await applyPassword(stack, 'correct horse');
  await withReason('disk', 'Accessible');

  const db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy(),
  });
  await nextBackup(db);
  const path = `${stack.dir}/backups`;
  await forcePassword(stack, 'correct horse\n');
  await stack.apply(documentOf('BackupStorage', 'found', { type: 'Filesystem', path, ...ENCRYPTION }));
  expect((await withReason('found', 'Accessible', 1)).warnings[0]).toContain(
    'keep it for the existing backups',
  );
  expect((await stack.belay(['doctor', '--production'])).out).toContain(
    'BackupStorage disk ends with a line break',
  );
});
