/** Provides a Kubernetes cluster and the image of this checkout to a command. See CONTRIBUTING.md. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import os from 'node:os';
import path from 'node:path';
import { Command } from 'commander';
import { installLua } from '../argocd/health.ts';
import { installMongodb } from '../installMongodb.ts';
import { MONGODB_7, MONGODB_8 } from '../mongodb.ts';
import { pbmBuild } from '../pbm.ts';
import { CHART_RELEASES, installRelease } from '../release.ts';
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

const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interruption.abort());

interface RunOptions {
  readonly kubeconfig?: string;
  readonly image?: string;
  readonly archive?: string;
}

async function provideImage(directory: string, { image, archive }: RunOptions): Promise<string> {
  if (archive !== undefined) await importArchive(directory, ['cat', archive]);
  return image ?? loadImage(directory);
}

/** Returns the name of the image. */
async function start(directory: string, detached: boolean, options: RunOptions = {}): Promise<string> {
  checkRequirements();
  await installTools();
  // Tests cannot download anything from inside the cluster's network. Only the upgrade tests need the releases.
  await Promise.all([
    installMongodb(MONGODB_8, MONGODB_7),
    pbmBuild(),
    installWeed(),
    installVault(),
    ...CHART_RELEASES.map((release) => installRelease(release).catch(() => {})),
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

async function execute(
  [program = '', ...args]: readonly string[],
  kubeconfig: string,
  image: string,
  more: NodeJS.ProcessEnv,
): Promise<void> {
  const env = {
    ...process.env,
    KUBECONFIG: kubeconfig,
    BELAY_TEST_KUBECONFIG: kubeconfig,
    BELAY_TEST_IMAGE: image,
    ...more,
  };
  const [code] = await once(
    spawn(program, args, { env, stdio: 'inherit', signal: interruption.signal }),
    'exit',
  );
  process.exitCode = code ?? 1;
}

/** The command gets the cluster's network and DNS but keeps the machine's files: the checkout may be below /tmp. */
function executeInside(directory: string, image: string, command: readonly string[]): Promise<void> {
  const enter = [
    ...[
      'nsenter',
      '--target',
      String(clusterPid(directory)),
      '--net',
      'unshare',
      '--mount',
      '--propagation=private',
    ],
    ...['sh', '-ec', 'mount --bind "$0" /etc/resolv.conf; exec "$@"', path.join(directory, 'resolv.conf')],
  ];
  return execute([...enter, ...command], path.join(directory, 'admin.conf'), image, {
    BELAY_TEST_CLUSTER: directory,
    KUBECACHEDIR: path.join(directory, 'kubectl-cache'),
    PATH: `${TOOLS}/conda/bin:${process.env['PATH']}`,
    NO_PROXY: '*',
  });
}

const program = new Command();
program
  .command('start <directory>')
  .description('start a cluster and leave it running')
  .action(async (directory: string) => {
    await start(path.resolve(directory), true);
    console.log(`export BELAY_TEST_CLUSTER=${path.resolve(directory)}`);
  });
program
  .command('stop <directory>')
  .description('stop a cluster and delete its directory')
  .action((directory: string) => stopCluster(path.resolve(directory)));
program
  .command('run <command...>')
  .description('run a command against the cluster in BELAY_TEST_CLUSTER, or against a temporary one')
  .option('--kubeconfig <file>', 'use this cluster instead; its pods and DNS names must be reachable')
  .option('--image <name:tag>', 'an image of Belay that the cluster already has or can pull')
  .option('--archive <file>', 'import --image from this archive into the built-in cluster')
  .allowUnknownOption()
  .action(async (command: string[], options: RunOptions) => {
    const { kubeconfig, image, archive } = options;
    if (archive !== undefined && image === undefined) return program.error('--archive needs --image');
    if (kubeconfig !== undefined) {
      if (image === undefined) return program.error('--kubeconfig needs --image');
      return execute(command, path.resolve(kubeconfig), image, { BELAY_TEST_CLUSTER: '' });
    }
    const running = ownCluster();
    if (running !== undefined) return executeInside(running, await provideImage(running, options), command);
    const directory = path.join(os.tmpdir(), `belay-cluster-${process.pid}`);
    const built = await start(directory, false, options);
    try {
      await executeInside(directory, built, command);
    } finally {
      await stopCluster(directory);
    }
  });
await program.parseAsync();
