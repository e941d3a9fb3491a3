/** An API server with etcd on loopback. It has no controllers and no nodes, so it starts in seconds and runs no pod. */
import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { openSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { freePorts } from '../stack.ts';
import { until } from './kubectl.ts';
import { installKubernetes, run } from './tools.ts';

type Client = (args: readonly string[], input?: string) => Promise<string>;

export interface ApiServer {
  readonly kubectl: Client;
  readonly helm: Client;
  /** Writes a kubeconfig file with this token, and returns its path. */
  kubeconfig(name: string, token: string): string;
  stop(): Promise<unknown>;
}

export async function startApiServer(directory: string): Promise<ApiServer> {
  const bin = path.join(await installKubernetes(), 'bin');
  const [port, etcd, peer] = await freePorts(3);
  const write = (name: string, content: string): string => {
    writeFileSync(path.join(directory, name), content, { mode: 0o600 });
    return path.join(directory, name);
  };
  const start = (program: string, args: readonly string[]): ChildProcess => {
    const log = openSync(path.join(directory, `${program}.log`), 'a');
    return spawn(path.join(bin, program), args, { cwd: directory, stdio: ['ignore', log, log] });
  };
  const kubeconfig = (name: string, token: string): string => {
    const ca = path.join(directory, 'apiserver.crt');
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': name,
      clusters: [{ name, cluster: { server: `https://127.0.0.1:${port}`, 'certificate-authority': ca } }],
      users: [{ name, user: { token } }],
      contexts: [{ name, context: { cluster: name, user: name } }],
    };
    return write(`${name}.conf`, JSON.stringify(config));
  };
  const token = randomBytes(16).toString('hex');
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = write('accounts.key', String(privateKey.export({ type: 'sec1', format: 'pem' })));
  const store = `http://127.0.0.1:${etcd}`;
  const processes = [
    start('etcd', [
      ...['--listen-client-urls', store, '--advertise-client-urls', store],
      ...['--listen-peer-urls', `http://127.0.0.1:${peer}`],
    ]),
    start('kube-apiserver', [
      ...['--etcd-servers', store, '--bind-address=127.0.0.1', `--secure-port=${port}`, '--cert-dir=.'],
      ...['--advertise-address=127.0.0.1', '--endpoint-reconciler-type=none', '--authorization-mode=RBAC'],
      ...['--token-auth-file', write('tokens.csv', `${token},admin,admin,system:masters\n`)],
      ...['--service-account-issuer=https://kubernetes.default.svc', '--service-account-key-file', key],
      ...['--service-account-signing-key-file', key, '--service-cluster-ip-range=10.96.0.0/24'],
    ]),
  ];
  const ended = Promise.all(processes.map((child) => once(child, 'exit')));
  const stop = (): Promise<unknown> => {
    for (const child of processes) child.kill('SIGKILL');
    return ended;
  };
  const admin = kubeconfig('admin', token);
  const client =
    (program: string): Client =>
    (args, input) =>
      run(path.join(bin, program), ['--kubeconfig', admin, ...args], { input });
  const kubectl = client('kubectl');
  await until('the API server', () => kubectl(['get', '--raw=/readyz']).catch(() => null)).catch(
    (error: unknown) => stop().then(() => Promise.reject(error)),
  );
  return { kubectl, helm: client('helm'), kubeconfig, stop };
}
