/** `belay pod-agent`. */
import type { PodAgentOptions } from '../../../agent/pod/podAgent.ts';
import { usage } from '../../../base/error.ts';
import type { InstallFlags } from '../../../install/settings.ts';
import { surviveFullDisk } from './lifetime.ts';

type Flags = InstallFlags &
  Omit<PodAgentOptions, 'dataDir' | 'log'> & {
    readonly data: string;
    readonly probePort: string;
    readonly static?: boolean;
  };

export async function podAgent(flags: Flags): Promise<void> {
  const port = Number(flags.probePort);
  if (!/^\d+$/.test(flags.probePort) || port > 65_535)
    throw usage(`--probe-port ${flags.probePort} is not a port number`);
  // Repeated signals must not interrupt the shutdown of mongod.
  const stopped = new Promise((resolve) => process.on('SIGTERM', resolve).on('SIGINT', resolve));
  const [{ runPodAgent }, { mongodbInstaller }, { backupInstallers }, { makeLog }] = await Promise.all([
    import('../../../agent/pod/podAgent.ts'),
    import('../../../install/mongodb.ts'),
    import('../../../install/backupTools.ts'),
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
      backupInstallers: backupInstallers(...settings),
      log,
    }),
  );
  await stopped;
  await agent.close();
  // The members have stopped. Work that they interrupted must not hold the pod for its whole grace period.
  process.exit(0);
}
