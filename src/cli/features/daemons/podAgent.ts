/** `belay pod-agent`. */
import type { PodAgentOptions } from '../../../agent/pod/podAgent.ts';
import { usage } from '../../../base/error.ts';
import type { InstallFlags } from '../../../install/settings.ts';
import { exitSoon, startedBefore, surviveFullDisk, untilContainerStops } from './lifetime.ts';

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
  await runUntil(untilContainerStops(), flags, port).finally(exitSoon);
}

async function runUntil(stopped: Promise<void>, flags: Flags, port: number): Promise<void> {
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
  const starting = surviveFullDisk(log, () =>
    runPodAgent({
      ...flags,
      dataDir: flags.data,
      probes: { port },
      installer: mongodbInstaller(...settings),
      backupInstallers: backupInstallers(...settings),
      log,
    }),
  );
  const agent = await startedBefore(stopped, starting);
  await stopped;
  await agent.close();
}
