/** A control plane and pod agents in the test process. A pod is an agent with its own loopback address and directory. */
import { randomUUID } from 'node:crypto';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { vi } from 'vitest';
import { runPodAgent } from '../../src/agent/pod/podAgent.ts';
import { pbmInstaller } from '../../src/install/pbm/installer.ts';
import { resticInstaller } from '../../src/install/restic.ts';
import { createProject, newAgentKey } from '../../src/server/features/projects/projects.ts';
import { type RunningServer, startServer } from '../../src/server/start.ts';
import { scratch } from './agent/scratch.ts';
import { silentLog as log } from './engine/bench.ts';
import { freePort } from './engine/freePort.ts';
import { MONGODB_DIR } from './mongodb.ts';

export interface TestPod {
  readonly hostname: string;
  readonly dataDir: string;
  readonly uid: string;
  /** The body of a probe's response. */
  probe(path: string): Promise<string>;
  stop(options?: { readonly deleteVolume?: boolean }): Promise<void>;
}

export class PodSite {
  readonly #scratch = scratch();
  readonly directory: string = this.#scratch.path;
  readonly tlsDir: string = join(this.directory, 'tls');
  readonly #pods = new Set<TestPod>();
  #ports: readonly [number, number] | undefined;
  server!: RunningServer;
  /** The variables with which the pods find PBM and restic. Without them, pods take no backups. */
  backupEnvironment: Record<string, string> | undefined;

  /** Also restarts a closed server, on the same ports. */
  async start(): Promise<void> {
    mkdirSync(this.tlsDir, { recursive: true });
    this.#ports ??= [await freePort(), await freePort()];
    this.server = await startServer({
      dataDir: join(this.directory, 'server'),
      listen: { host: '127.0.0.1', port: this.#ports[0] },
      agentListen: { host: '127.0.0.1', port: this.#ports[1] },
      tls: true,
      version: 'test',
      log,
    });
  }

  /** Returns the project's id, which is also the name of its key file. */
  async addProject(name: string): Promise<string> {
    const { key, stored } = newAgentKey('test', 0);
    const project = { name, orgId: 'a'.repeat(24), namespace: 'default', tags: [], agentKeys: [stored] };
    const { id } = await createProject(this.server.controlPlane.store, project);
    writeFileSync(join(this.directory, id), `${key}\n`);
    return id;
  }

  async startPod(project: string, hostname: string, keyOf = project): Promise<TestPod> {
    vi.stubEnv('BELAY_QUIESCE_MILLIS', '0');
    const [uid, port, dataDir] = [
      randomUUID(),
      await freePort(),
      join(this.directory, `${project}-${hostname}`),
    ];
    const agent = await runPodAgent({
      baseUrl: this.server.url,
      caFile: this.server.caFile,
      keyFile: join(this.directory, keyOf),
      project,
      hostname,
      dataDir,
      podUid: uid,
      tlsDir: this.tlsDir,
      healthFile: join(dataDir, 'health.json'),
      probes: { host: '127.0.0.1', port },
      binDir: MONGODB_DIR,
      bindIp: [hostname],
      ...(this.backupEnvironment && {
        backupInstallers: {
          pbm: pbmInstaller({ installSources: 'none' }, this.backupEnvironment),
          restic: resticInstaller({ installSources: 'none' }, this.backupEnvironment),
        },
      }),
      log,
    });
    const pod: TestPod = {
      hostname,
      dataDir,
      uid,
      probe: async (path) => (await (await fetch(`http://127.0.0.1:${port}${path}`)).text()).trim(),
      stop: async ({ deleteVolume = false } = {}) => {
        if (this.#pods.delete(pod)) await agent.close();
        if (deleteVolume) rmSync(dataDir, { recursive: true });
      },
    };
    this.#pods.add(pod);
    return pod;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#pods].map((pod) => pod.stop()));
    await this.server.close();
    this.#scratch.remove();
  }
}
