/** Provides tests with a Kubernetes cluster that has the image of this checkout. */
import os from 'node:os';
import path from 'node:path';
import { installLua } from '../argocd/health.ts';
import { installMongodb } from '../installMongodb.ts';
import { MONGODB_7, MONGODB_8 } from '../mongodb.ts';
import { pbmBuild } from '../pbm.ts';
import { FIRST_CHART, installRelease, PREVIOUS_RELEASE } from '../release.ts';
import { installWeed } from '../s3.ts';
import {
  checkRequirements,
  clusterPid,
  ownCluster,
  startCluster,
  stopCluster,
  untilStarted,
} from './cluster.ts';
import { importArchive } from './containerd.ts';
import { loadImage, loadPauseImage } from './image.ts';
import { installMonitoring } from './monitoring.ts';
import { installTools, TOOLS } from './tools.ts';
import { installVault } from './vault.ts';

export interface ImageOptions {
  readonly image?: string;
  readonly archive?: string;
}

async function provideImage(directory: string, { image, archive }: ImageOptions): Promise<string> {
  if (archive !== undefined) await importArchive(directory, ['cat', archive]);
  return image ?? loadImage(directory);
}

/** Returns the name of the image. */
export async function start(
  directory: string,
  detached: boolean,
  options: ImageOptions = {},
): Promise<string> {
  checkRequirements();
  await installTools();
  // Tests cannot download anything from inside the cluster's network. Only the upgrade tests need the releases.
  await Promise.all([
    installMongodb(MONGODB_8, MONGODB_7),
    pbmBuild(),
    installWeed(),
    installVault(),
    ...([FIRST_CHART, '0.7.0', PREVIOUS_RELEASE] as const).map((release) =>
      installRelease(release).catch(() => {}),
    ),
  ]);
  await Promise.all([installMonitoring(), installLua()]);
  startCluster(directory, detached);
  try {
    await untilStarted(directory, 'containerd.sock');
    await loadPauseImage(directory);
    const image = await provideImage(directory, options);
    await untilStarted(directory, 'ready');
    return image;
  } catch (error) {
    await stopCluster(directory);
    throw error;
  }
}

export const clusterEnvironment = (kubeconfig: string, image: string): NodeJS.ProcessEnv => ({
  KUBECONFIG: kubeconfig,
  BELAY_TEST_KUBECONFIG: kubeconfig,
  BELAY_TEST_IMAGE: image,
});

/** The cluster in BELAY_TEST_CLUSTER, or a temporary one. */
export class SharedCluster {
  readonly pid: number;
  readonly #directory: string;
  readonly #image: string;

  private constructor(directory: string, image: string) {
    this.pid = clusterPid(directory);
    this.#directory = directory;
    this.#image = image;
  }

  static async provide(options: ImageOptions = {}): Promise<SharedCluster> {
    const running = ownCluster();
    if (running !== undefined) return new SharedCluster(running, await provideImage(running, options));
    const directory = path.join(os.tmpdir(), `belay-cluster-${process.pid}`);
    return new SharedCluster(directory, await start(directory, false, options));
  }

  /** A command gets the cluster's network and DNS but keeps the machine's files: the checkout may be below /tmp. */
  entrance(): { readonly prefix: readonly string[]; readonly env: NodeJS.ProcessEnv } {
    const at = (file: string): string => path.join(this.#directory, file);
    const prefix = [
      ...['nsenter', '--target', String(this.pid), '--net', 'unshare', '--mount', '--propagation=private'],
      ...['sh', '-ec', 'mount --bind "$0" /etc/resolv.conf; exec "$@"', at('resolv.conf')],
    ];
    const env = {
      ...clusterEnvironment(at('admin.conf'), this.#image),
      BELAY_TEST_CLUSTER: this.#directory,
      KUBECACHEDIR: at('kubectl-cache'),
      PATH: `${TOOLS}/conda/bin:${process.env['PATH']}`,
      NO_PROXY: '*',
    };
    return { prefix, env };
  }

  /** Stops a temporary cluster. */
  async release(): Promise<void> {
    if (this.#directory !== ownCluster()) await stopCluster(this.#directory);
  }
}
