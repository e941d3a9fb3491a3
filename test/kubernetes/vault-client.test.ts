// @module-tag security
/** The operator's reads and writes against a real Vault with Kubernetes auth. No pod runs. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Outcome } from '../../src/operator/plan/status.ts';
import { VaultFault } from '../../src/operator/vault/fault.ts';
import { type SecretRef, VaultSecrets } from '../../src/operator/vault/secrets.ts';
import type { VaultSettings } from '../../src/operator/vault/settings.ts';
import { silentLog } from '../support/engine/bench.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';
import { startVault, type TestVault } from '../support/kubernetes/vault.ts';

const namespace = `vault-client-${randomBytes(2).toString('hex')}`;
const ref = (name: string, base: SecretRef['base'] = 'database'): SecretRef => ({ base, namespace, name });
const APP = ref('app');
const ABSENT = { data: undefined, version: 0 };
const [LOGIN, RENEWAL] = ['update auth/kubernetes/login', 'update auth/token/renew-self'];
let vault: TestVault;
let jwt: string;
let seen = 0;

const open = (changes: Partial<VaultSettings> = {}, reuseMillis = 0): VaultSecrets =>
  new VaultSecrets({
    settings: async () => ({
      address: vault.address,
      ca: vault.ca,
      role: 'mongodbenterprise',
      authMount: 'kubernetes',
      kvMount: 'secret',
      basePaths: { operator: 'mongodbenterprise/operator', database: 'mongodbenterprise/database' },
      copyPasswords: true,
      ...changes,
    }),
    serviceAccountToken: async () => jwt,
    log: silentLog,
    reuseMillis,
  });

const count = (request: string): number =>
  vault
    .requests()
    .slice(seen)
    .filter((one) => one === request).length;

/** The pause lets the previous result expire. */
const password = (secrets: VaultSecrets): Promise<string | undefined> =>
  sleep(5).then(async () => (await secrets.read(APP)).data?.['password']);

async function fault(work: Promise<unknown>): Promise<string> {
  const error = await work.then(
    () => 'no fault',
    (cause: unknown) => cause,
  );
  expect(error).toBeInstanceOf(VaultFault);
  const { phase, reason, message }: Outcome = (error as VaultFault).outcome;
  expect(message).not.toMatch(/hvs\.|eyJ|hunter2|\n/);
  return `${phase} ${reason}: ${message}`;
}

