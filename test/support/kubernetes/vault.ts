/** A real Vault from conda-forge on the node's address, with TLS, a KV store and the cluster's Kubernetes auth. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { listAt, mapAt, textAt } from '../../../src/model/schema/paths.ts';
import { requestJson } from '../../../src/operator/http.ts';
import { makeCertificate } from '../certificates.ts';
import { freePort } from '../engine/freePort.ts';
import { kubectl, until } from './kubectl.ts';
import { installFromConda } from './tools.ts';

export const NODE_ADDRESS = '10.244.0.1';
const POLICY = path.resolve(import.meta.dirname, '../../../packaging/vault/policy.hcl');

/** The manual's commands also need jq. */
export const installVault = (): Promise<string> => installFromConda('vault-2.0.1', ['vault=2.0.1', 'jq']);

export interface TestVault {
  readonly address: string;
  readonly ca: string;
  /** Lets a shell run `vault` as root. */
  readonly env: readonly string[];
  /** A request with the root token. */
  call(method: string, apiPath: string, body?: object): Promise<unknown>;
  /** `name` is below secret/mongodbenterprise. */
  put(name: string, data: object): Promise<unknown>;
  get(name: string): Promise<Readonly<Record<string, unknown>>>;
  /** Creates the manual's policy, and its role for the service account belay-operator. */
  addRole(fields?: object): Promise<void>;
  seal(): Promise<unknown>;
  unseal(): Promise<unknown>;
  /** Requests without the root token, from the audit log: OPERATION PATH. */
  requests(): readonly string[];
  stop(): Promise<void>;
  close(): Promise<void>;
}

/** Vault reviews tokens with a service account in `namespace`, which must exist. */
export async function startVault(namespace: string): Promise<TestVault> {
  const bin = path.join(await installVault(), 'bin');
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-vault-'));
  const file = (name: string, text: string): string => {
    writeFileSync(path.join(directory, name), text);
    return path.join(directory, name);
  };
  const issuer = await makeCertificate('vault-ca');
  const { cert, key } = await makeCertificate('vault', { issuer, names: [NODE_ADDRESS] });
  const host = `${NODE_ADDRESS}:${await freePort()}`;
  const address = `https://${host}`;
  const tcp = { address: host, tls_cert_file: file('tls.crt', cert), tls_key_file: file('tls.key', key) };
  const config = {
    storage: { inmem: {} },
    listener: [{ tcp }],
    disable_mlock: true,
    disable_clustering: true,
  };
  const child = spawn(
    path.join(bin, 'vault'),
    ['server', '-config', file('vault.json', JSON.stringify(config))],
    {
      env: { HOME: directory },
      stdio: 'ignore',
    },
  );
  const exited = once(child, 'exit');
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await exited;
  };
  const binding = `vault-${namespace}`;
  const close = async (): Promise<void> => {
    await stop();
    rmSync(directory, { recursive: true });
    await kubectl(['delete', 'clusterrolebinding', binding, '--ignore-not-found']);
  };

  let token = '';
  const call = async (method: string, apiPath: string, body?: object): Promise<unknown> => {
    const options = { method, ca: issuer.cert, headers: { 'x-vault-token': token } };
    const response = await requestJson(new URL(`${address}/v1/${apiPath}`), options, body);
    if (response.status < 300) return response.body;
    throw new Error(`${apiPath}: ${response.status} ${JSON.stringify(response.body)}`);
  };
  const auditLog = path.join(directory, 'audit.log');
  try {
    const inNamespace = (...args: readonly string[]): Promise<string> => kubectl(['-n', namespace, ...args]);
    await inNamespace('create', 'serviceaccount', 'vault');
    const [reviewer, clusterCa] = await Promise.all([
      inNamespace('create', 'token', 'vault', '--duration=2h'),
      kubectl(['-n', 'default', 'get', 'configmap/kube-root-ca.crt', '-o', 'jsonpath={.data.ca\\.crt}']),
      inNamespace(
        ...['create', 'clusterrolebinding', binding],
        ...['--clusterrole=system:auth-delegator', `--serviceaccount=${namespace}:vault`],
      ),
      until('Vault to listen', () => call('GET', 'sys/seal-status').catch(() => false), 60_000),
    ]);
    const init = await call('PUT', 'sys/init', { secret_shares: 1, secret_threshold: 1 });
    token = textAt(init, 'root_token') ?? '';
    const unseal = (): Promise<unknown> => call('PUT', 'sys/unseal', { key: listAt(init, 'keys')[0] });
    await unseal();
    await call('POST', 'sys/mounts/secret', { type: 'kv', options: { version: '2' } });
    await call('POST', 'sys/audit/file', { type: 'file', options: { file_path: auditLog } });
    await call('POST', 'sys/auth/kubernetes', { type: 'kubernetes' });
    await call('POST', 'auth/kubernetes/config', {
      kubernetes_host: `https://${NODE_ADDRESS}:6443`,
      kubernetes_ca_cert: clusterCa,
      token_reviewer_jwt: reviewer.trim(),
      disable_local_ca_jwt: true,
    });
    await until('the KV store', () => call('GET', 'secret/config').catch(() => false), 60_000);
    return {
      address,
      ca: issuer.cert,
      env: [
        `PATH=${bin}:${process.env['PATH']}`,
        `VAULT_ADDR=${address}`,
        `VAULT_CACERT=${file('ca.crt', issuer.cert)}`,
        `VAULT_TOKEN=${token}`,
      ],
      call,
      put: (name, data) => call('POST', `secret/data/mongodbenterprise/${name}`, { data }),
      get: async (name) => mapAt(await call('GET', `secret/data/mongodbenterprise/${name}`), 'data', 'data'),
      async addRole(fields = {}) {
        await call('PUT', 'sys/policies/acl/mongodbenterprise', { policy: readFileSync(POLICY, 'utf8') });
        await call('POST', 'auth/kubernetes/role/mongodbenterprise', {
          bound_service_account_names: 'belay-operator',
          bound_service_account_namespaces: namespace,
          token_policies: 'mongodbenterprise',
          token_ttl: '1h',
          token_max_ttl: 0,
          ...fields,
        });
      },
      seal: () => call('PUT', 'sys/seal'),
      unseal,
      requests: () =>
        readFileSync(auditLog, 'utf8')
          .split('\n')
          .slice(0, -1)
          .map((line): unknown => JSON.parse(line))
          .filter(
            (entry) =>
              textAt(entry, 'type') === 'request' && textAt(entry, 'request', 'path') !== 'sys/audit/test',
          )
          .filter((entry) => textAt(entry, 'auth', 'display_name') !== 'root')
          .map((entry) => `${textAt(entry, 'request', 'operation')} ${textAt(entry, 'request', 'path')}`),
      stop,
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
