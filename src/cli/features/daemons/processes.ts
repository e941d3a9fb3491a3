/** `belay server` and `belay agent`. Logs go to stderr as JSON lines. */

import os from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { MACHINE_STOP_LIMIT } from '../../../agent/agent.ts';
import { loadMembership } from '../../../agent/core/host/identity.ts';
import { layoutOf } from '../../../agent/core/layout.ts';
import {
  type NetworkFlags,
  networkOptions,
  networkWarnings,
} from '../../../agent/features/routes/settings.ts';
import { runAgent } from '../../../agent/index.ts';
import { usage } from '../../../base/error.ts';
import { Secret } from '../../../base/secret.ts';
import type { Millis } from '../../../base/units.ts';
import { backupInstallers } from '../../../install/backupTools.ts';
import { mongodbInstaller } from '../../../install/mongodb.ts';
import type { InstallFlags } from '../../../install/settings.ts';
import { limitHeapGrowth } from '../../../internals/v8.ts';
import { makeLog } from '../../../security/log.ts';
import { parseAddress } from '../../../server/core/address.ts';
import { type ServerOptions, startServer } from '../../../server/start.ts';
import { ownVersion } from '../../core/version.ts';
import { mcpInstaller } from '../install/mcpInstaller.ts';
import { SHUTDOWN_LIMIT, shutDown, surviveFullDisk, untilSignal } from './lifetime.ts';
import {
  type ControlPlaneFlags,
  maintenanceOf,
  signInOf,
  type TlsFlags,
  tlsOf,
  type ZeropsFlags,
  zeropsOf,
} from './serverOptions.ts';

interface ServerFlags
  extends ControlPlaneFlags,
    TlsFlags,
    ZeropsFlags,
    Pick<ServerOptions, 'masterKeyFile' | 'opsManagerBootstrap' | 'notificationsFile' | 'metricsTokenFile'> {
  readonly data: string;
  readonly publicUrl?: readonly string[];
}

/** Runs until SIGINT or SIGTERM. */
export async function server(options: ServerFlags): Promise<void> {
  limitHeapGrowth();
  const log = makeLog({ level: 'info' });
  const running = await surviveFullDisk(log, () =>
    startServer({
      dataDir: options.data,
      ...(options.store === undefined ? {} : { storeUrl: options.store }),
      listen: parseAddress(options.listen),
      agentListen: parseAddress(options.agentListen),
      ...(options.masterKeyFile === undefined ? {} : { masterKeyFile: options.masterKeyFile }),
      ...(options.publicUrl === undefined ? {} : { publicUrls: options.publicUrl }),
      opsManagerBootstrap: options.opsManagerBootstrap,
      incidentQuietPeriod: options.incidentQuietPeriod,
      notificationsFile: options.notificationsFile,
      metricsTokenFile: options.metricsTokenFile,
      zerops: zeropsOf(options),
      catalog: options.catalog,
      site: options.site,
      metricHistory: options.metricHistory,
      ...maintenanceOf(options),
      ...tlsOf(options),
      signIn: signInOf(options, process.env),
      mcpInstaller: mcpInstaller(options, process.env, options.data),
      version: ownVersion(),
      log,
    }),
  );
  log.info('control plane ready', {
    url: running.url,
    agents: running.agentUrls,
    tokenFile: running.tokenFile,
  });
  await untilSignal().stopped;
  await shutDown(running);
}

export interface AgentFlags extends InstallFlags, NetworkFlags {
  readonly data: string;
  readonly ignoreServer?: readonly string[];
  readonly server?: readonly string[];
  readonly joinToken?: string;
  readonly caFingerprint?: string;
  readonly name?: string;
  readonly address?: string;
  readonly binDir?: string;
  readonly label: readonly string[];
}

/** Two signals that are sent together can reach different threads, so a busy process often sees SIGTERM before SIGUSR2. */
const SIGNAL_REORDERING: Millis = 200;

/** Runs until SIGINT or SIGTERM. Members keep running afterwards, unless SIGUSR2 has announced a shutdown of the machine. */
export async function agent(options: AgentFlags): Promise<void> {
  let isMachineStopping = false;
  process.on('SIGUSR2', () => {
    isMachineStopping = true;
  });
  const token = options.joinToken ?? process.env['BELAY_JOIN_TOKEN'];
  delete process.env['BELAY_JOIN_TOKEN'];
  const log = makeLog({ level: 'info' });
  for (const warning of networkWarnings(options)) log.warn(warning);
  const joinedAs = loadMembership(layoutOf(options.data).identity)?.identity.host;
  // The certificate names the host, whatever its machine is called now. Only a new join can change the name.
  const name = (token && options.name) || (joinedAs ?? options.name ?? os.hostname());
  if (options.name !== undefined && options.name !== name)
    log.warn(`--name ${options.name} is ignored, because this host has joined as ${name}`);
  const running = await surviveFullDisk(log, () =>
    runAgent({
      dataDir: options.data,
      name,
      address: options.address ?? os.hostname(),
      ...networkOptions(options, options.address ?? os.hostname()),
      urls: options.server ?? [],
      forgottenUrls: options.ignoreServer ?? [],
      joinToken: token === undefined ? null : new Secret(token),
      caFingerprint: options.caFingerprint ?? null,
      binDir: options.binDir ?? null,
      installer: mongodbInstaller(options, process.env, options.data),
      backupInstallers: backupInstallers(options, process.env, options.data),
      labels: labelsOf(options.label),
      log,
    }),
  );
  await untilSignal().stopped;
  await sleep(SIGNAL_REORDERING);
  if (isMachineStopping)
    await shutDown({ close: () => running.close('machine') }, MACHINE_STOP_LIMIT + SHUTDOWN_LIMIT);
  else await shutDown(running);
}

function labelsOf(pairs: readonly string[]): Readonly<Record<string, string>> {
  const invalid = pairs.find((pair) => pair.indexOf('=') < 1);
  if (invalid !== undefined) throw usage(`--label ${invalid} is not key=value`);
  return Object.fromEntries(pairs.map((pair) => pair.split(/=(.*)/s)));
}