describe.skipIf(ownCluster() === undefined)('B2.13 Vault', () => {
  beforeAll(async () => {
    await kubectl(['create', 'namespace', namespace]);
    await kubectl(['-n', namespace, 'create', 'serviceaccount', 'belay-operator']);
    jwt = (await kubectl(['-n', namespace, 'create', 'token', 'belay-operator'])).trim();
    vault = await startVault(namespace);
  });
  beforeEach(async () => {
    await vault.addRole();
    await vault.put(`database/${namespace}/app`, { password: 'hunter2' });
    seen = vault.requests().length;
  });
  afterAll(async () => {
    await vault?.close();
    await kubectl(['delete', 'namespace', namespace, '--wait=false']);
  });

  test('a new version is read, and a deleted one is absent', async () => {
    const secrets = open();
    expect(await password(secrets)).toBe('hunter2');
    await vault.put(`database/${namespace}/app`, { password: 'new\n', pin: 1234 });
    await sleep(5);
    expect((await secrets.read(APP)).data).toEqual({ password: 'new\n' });
    await vault.call('DELETE', `secret/data/mongodbenterprise/database/${namespace}/app`);
    expect(await password(secrets)).toBeUndefined();
    expect(await secrets.read(ref('app', 'operator'))).toEqual(ABSENT);
    await expect(secrets.read(ref('../other/app'))).rejects.toThrow('not a valid name');
  });

  test('many readers share one login, and one read of each path', async () => {
    const secrets = open({}, 600_000);
    for (let round = 0; round < 3; round++)
      await Promise.all(Array.from({ length: 200 }, (_, index) => secrets.read(ref(`s${index % 4}`))));
    expect(vault.requests().slice(seen)).toHaveLength(5);
  });

  test('a write never replaces a secret, and is read back at once', async () => {
    const secrets = open({}, 600_000);
    const key = ref('p-group-secret');
    await secrets.create(key, { agentApiKey: 'first' }, await secrets.read(key));
    expect((await secrets.read(key)).data).toEqual({ agentApiKey: 'first' });
    const again = () => fault(secrets.create(key, { agentApiKey: 'hunter2' }, ABSENT));
    expect(await again()).toContain('VaultAccessDenied');
    const policy = 'path "secret/*" { capabilities = ["read", "create", "update"] }';
    await vault.call('PUT', 'sys/policies/acl/mongodbenterprise', { policy });
    expect(await again()).toContain('check-and-set');
    expect(await vault.get(`database/${namespace}/p-group-secret`)).toEqual({ agentApiKey: 'first' });
  });

  test('the remedy for a deleted version lets the operator write again', async () => {
    const [secrets, key, path] = [open(), ref('q'), `mongodbenterprise/database/${namespace}/q`];
    const write = async () => secrets.create(key, { agentApiKey: 'hunter2' }, await secrets.read(key));
    await write();
    await vault.call('DELETE', `secret/data/${path}`);
    expect(await fault(write())).toContain(`vault kv metadata delete secret/${path}`);
    await vault.call('DELETE', `secret/metadata/${path}`);
    await write();
    expect((await secrets.read(key)).version).toBe(1);
  });

  test('the token is renewed, and replaced at its maximum age', async () => {
    await vault.addRole({ token_ttl: '4s', token_max_ttl: '6s' });
    const secrets = open();
    await until('a second login', async () => {
      expect(await password(secrets)).toBe('hunter2');
      return count(LOGIN) > 1;
    });
    expect(count(RENEWAL)).toBeGreaterThan(0);
  });

  test('a revoked token is replaced without a fault', async () => {
    const secrets = open();
    await password(secrets);
    await vault.call('PUT', 'sys/leases/revoke-prefix/auth/kubernetes', { sync: true });
    expect(await password(secrets)).toBe('hunter2');
    expect(count(LOGIN)).toBe(2);
  });

  test('a denied path is a fault, even if nothing is there, and costs no login', async () => {
    const secrets = open({ basePaths: { operator: 'other', database: 'other' } });
    for (const name of ['a', 'b'])
      expect(await fault(secrets.read(ref(name)))).toMatch(
        `Failed VaultAccessDenied: Vault does not let role mongodbenterprise read secret/other/${namespace}/${name}`,
      );
    expect(count(LOGIN)).toBe(1);
  });

  test('wrong settings are faults, and never an absent secret', async () => {
    const policy = 'path "*" { capabilities = ["read"] }';
    await vault.call('PUT', 'sys/policies/acl/mongodbenterprise', { policy });
    await vault.call('POST', 'sys/mounts/v1', { type: 'kv' });
    await vault.call('POST', `v1/data/mongodbenterprise/database/${namespace}/app`, { password: 'hunter2' });
    const cases: readonly (readonly [Partial<VaultSettings>, RegExp])[] = [
      [{ kvMount: 'none' }, /VaultMisconfigured.*KV version 2.*no handler.*kvMount/],
      [{ kvMount: 'v1' }, /VaultMisconfigured.*KV version 2/],
      [{ role: 'none' }, /VaultLoginFailed.*invalid role name.*auth\/kubernetes\/role\/none/],
      [{ authMount: 'none' }, /VaultLoginFailed.*auth\/none\/config/],
      [{ ca: undefined }, /VaultMisconfigured.*not trusted.*tlsSecretRef/],
      [{ address: vault.address.replace('https', 'http') }, /VaultMisconfigured.*scheme/],
    ];
    for (const [changes, text] of cases) expect.soft(await fault(open(changes).read(APP))).toMatch(text);
    await vault.addRole({ bound_service_account_names: 'other' });
    expect(await fault(open().read(APP))).toMatch(/VaultLoginFailed.*service account name not authorized/);
  });

  test('a sealed or stopped Vault is a fault, with and without a token', async () => {
    const secrets = open();
    await password(secrets);
    await vault.seal();
    for (const one of [secrets, open()])
      expect(await fault(password(one))).toMatch(/^Pending VaultSealed.*vault operator unseal/);
    await vault.unseal();
    expect(await password(secrets)).toBe('hunter2');
    await vault.stop();
    for (const one of [secrets, open()])
      expect(await fault(password(one))).toMatch(/^Pending VaultUnavailable/);
  });
});
