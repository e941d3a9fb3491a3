/** `belay pod-agent`. The variables and default paths are those of the MongoDB Kubernetes operator's pods. */
import { type Command, Option } from 'commander';
import type { PodAgentOptions } from '../../../agent/pod/podAgent.ts';
import { BelayError } from '../../../base/error.ts';
import type { InstallFlags } from '../../../install/settings.ts';
import { surviveFullDisk } from './fullDisk.ts';

type Flags = InstallFlags &
  Omit<PodAgentOptions, 'dataDir' | 'log'> & {
    readonly data: string;
    readonly probePort: string;
    readonly static?: boolean;
  };

export function definePodAgent(command: Command): void {
  const fromEnv = (flags: string, text: string, name: string): Option => new Option(flags, text).env(name);
  command
    .description('run the agent in a database pod; the operator starts it')
    .addOption(fromEnv('--base-url <url>', 'API of the control plane', 'BASE_URL').makeOptionMandatory())
    .addOption(fromEnv('--project <id>', 'project to register with', 'GROUP_ID').makeOptionMandatory())
    .addOption(
      fromEnv('--hostname <name>', "hostname of this pod's process", 'BELAY_HOSTNAME').makeOptionMandatory(),
    )
    .addOption(fromEnv('--pod-uid <uid>', 'uid of this pod', 'BELAY_POD_UID'))
    .addOption(
      fromEnv(
        '--ca-file <file>',
        'CA that signed the certificate of the API',
        'SSL_TRUSTED_MMS_SERVER_CERTIFICATE',
      ),
    )
    .option('--key-file <file>', 'agent key of the project', '/mongodb-automation/agent-api-key/agentApiKey')
    .option('--tls-dir <dir>', 'directory of the certificate files', '/mongodb-automation/tls')
    .option('--data <dir>', 'data directory', '/data')
    .option('--bin-dir <dir>', 'directory that contains VERSION/bin/mongod or mongod')
    .addOption(
      fromEnv('--static', 'install nothing, and ignore binaries in the data directory', 'BELAY_STATIC'),
    )
    .option('--health-file <file>', 'health-status file to write', '/tmp/agent-health-status.json')
    .option('--probe-port <port>', 'port of /healthz, /readyz and /status', '5000')
    .action(run);
}

async function run(flags: Flags): Promise<void> {
  const port = Number(flags.probePort);
  if (!/^\d+$/.test(flags.probePort) || port > 65_535)
    throw new BelayError('Usage', `--probe-port ${flags.probePort} is not a port number`, { retry: 'never' });
  // Repeated signals must not interrupt the shutdown of mongod.
  const stopped = new Promise((resolve) => process.on('SIGTERM', resolve).on('SIGINT', resolve));
  const [{ runPodAgent }, { mongodbInstaller }, { pbmInstaller }, { resticInstaller }, { makeLog }] =
    await Promise.all([
      import('../../../agent/pod/podAgent.ts'),
      import('../../../install/mongodb.ts'),
      import('../../../install/pbm.ts'),
      import('../../../install/restic.ts'),
      import('../../../security/log.ts'),
    ]);
  const log = makeLog({ level: 'info' });
  const settings = [
    flags.static ? { installSources: 'none' } : flags,
    process.env,
    flags.static ? undefined : flags.data,
  ] as const;
  const agent = await surviveFullDisk(log, () =>
    runPodAgent({
      ...flags,
      dataDir: flags.data,
      probes: { port },
      installer: mongodbInstaller(...settings),
      pbmInstaller: pbmInstaller(...settings),
      resticInstaller: resticInstaller(...settings),
      log,
    }),
  );
  await stopped;
  await agent.close();
  // The members have stopped. Work that they interrupted must not hold the pod for its whole grace period.
  process.exit(0);
}
