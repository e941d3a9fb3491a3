/** `belay up`: a control plane and an agent in one process. Databases keep running when it stops. */

import { existsSync, globSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import type { AgentOptions, LocalAgent } from '../../../agent/agent.ts';
import { openExecutables } from '../../../agent/core/host/executables.ts';
import { loadMembership } from '../../../agent/core/host/identity.ts';
import { layoutOf } from '../../../agent/core/layout.ts';
import {
  type NetworkFlags,
  networkOptions,
  networkWarnings,
} from '../../../agent/features/routes/settings.ts';
import { runAgent } from '../../../agent/index.ts';
import { attempt } from '../../../base/attempt.ts';
import { isDiskFull, permanent } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import { Secret } from '../../../base/secret.ts';
import { trustsCa } from '../../../channel/join.ts';
import { backupInstallers } from '../../../install/backupTools.ts';
import { mongodbInstaller } from '../../../install/mongodb.ts';
import { CATALOG } from '../../../model/index.ts';
import { makeLog } from '../../../security/log.ts';
import { parseAddress } from '../../../server/core/address.ts';
import { refuseIfInUse } from '../../../server/core/instance.ts';
import { isLoopback, type RunningServer, type ServerOptions, startServer } from '../../../server/start.ts';
import { lockFile } from '../../../store/fileLock.ts';
import { defaultDataDirectory, type Profile, writeProfile } from '../../core/connection/profile.ts';
import type { Io } from '../../core/io.ts';
import { type Terminal, terminalOf } from '../../core/output.ts';
import { ownVersion } from '../../core/version.ts';
import { packageFile } from '../../packageFile.ts';
import { mcpInstaller } from '../install/mcpInstaller.ts';
import { shutDown, surviveFullDisk, untilSignal } from './lifetime.ts';
import { type ControlPlaneFlags, maintenanceOf, signInOf } from './serverOptions.ts';
import { adminContext, applyStartupFiles } from './startupFile/apply.ts';
import {
  type AddressFlags,
  addressesOf,
  ownAgentUrl,
  saveAddresses,
  withSavedAddresses,
} from './upAddresses.ts';

export interface UpOptions extends ControlPlaneFlags, NetworkFlags {
  readonly data?: string;
  readonly binDir?: string;
  readonly simulate?: boolean;
  readonly address: string;
  readonly publicUrl?: readonly string[];
  readonly color?: boolean;
  readonly apply?: string;
  readonly secrets?: string;
  readonly startFrom?: string;
}

/** The simulator's executables. */
const SIMULATOR_BIN = packageFile('simulator/bin');

/** A control plane and its local agent. */
export interface Local {
  readonly server: RunningServer;
  readonly agent: LocalAgent;
  /** Stops both. Databases keep running. */
  close(): Promise<void>;
}

interface LocalOptions extends Pick<ControlPlaneFlags, 'listen' | 'agentListen' | 'store'> {
  readonly dataDir: string;
  readonly agent: Omit<AgentOptions, 'dataDir' | 'name' | 'urls' | 'log'>;
  readonly server: Partial<ServerOptions>;
  /** Receives a copy of the log's warnings and errors. */
  readonly onWarning?: Log['warn'] | undefined;
}

const LOCAL_HOST = 'local';

const logFileIn = (dataDir: string): string => path.join(dataDir, 'belay.log');

/** Starts both. The agent joins with a single-use token, like any other. */
export async function startLocal(options: LocalOptions): Promise<Local> {
  mkdirSync(options.dataDir, { recursive: true, mode: 0o700 });
  const file = makeLog({ level: 'info', destination: logFileIn(options.dataDir) });
  const shown =
    (write: Log['warn']): Log['warn'] =>
    (message, fields) => {
      write(message, fields);
      options.onWarning?.(message, fields);
    };
  const log: Log = { ...file, warn: shown(file.warn), error: shown(file.error) };
  const listen = parseAddress(options.listen);
  const server = await startServer({
    dataDir: path.join(options.dataDir, 'server'),
    ...(options.store === undefined ? {} : { storeUrl: options.store }),
    listen,
    agentListen: parseAddress(options.agentListen),
    // The API carries passwords and tokens, so only loopback may be unencrypted.
    tls: !isLoopback(listen.host),
    ...options.server,
    ownHost: LOCAL_HOST,
    version: ownVersion(),
    log,
  });
  try {
    const agentDir = path.join(options.dataDir, 'agent');
    // If the control plane's directory was lost, the agent joins the new installation with its members.
    const membership = loadMembership(layoutOf(agentDir).identity);
    const joined = membership !== null && trustsCa(membership.identity, server.caFingerprint);
    const join = joined ? null : await server.createJoinToken(LOCAL_HOST, 600_000);
    const agent = await runAgent({
      dataDir: agentDir,
      name: LOCAL_HOST,
      ...options.agent,
      urls: options.server.publicUrls ? [ownAgentUrl(options.agentListen)] : server.agentUrls,
      forgottenUrls: [...server.agentUrls, ...(membership?.urls ?? [])],
      ...(join === null ? {} : { joinToken: new Secret(join.token), caFingerprint: join.caFingerprint }),
      labels: {},
      log,
    });
    const close = (): Promise<void> => agent.close().then(() => server.close());
    return { server, agent, close };
  } catch (error) {
    await server.close();
    throw error;
  }
}

/**
 * Links the simulator as every build of the catalog; it takes its version from the directory's name. The links are
 * recreated, because Belay may have moved.
 */
export function simulatedBuilds(dataDir: string, extra: readonly string[] = []): string {
  const directory = path.join(dataDir, 'simulator');
  for (const version of [...CATALOG.map((build) => build.version), ...extra]) {
    const bin = path.join(directory, version, 'bin');
    mkdirSync(bin, { recursive: true, mode: 0o700 });
    for (const program of ['mongod', 'mongos']) {
      const link = path.join(bin, program);
      rmSync(link, { force: true });
      symlinkSync(path.join(SIMULATOR_BIN, program), link);
    }
  }
  return directory;
}

/** Where the agent gets its executables. Throws `NoExecutables` when there are none and installation is off. */
async function chooseBinaries(
  options: UpOptions,
  dataDir: string,
  env: Io['env'],
  terminal: Terminal,
): Promise<Pick<AgentOptions, 'binDir' | 'installer' | 'backupInstallers'>> {
  if (options.simulate) {
    terminal.err('MongoDB executables   the simulator (not real MongoDB)');
    return { binDir: simulatedBuilds(dataDir), installer: null };
  }
  const binDir = options.binDir === undefined ? null : path.resolve(options.binDir);
  if (binDir === null) refuseSimulatorData(dataDir);
  const installer = mongodbInstaller(options, env, path.join(dataDir, 'agent'));
  const { mongod = [] } = await openExecutables(binDir, undefined, installer.directories).found();
  const sources = installer.sources.map(({ name }) => name).join(', ');
  if (mongod.length === 0 && sources === '')
    throw permanent(
      'NoExecutables',
      `no mongod found in ${binDir ?? installer.directories[0]} or on PATH, and installation is turned off`,
      'specify a source with --install-sources or a directory with --bin-dir, or try the simulator: belay up --simulate',
    );
  const installed = mongod.length === 0 ? 'none yet' : `mongod ${mongod.join(', ')}`;
  terminal.err(
    `MongoDB executables   ${installed}${sources === '' ? '' : `; missing versions are installed from ${sources}`}`,
  );
  return { binDir, installer, backupInstallers: backupInstallers(options, env, path.join(dataDir, 'agent')) };
}

/** A real mongod would start as an empty member on a volume that the simulator wrote. */
function refuseSimulatorData(dataDir: string): void {
  if (!existsSync(path.join(dataDir, 'simulator'))) return;
  if (globSync('agent/volumes/*/data/sim-data.*', { cwd: dataDir }).length === 0) return;
  throw permanent(
    'NoExecutables',
    `${dataDir} contains simulated databases, which MongoDB cannot open`,
    'keep using them with belay up --simulate, or choose another directory with --data',
  );
}

/** Holds the directory until the process ends. Throws `DataFolderInUse`, also if the other process is in another container. */
export function lockDataDirectory(dataDir: string): void {
  // The control plane reports why it cannot be created.
  attempt(() => mkdirSync(dataDir, { recursive: true, mode: 0o700 }), undefined);
  if (lockFile(path.join(dataDir, 'up.lock')) !== 'busy') return;
  refuseIfInUse(path.join(dataDir, 'server'));
  throw permanent(
    'DataFolderInUse',
    `another process or container uses ${dataDir}`,
    'stop it, or use another data directory or volume',
  );
}

/** Starts the control plane and the agent that the flags describe, and saves the profile. */
export async function openLocal(
  options: UpOptions,
  io: Io,
  dataDir: string,
  { onWarning, ...forAgent }: Pick<LocalOptions, 'onWarning'> & Pick<AgentOptions, 'sizedMember'> = {},
): Promise<Local> {
  const terminal = terminalOf(io, options.color === false);
  const signIn = signInOf(options, process.env);
  for (const warning of networkWarnings(options)) terminal.err(`warning: ${warning}`);
  let attempts = 0;
  // A failed start closes the installers, so each attempt needs its own.
  const binaries = () =>
    chooseBinaries(options, dataDir, io.env, attempts++ === 0 ? terminal : { ...terminal, err: () => {} });
  const { address, metricHistory, incidentQuietPeriod } = options;
  const start = async (): Promise<Local> => {
    const agent = { address, ...forAgent, ...networkOptions(options, address), ...(await binaries()) };
    const mcp = options.simulate ? null : mcpInstaller(options, io.env, path.join(dataDir, 'server'));
    const server = {
      signIn,
      ...(options.publicUrl && { publicUrls: options.publicUrl }),
      catalog: options.catalog,
      site: options.site,
      metricHistory,
      incidentQuietPeriod,
      mcpInstaller: mcp,
      ...maintenanceOf(options),
    };
    return startLocal({ ...options, dataDir, agent, server, onWarning });
  };
  const error: Log['error'] = (message, fields) => terminal.err(`warning: ${message}: ${fields?.['error']}`);
  const local = await surviveFullDisk({ error }, start);
  const { url, tokenFile, caFile } = local.server;
  offerProfile({ server: url, tokenFile, ...(url.startsWith('https:') ? { caFile } : {}) }, io.env, terminal);
  return local;
}

/** Runs until SIGINT or SIGTERM. */
export async function up(flags: UpOptions, given: AddressFlags, io: Io): Promise<void> {
  const terminal = terminalOf(io, flags.color === false);
  const dataDir = path.resolve(flags.data ?? defaultDataDirectory(io.env));
  const addresses = withSavedAddresses(given, dataDir);
  const options = { ...flags, ...addressesOf(addresses) };
  lockDataDirectory(dataDir);
  const local = await openLocal(options, io, dataDir);
  try {
    saveAddresses(addresses, dataDir);
  } catch (error) {
    terminal.err(`warning: the next start needs --public-url again: ${(error as Error).message}`);
  }
  const { url, tokenFile, caFile, agentUrls, maintenancePort } = local.server;
  // The link signs in as an admin, so it stays out of log files.
  const link = io.outIsTty
    ? await local.server
        .createSignInLink()
        .catch((failure) => (isDiskFull(failure) ? null : Promise.reject(failure)))
    : null;
  const tls = url.startsWith('https:');
  terminal.out(`control plane   ${url}`);
  terminal.out(
    `console         ${link ?? url}   ${link ? 'single use; for another link' : 'to sign in'}: belay console`,
  );
  terminal.out(`agents          ${agentUrls.join(' ')}`);
  if (options.publicUrl)
    terminal.out(`address         ${options.address}   to add a host: belay host token NAME`);
  if (maintenancePort !== null)
    terminal.out(`maintenance     grpc${tls ? 's' : ''}://localhost:${maintenancePort}`);
  terminal.out(`data            ${dataDir}`);
  terminal.out(`log             ${logFileIn(dataDir)}`);
  terminal.out(`token           ${tokenFile}`);
  if (tls) terminal.out(`CA              ${caFile}`);
  terminal.out(
    `next            belay apply -f ${examplePath()}   belay get mongodb   belay describe mongodb orders`,
  );
  terminal.out(
    'Ctrl-C stops the control plane and the agent; databases keep running, and belay up resumes managing them',
  );
  const { stopped, release } = untilSignal();
  const stopping = new AbortController();
  try {
    await Promise.race([
      stopped,
      applyFlags(options, io, dataDir, local, stopping.signal).then(() => stopped),
    ]);
    terminal.err('stopping; databases keep running');
  } finally {
    release();
    stopping.abort();
    await shutDown(local);
  }
}

async function applyFlags(
  { apply: file, secrets }: UpOptions,
  io: Io,
  dataDir: string,
  { server }: Local,
  signal: AbortSignal,
): Promise<void> {
  if (file === undefined && secrets === undefined) return;
  const { controlPlane } = server;
  await applyStartupFiles({
    file,
    secrets,
    dataDir,
    context: adminContext(server, io),
    controlPlane,
    signal,
  });
}

/** Saves the profile for other terminals or, without a writable home, prints the settings that replace it. */
export function offerProfile(profile: Profile, env: Io['env'], terminal: Terminal): void {
  try {
    writeProfile(profile, env);
  } catch (error) {
    terminal.err(`cannot save the profile (${(error as Error).message}); in other terminals, run:`);
    terminal.err(`  export BELAY_SERVER=${profile.server} BELAY_TOKEN=$(cat '${profile.tokenFile}')`);
  }
}

/** Outside a checkout, the example is in the installed package. */
function examplePath(): string {
  const relative = 'examples/replica-set.yaml';
  return existsSync(relative) ? relative : packageFile(relative);
}
