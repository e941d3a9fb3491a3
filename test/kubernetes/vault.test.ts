// @module-tag security
/** Vault as the secret storage tool, with the manual's commands. Each test builds on the previous ones. */

import { randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { connect } from 'node:tls';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { listAt, textAt } from '../../src/model/schema/paths.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { makeCertificate, type TestCertificate, tlsFiles } from '../support/certificates.ts';
import { auditedWrites, ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { clusterCommands, Shell } from '../support/kubernetes/manual.ts';
import { resource, s3Storage } from '../support/kubernetes/recovery.ts';
import { NODE_ADDRESS, startVault, type TestVault } from '../support/kubernetes/vault.ts';
import { PBM_SCHEDULES } from '../support/pbmSchedules.ts';
import { startS3 } from '../support/s3.ts';

let belay: Installation;
let vault: TestVault;
let shell: Shell;
let ca: TestCertificate;
let writer: MajorityWriter;
let failed = false;
/** Every value that was put into Vault, by a name for the test's output. */
const values = new Map<string, string>();
/** The logs of operator pods that the tests have deleted. */
let earlierLogs = '';

const inVault = (name: string): string => `database/${belay.namespace}/${name}`;
const domain = (): string => `payments-svc.${belay.namespace}.svc.cluster.local`;
const agentKeyOf = async (name: string): Promise<string> =>
  `${(await belay.get(`mdb/${name}`)).status?.['projectId']}-group-secret`;
const operatorLogs = (): Promise<string> => belay.kubectl('logs', 'deployment/belay-operator');

async function follow(heading: string): Promise<void> {
  for (const command of clusterCommands('docs/tasks/vault.md', heading)) await shell.check(command);
}

/** Reconciles the resources until they have the reason, instead of waiting for their next poll. Returns the messages. */
const untilReason = (reason: string, ...resources: readonly string[]): Promise<readonly string[]> =>
  Promise.all(
    resources.map(async (resource) => {
      let last: unknown;
      const reached = async () => {
        await belay.kubectl('annotate', '--overwrite', resource, `test=${Date.now()}`);
        const { status } = await belay.get(resource);
        last = listAt(status, 'conditions').find((one) => textAt(one, 'type') === 'Ready');
        return textAt(last, 'reason') === reason && `${status?.phase}: ${status?.message}`;
      };
      return until(`${resource} to be ${reason}`, reached, 150_000).catch((error: Error) => {
        throw new Error(`${error.message}: ${JSON.stringify(last)}`);
      });
    }),
  );

async function accepts(password: string): Promise<boolean> {
  const auth = { username: 'app', password };
  const client = new MongoClient(`mongodb+srv://${domain()}/?authSource=admin`, { auth, ca: ca.cert });
  return client
    .connect()
    .then(
      () => true,
      (error: { code?: number }) => (error.code === 18 ? false : Promise.reject(error)),
    )
    .finally(() => client.close());
}

async function servedSerial(pod: string): Promise<string> {
  const socket = connect({ host: `${pod}.${domain()}`, port: 27017, ca: ca.cert });
  await once(socket, 'secureConnect');
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

async function newCertificate(name: string): Promise<Record<string, string>> {
  const files = await tlsFiles(ca, { names: [`*.${domain()}`] });
  values.set(name, String(files['tls.key'].split('\n')[2]));
  return files;
}

async function allSecrets(): Promise<ReadonlyMap<string, string>> {
  const secrets = await belay.list<{ metadata: { name: string }; data: Record<string, string> }>('secrets');
  const decoded = (data: object): string =>
    Object.values(data)
      .map((value) => Buffer.from(value, 'base64').toString())
      .join('\n');
  return new Map(secrets.map(({ metadata, data }) => [metadata.name, decoded(data)]));
}

describe.skipIf(ownCluster() === undefined)('B2.13 Vault', () => {
  beforeAll(async () => {
    belay = await Installation.create('vault');
    vault = await startVault(belay.namespace);
    shell = new Shell(belay.namespace, [...vault.env, `NS=${belay.namespace}`]);
    ca = await makeCertificate('members');
  });
  beforeEach(({ skip, onTestFailed }) => {
    skip(failed, 'an earlier step failed');
    onTestFailed(async () => {
      failed = true;
      console.log(await belay.diagnostics());
    });
  });
  afterAll(async () => {
    await writer?.close();
    shell?.remove();
    await Promise.all([vault?.close(), belay?.remove()]);
  });

  test('an installation moves to Vault, keeps its agent key and password, and restarts no member', async () => {
    await belay.apply(mongodb('orders', { members: 1 }));
    const [connection] = await Promise.all([belay.addUser('orders'), follow('Prepare Vault')]);
    await belay.phase('mdb/orders', 'Running');
    const agentKey = await agentKeyOf('orders');
    const state = () =>
      Promise.all([belay.processes('orders'), belay.secret(agentKey), belay.secret(connection)]);
    const before = await state();

    await follow('Move an installation to Vault');
    const copied = await until('the agent key', () => vault.get(inVault(agentKey)).catch(() => false));
    expect(copied).toEqual(before[1]);
    await until('the password to be read', () =>
      vault.requests().some((request) => request.endsWith('/orders-app-password')),
    );
    await untilReason('Running', 'mdb/orders');
    await untilReason('Updated', 'mdbu/orders-app');
    expect(await state()).toEqual(before);
    expect(await (await belay.connect(connection)).db('shop').collection('items').countDocuments()).toBe(0);
    await belay.kubectl('delete', 'mdb/orders', '--wait=false');
    await belay.kubectl('delete', 'mdbu/orders-app');
  });

  test('a replica set with TLS and a user takes its inputs only from Vault', async () => {
    for (const [name, text] of Object.entries(await newCertificate('first private key')))
      writeFileSync(path.join(shell.directory, name), text);
    await follow('Create a database');
    const { password } = await vault.get(inVault('payments-app-password'));
    values.set('first password', String(password));
    expect(await accepts(String(password))).toBe(true);
    const agentKey = await agentKeyOf('payments');
    expect(await vault.get(inVault(agentKey))).toEqual(await belay.secret(agentKey));
    values.set('agent key', String((await belay.secret(agentKey))['agentApiKey']));
    values.set('API key', String((await belay.secret('belay-credentials'))['privateKey']));
  });

  test('new versions of the password and the certificate reach MongoDB by themselves', async () => {
    const before = await belay.processes('payments');
    const password = randomBytes(12).toString('hex');
    values.set('password', password);
    const files = await newCertificate('private key');
    await vault.put(inVault('payments-app-password'), { password });
    await vault.put(inVault('tls-payments-cert'), files);
    await until('the new password', () => accepts(password));
    expect(await accepts(String(values.get('first password')))).toBe(false);
    const { serialNumber } = new X509Certificate(String(files['tls.crt']));
    for (const ordinal of [0, 1, 2])
      await until(
        'the new certificate',
        async () => (await servedSerial(`payments-${ordinal}`)) === serialNumber,
      );
    await untilReason('Running', 'mdb/payments');
    await untilReason('Updated', 'mdbu/payments-app');
    expect(await belay.processes('payments')).toEqual(before);
  });

  test('while Vault is sealed, the database serves, a member restarts, and nothing is changed', async () => {
    const client = await belay.connect('payments-connection', { ca: ca.cert });
    writer = await MajorityWriter.start(client, 200);
    const before = await allSecrets();
    await vault.seal();
    for (const message of await untilReason('VaultSealed', 'mdb/payments', 'mdbu/payments-app'))
      expect(message).toMatch(/^Pending: Vault at https:.* is sealed; unseal it with vault operator unseal/);
    expect((await belay.get('mdb/payments')).status?.['health']).toMatchObject({ state: 'Healthy' });
    const user = `system:serviceaccount:${belay.namespace}:belay-operator`;
    const writes = auditedWrites(user).length;
    await belay.patch('mdb/payments', { spec: { members: 5 } });

    const { me } = await client.db('admin').command({ hello: 1 });
    const [evicted = '', other = ''] = ['payments-0', 'payments-1', 'payments-2'].filter(
      (pod) => !me.startsWith(pod),
    );
    const { uid } = (await belay.get(`pod/${evicted}`)).metadata;
    await until('the eviction', async () => (await belay.evict(evicted)) === null);
    expect(await belay.evict(other)).toContain('TooManyRequests');
    await until('the new pod', async () =>
      (await belay.list('pods')).some(({ metadata }) => metadata.name === evicted && metadata.uid !== uid),
    );
    const writeConcern = { w: 3, wtimeoutMS: 200_000 };
    await client.db('shop').collection('items').insertOne({}, { writeConcern });

    // A new operator knows no API key.
    earlierLogs += await operatorLogs();
    await belay.kubectl('delete', 'pods', '--selector=app.kubernetes.io/component=operator');
    await belay.kubectl('rollout', 'status', 'deployment/belay-operator', '--timeout=3m');
    const refusal = await until('the refusal', () =>
      belay.evict(other).then((text) => text?.includes('is sealed') && text),
    );
    const [, check = '', bypass = ''] = /healthy \(belay (.*)\), and run: (kubectl .*)/.exec(refusal) ?? [];
    expect(await belay.cli(...check.split(' '))).toContain(other);
    await shell.run(bypass);
    await client.db('shop').collection('items').insertOne({}, { writeConcern });
    await until('the health to be unknown', async () => {
      const { status } = await belay.get('mdb/payments');
      return textAt(status, 'health', 'state') === 'Unknown' && status?.message?.includes('is sealed');
    });
    await writer.proceeds();
    expect(await accepts(String(values.get('password')))).toBe(true);
    const changes = auditedWrites(user)
      .slice(writes)
      .map(({ requestURI }) => requestURI)
      .filter((uri) => !/\/(leases|events|status)\b/.test(uri));
    expect(changes).toEqual([]);
    expect([...(await allSecrets()).keys()]).toEqual([...before.keys()]);

    await belay.patch('mdb/payments', { spec: { members: 3 } });
    await vault.unseal();
    await belay.phase('mdb/payments', 'Running');
    await belay.phase('mdbu/payments-app', 'Updated');
    expect(await writer.stop()).toMatchObject({ lost: 0, errors: 0 });
  });

  test('a denied or deleted secret is named, and the user and the agent key stay', async () => {
    const agentKey = await agentKeyOf('payments');
    const policy = ['payments-app-password', agentKey]
      .map((name) => `path "secret/data/mongodbenterprise/${inVault(name)}" { capabilities = ["deny"] }`)
      .join('\npath "secret/*" { capabilities = ["read", "create", "update"] }\n');
    await vault.call('PUT', 'sys/policies/acl/mongodbenterprise', { policy });
    expect(await untilReason('VaultAccessDenied', 'mdb/payments', 'mdbu/payments-app')).toEqual([
      expect.stringContaining(`read secret/mongodbenterprise/${inVault(agentKey)}`),
      expect.stringContaining(`read secret/mongodbenterprise/${inVault('payments-app-password')}`),
    ]);

    const deleted = ['payments-app-password', 'tls-payments-cert'];
    const kept = await Promise.all(deleted.map((name) => vault.get(inVault(name))));
    for (const name of deleted) await vault.call('DELETE', `secret/data/mongodbenterprise/${inVault(name)}`);
    await vault.addRole();
    expect(await untilReason('SecretMissing', 'mdbu/payments-app')).toEqual([
      `Pending: Vault secret secret/mongodbenterprise/${inVault('payments-app-password')} does not exist`,
    ]);
    expect(await untilReason('InvalidCertificate', 'mdb/payments')).toEqual([
      expect.stringContaining(`from Vault, in secret/mongodbenterprise/${inVault('')}`),
    ]);
    expect(await accepts(String(values.get('password')))).toBe(true);

    await belay.kubectl('delete', `secret/${agentKey}`);
    for (const [index, name] of deleted.entries()) await vault.put(inVault(name), kept[index] ?? {});
    await untilReason('Running', 'mdb/payments');
    expect(await belay.secret(agentKey)).toEqual({ agentApiKey: values.get('agent key') });
  });

  test('a BackupStorage takes its keys from Vault, and the MongoDB shows the health of its backups', async () => {
    const s3 = await startS3({ address: NODE_ADDRESS });
    onTestFinished(() => s3.close());
    const { accessKeyId, secretAccessKey } = s3;
    values.set('storage key', secretAccessKey);
    await vault.put(inVault('s3-keys'), { accessKeyId, secretAccessKey });
    await belay.apply(s3Storage(s3));
    await belay.patch('mdb/payments', { spec: { backup: { storage: 'main', schedules: PBM_SCHEDULES } } });
    await belay.phase('mdb/payments', 'Running');
    await belay.apply(
      resource('Backup', 'main', { mongodbResourceRef: { name: 'payments' }, type: 'logical' }),
    );
    const { status } = await belay.phase('backups.belay.dev/main', 'Succeeded');
    expect((await s3.keys()).join()).toContain(status?.['pbmName']);

    // The status follows the backups while Vault is sealed.
    const untilStatus = (condition: string) =>
      belay.kubectl('wait', 'mdb/payments', `--for=${condition}`, '--timeout=4m');
    await vault.seal();
    await untilReason('VaultSealed', 'mdb/payments');
    await belay.cli(
      'backup',
      'create',
      'payments',
      '--type',
      'logical',
      '--name',
      'sealed',
      '-n',
      belay.namespace,
    );
    await untilStatus('jsonpath={.status.backup.lastSuccessful.name}=sealed');
    await untilStatus('condition=BackupReady');
    await vault.unseal();

    await vault.put(inVault('s3-keys'), { accessKeyId, secretAccessKey: 'wrong-key' });
    await untilStatus('condition=BackupReady=False');
    const field = '-o=jsonpath={.status.conditions[?(@.type=="BackupReady")].reason}';
    await until('the Event', async () =>
      (
        await belay.kubectl('get', 'events', '--field-selector=type=Warning,involvedObject.kind=MongoDB')
      ).includes(await belay.kubectl('get', 'mdb/payments', field)),
    );
    await vault.put(inVault('s3-keys'), { accessKeyId, secretAccessKey });
    await untilReason('Running', 'mdb/payments');
  });

  test('Secrets hold only the values that the manual lists, and logs, Events and statuses none', async () => {
    const holders = async () => {
      const secrets = [...(await allSecrets())];
      const having = (value: string) =>
        secrets.filter(([, text]) => text.includes(value)).map(([name]) => name);
      return Object.fromEntries([...values].map(([name, value]) => [name, having(value)]));
    };
    const agentKey = await agentKeyOf('payments');
    expect(await holders()).toEqual({
      'API key': ['belay-credentials'],
      'agent key': [agentKey],
      'first password': [],
      password: ['payments-connection'],
      'first private key': [],
      'private key': ['payments-cert-pem'],
      'storage key': [],
    });
    const listed =
      /^([0-9a-f]{24}-group-secret|payments-(cert-pem|connection)|\w+-recovery-record|belay-(master-key|tls|credentials)|vault-tls|sh\.helm\.release\..*)$/;
    expect([...(await allSecrets()).keys()].filter((name) => !listed.test(name))).toEqual([]);

    await belay.upgrade({ operator: { vaultSecretBackend: { copyPasswords: false } } });
    await until('the password to leave its Secret', async () => {
      await untilReason('Updated', 'mdbu/payments-app');
      return (await holders())['password']?.length === 0;
    });
    const auth = { username: 'app', password: String(values.get('password')) };
    const client = await belay.connect('payments-connection', { auth, ca: ca.cert });
    expect(await client.db('shop').collection('items').countDocuments()).toBe(2);

    const output = [
      earlierLogs,
      await belay.kubectl('logs', '--selector=!no-such-label', '--tail=-1'),
      await belay.kubectl(
        'get',
        'mdb,mdbu,backupstorages,backups.belay.dev,events,configmaps,pods',
        '-o',
        'json',
      ),
    ].join('\n');
    expect(output).toContain('logged in to Vault');
    expect([...values].filter(([, value]) => output.includes(value)).map(([name]) => name)).toEqual([]);
    expect(output).not.toMatch(/hvs\.|eyJhbGci/);
  });
});
