/** etcd and kube-apiserver on loopback, without a node. A custom resource holds copies of Belay's databases. */
import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { ApiObject } from '../src/api/objects.ts';
import { installKubernetes, run } from '../test/support/kubernetes/tools.ts';
import { freeRange, until } from './lib.ts';

const DEFINITION = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: 'mongodb.belay.dev' },
  spec: {
    group: 'belay.dev',
    scope: 'Namespaced',
    names: { plural: 'mongodb', kind: 'MongoDB' },
    versions: [
      {
        name: 'v1',
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
        additionalPrinterColumns: ['.spec.type', '.spec.version', '.status.phase', '.status.primary'].map(
          (jsonPath) => ({ name: jsonPath.split('.')[2], type: 'string', jsonPath }),
        ),
      },
    ],
  },
};

export class ApiServer {
  readonly kubectl: string;
  readonly kubeconfig: string;
  readonly #dir = mkdtempSync(path.join(tmpdir(), 'belay-api-server-'));
  readonly #bin: string;
  readonly #daemons: ChildProcess[] = [];

  private constructor(bin: string) {
    this.#bin = bin;
    this.kubectl = path.join(bin, 'kubectl');
    this.kubeconfig = path.join(this.#dir, 'kubeconfig');
  }

  static async start(): Promise<ApiServer> {
    await using failed = new AsyncDisposableStack();
    const server = failed.use(new ApiServer(path.join(await installKubernetes(), 'bin')));
    await server.#start();
    failed.move();
    return server;
  }

  async #start(): Promise<void> {
    const [port, token] = [await freeRange(3), randomUUID()];
    const etcd = `http://127.0.0.1:${port + 1}`;
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    writeFileSync(path.join(this.#dir, 'sa.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
    writeFileSync(path.join(this.#dir, 'tokens.csv'), `${token},admin,admin,system:masters\n`);
    const cluster = { server: `https://127.0.0.1:${port}`, 'certificate-authority': 'apiserver.crt' };
    writeFileSync(
      this.kubeconfig,
      JSON.stringify({
        'current-context': 'bench',
        clusters: [{ name: 'bench', cluster }],
        users: [{ name: 'bench', user: { token } }],
        contexts: [{ name: 'bench', context: { cluster: 'bench', user: 'bench' } }],
      }),
    );
    this.#daemon(`etcd --listen-client-urls ${etcd} --advertise-client-urls ${etcd}
      --listen-peer-urls http://127.0.0.1:${port + 2}`);
    this.#daemon(`kube-apiserver --etcd-servers ${etcd} --bind-address 127.0.0.1 --advertise-address 127.0.0.1
      --endpoint-reconciler-type none --secure-port ${port} --cert-dir . --token-auth-file tokens.csv
      --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 --service-account-issuer https://localhost
      --service-account-key-file sa.key --service-account-signing-key-file sa.key`);
    const succeeds = (line: string): Promise<boolean> =>
      this.#run(line).then(
        () => true,
        () => false,
      );
    await until('the API server', () => succeeds('get namespace default'), undefined, 1_000);
    await this.#run('create --validate=false -f -', DEFINITION);
    await until('the custom resource', () => succeeds('get mongodb'), undefined, 1_000);
  }

  /** Creates those that it lacks, with their status. */
  async copy(databases: readonly ApiObject[]): Promise<void> {
    const known = (await this.#run('get mongodb -o name')).split('\n').map((line) => path.basename(line));
    const items = databases
      .filter(({ metadata }) => !known.includes(metadata.name))
      .map((database) => ({ ...database, metadata: { name: database.metadata.name } }));
    await this.#run('create --validate=false -f -', { apiVersion: 'v1', kind: 'List', items });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const daemon of this.#daemons) if (daemon.kill('SIGKILL')) await once(daemon, 'exit');
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #daemon(line: string): void {
    const [program = '', ...args] = line.split(/\s+/);
    this.#daemons.push(spawn(path.join(this.#bin, program), args, { cwd: this.#dir, stdio: 'ignore' }));
  }

  #run(line: string, input?: object): Promise<string> {
    const args = ['--kubeconfig', this.kubeconfig, '--cache-dir', this.#dir, ...line.split(' ')];
    return run(this.kubectl, args, { input: JSON.stringify(input) });
  }
}
