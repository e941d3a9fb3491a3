/** Provides a Kubernetes cluster and the image of this checkout to a command. See CONTRIBUTING.md. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { Command } from 'commander';
import { stopCluster } from './cluster.ts';
import { clusterEnvironment, type ImageOptions, SharedCluster, start } from './provide.ts';

const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interruption.abort());

interface RunOptions extends ImageOptions {
  readonly kubeconfig?: string;
}

async function execute([program = '', ...args]: readonly string[], more: NodeJS.ProcessEnv): Promise<void> {
  const env = { ...process.env, ...more };
  const [code] = await once(
    spawn(program, args, { env, stdio: 'inherit', signal: interruption.signal }),
    'exit',
  );
  process.exitCode = code ?? 1;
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
      return execute(command, {
        ...clusterEnvironment(path.resolve(kubeconfig), image),
        BELAY_TEST_CLUSTER: '',
      });
    }
    const cluster = await SharedCluster.provide(options);
    const { prefix, env } = cluster.entrance();
    await execute([...prefix, ...command], env).finally(() => cluster.release());
  });
await program.parseAsync();
