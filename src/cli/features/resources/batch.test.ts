/** Documents that are applied together. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { makeCertificate, tlsFiles } from '../../../../test/support/certificates.ts';
import { type CliRig, makeCli } from '../../../../test/support/cli/rig.ts';
import { secretOf } from '../../../../test/support/suppliedCertificates.ts';

let cli: CliRig;
beforeEach(async () => {
  cli = await makeCli();
});
afterEach(() => cli.close());

const set = (name: string): string =>
  `apiVersion: belay.dev/v1\nkind: MongoDB\nmetadata: {name: ${name}}\nspec: {type: ReplicaSet, members: 3}\n`;
const sharded = (name: string, namespace = 'default'): string => `apiVersion: belay.dev/v1
kind: MongoDB
metadata: {name: ${name}, namespace: ${namespace}}
spec: {type: ShardedCluster, shardCount: 2, mongodsPerShardCount: 3, configServerCount: 3, mongosCount: 1}
`;
const PART = 'ord-s0 is already used by a component of sharded cluster ord; choose another name';

test('B1.4 A6.5 databases with clashing names are refused by apply, a dry run and a plan', async () => {
  for (const subcommand of [['apply', '--dry-run'], ['apply'], ['plan']]) {
    const stdin = `${sharded('ord')}---\n${set('ord-s0')}`;
    const { code, err } = await cli.belay([...subcommand, '-f', '-'], { stdin });
    expect([code, err], subcommand.join(' ')).toEqual([
      4,
      expect.stringContaining(`metadata.name  ${PART}\n`),
    ]);
  }
  const other = await cli.belay(['apply', '-f', '-'], { stdin: `${set('ord-s0')}---\n${sharded('ord')}` });
  expect(other.code).toBe(4);
  expect(other.err).toContain('would have the same name as MongoDB ord-s0');
  expect((await cli.belay(['get', 'mongodb', '-o', 'name'])).out).toBe('');
});

test('B1.4 a name clash is reported once with the other errors, and not across namespaces', async () => {
  expect((await cli.belay(['apply', '-f', '-'], { stdin: sharded('ord') })).code).toBe(0);
  const wrong = set('ord-s0').replace('members: 3', 'members: 4');
  const both = await cli.belay(['apply', '-f', '-'], { stdin: `${sharded('ord')}---\n${wrong}` });
  expect([both.code, both.err.split(PART).length - 1]).toEqual([4, 1]);
  expect(both.err).toContain('MongoDB default/ord-s0 was not applied, 2 problems');
  const apart = await cli.belay(['apply', '--dry-run', '-f', '-'], {
    stdin: `${sharded('new', 'other')}---\n${set('new-s0')}`,
  });
  expect(apart.code).toBe(0);
});

const run = (command: string, ...documents: readonly unknown[]) =>
  cli.belay([...command.split(' '), '-f', '-'], {
    stdin: documents.map((one) => `---\n${JSON.stringify(one)}\n`).join(''),
  });
const object = (kind: string, spec: unknown) => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata: { name: 'orders' },
  spec,
});
const supplied = (ca?: string) =>
  object('MongoDB', { type: 'Standalone', security: { tls: { certsSecretPrefix: 'prod', ca } } });

/** Valid on both the rig's clock and the real one. */
async function certificateFrom(ca: string): ReturnType<typeof tlsFiles> {
  const startsInMillis = Math.min(0, cli.api.clock.now() - Date.now()) - 1_000;
  return tlsFiles(await makeCertificate(ca, { startsInMillis }), { startsInMillis });
}

test('A9.4 a database is checked against the certificate in the same input, not the stored one', async () => {
  const files = await certificateFrom('first');
  const good = secretOf('prod-orders-cert', files);
  const bad = secretOf('prod-orders-cert', { ...files, 'tls.key': (await makeCertificate('other')).key });
  expect(await run('plan', good, supplied())).toMatchObject({
    code: 10,
    out: expect.not.stringContaining('refused'),
  });
  for (const command of ['plan', 'apply --dry-run', 'apply'])
    expect(await run(command, bad, supplied())).toMatchObject({
      code: 4,
      err: expect.stringContaining('tls.key does not match'),
    });
  expect((await cli.belay(['get', 'secrets', '-o', 'name'])).out).toBe('');
  expect(await run('apply', bad)).toMatchObject({ code: 0 });
  expect(await run('apply', good, supplied())).toMatchObject({ code: 0 });
});

test('A9.4 a new CA and its certificate can be applied together', async () => {
  for (const ca of ['first', 'second']) {
    const { 'ca.crt': pem, ...files } = await certificateFrom(ca);
    const database = supplied('ca');
    const unplaced = {
      ...database,
      spec: { ...(database.spec as object), placement: { hostSelector: { matchLabels: { no: 'host' } } } },
    };
    const { code, err } = await run(
      'apply',
      secretOf('ca', { 'ca-pem': pem }),
      secretOf('prod-orders-cert', files),
      unplaced,
    );
    expect(code, err).toBe(0);
  }
});

test('only a dry run accepts pending Secrets', async () => {
  const body = { document: supplied(), pendingSecrets: [null] };
  expect((await cli.api.call('POST', '/api/v1/apply?dryRun=validate', { body })).status).toBe(200);
  expect((await cli.api.call('POST', '/api/v1/apply', { body })).body.code).toBe('Invalid');
});

test('the Secrets of a storage are applied before it, and a plan calls only a missing Secret new', async () => {
  const storage = {
    type: 'S3',
    bucket: 'backups',
    endpointUrl: cli.url,
    credentialsSecretRef: { name: 'keys' },
  };
  const keys = secretOf('keys', { accessKeyId: 'id', secretAccessKey: 'key' });
  expect((await run('plan', keys)).out).toContain('Secret default/keys   new\n');
  expect((await run('apply -o name', object('BackupStorage', storage), keys)).out).toBe(
    'secrets/keys\nbackupstorages/orders\n',
  );
  expect((await run('plan', keys)).out).toBe('Secret default/keys\nnothing to do\n');
});

test('delete -f --keep-backups keeps the storage and its credentials', async () => {
  const documents = [
    secretOf('password', { password: 'unrelated' }),
    secretOf('keys', { accessKeyId: 'id', secretAccessKey: 'key' }),
    object('BackupStorage', {
      type: 'S3',
      bucket: 'backups',
      endpointUrl: cli.url,
      credentialsSecretRef: { name: 'keys' },
    }),
    object('MongoDB', { type: 'Standalone' }),
  ];
  expect(await run('apply', ...documents)).toMatchObject({ code: 0 });
  expect(await run('delete --yes --keep-backups --no-wait -o name', ...documents)).toMatchObject({
    code: 0,
    out: 'mongodb/orders\nsecrets/password\n',
    err: expect.stringContaining('keeping BackupStorage orders'),
  });
});

test('delete -f --keep-volumes suspends the database and keeps the other objects', async () => {
  const documents = [secretOf('password', { password: 'kept' }), object('MongoDB', { type: 'Standalone' })];
  await run('apply', ...documents);
  expect(await run('delete --keep-volumes --no-wait', ...documents)).toMatchObject({
    code: 0,
    out: 'mongodb/orders is being suspended\n',
  });
  expect((await cli.belay(['get', 'secrets', '-o', 'name'])).out).toBe('secrets/password\n');
});

test('a document that is too large is not reported as a problem of its name', async () => {
  const stdin = set('big').replace(
    '{name: big}',
    `{name: big, annotations: {note: ${'x'.repeat(1_500_000)}}}`,
  );
  const { code, err } = await cli.belay(['apply', '-f', '-'], { stdin });
  expect([code, err]).toEqual([4, expect.stringMatching(/larger than|the maximum is/)]);
  expect(err).not.toContain('metadata.name');
});

test('delete -f deletes nothing if a database is protected', async () => {
  const documents = [
    object('MongoDB', { type: 'Standalone', deletionProtection: true }),
    secretOf('password', { password: 'unrelated' }),
  ];
  expect(await run('apply', ...documents)).toMatchObject({ code: 0 });
  expect(await run('delete --yes', ...documents)).toMatchObject({
    code: 4,
    out: '',
    err: expect.stringContaining('spec.deletionProtection'),
  });
});
