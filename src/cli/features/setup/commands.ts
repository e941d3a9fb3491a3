/** `belay setup`: installs the agent or the control plane as a systemd service. Settings that are not given again are kept. */
import { existsSync } from 'node:fs';
import { hostname, userInfo } from 'node:os';
import { loadMembership, loadOrJoin } from '../../../agent/core/host/identity.ts';
import { layoutOf } from '../../../agent/core/layout.ts';
import { networkOptions, networkWarnings } from '../../../agent/features/routes/settings.ts';
import { Secret } from '../../../base/secret.ts';
import { SECOND } from '../../../base/units.ts';
import { makeLog } from '../../../security/log.ts';
import { createKeyFile } from '../../../security/master-key.ts';
import { systemClock } from '../../../system/clock.ts';
import { atomicWrite, PRIVATE, readJson, readText } from '../../../system/files.ts';
import { listenerOf } from '../../../system/procfs.ts';
import { readProfile, writeProfile } from '../../core/connection/profile.ts';
import type { Io } from '../../core/io.ts';
import { type Arguments, formatArguments, readArguments, withVariables } from './environmentFile.ts';
import { tuneKernel } from './kernel.ts';
import {
  asAccount,
  checkMachine,
  installUnitFile,
  prepareAccount,
  run,
  SETTINGS,
  STATE,
  setupFailed,
  startUnit,
  writeUnitFile,
} from './system.ts';

const JOIN_TIMEOUT = 30 * SECOND;
const AGENT = layoutOf(`${STATE}/agent`);
/** Variables that the service takes over from this command. They can contain passwords, so they are not options. */
const INHERITED =
  /^((HTTPS?|ALL|NO)_PROXY|(https?|all|no)_proxy|NODE_EXTRA_CA_CERTS|BELAY_INSTALL_(MIRROR|SOURCES|OS))$/;

const inherited = ({ env }: Io, ...more: readonly string[]): Record<string, string> =>
  Object.fromEntries(
    Object.entries(env).flatMap(([name, value]) =>
      value && (INHERITED.test(name) || more.includes(name)) ? [[name, value]] : [],
    ),
  );

export async function setUpAgent(
  given: Arguments,
  io: Io,
  { tuneKernel: series }: { readonly tuneKernel?: string },
): Promise<void> {
  checkMachine();
  const file = `${SETTINGS}/agent.env`;
  const before = readText(file) ?? '';
  const joinedAs = loadMembership(AGENT.identity)?.identity.host;
  // Recorded, so that they survive a change of the hostname.
  const options: Arguments = new Map([
    ['--name', [joinedAs ?? hostname().toLowerCase()]],
    ['--address', [hostname()]],
    ...readArguments(before, 'BELAY_AGENT_ARGS'),
    ...given,
  ]);
  const [name = ''] = options.get('--name') ?? [];
  const token = io.env['BELAY_JOIN_TOKEN'];
  if (joinedAs !== undefined && joinedAs !== name)
    throw setupFailed(`this host has joined as ${joinedAs} and cannot be renamed`, 'omit --name');
  if (token ? !options.has('--server') : joinedAs === undefined)
    throw setupFailed(
      'joining needs BELAY_JOIN_TOKEN and --server',
      'use the command that belay host token --setup prints',
    );
  checkNetwork(options, given);
  const filters = options.has('--private-cidr') || options.get('--route-mode')?.[0] === 'nftables';
  if (filters) run('nft', '--version');
  const settings = withVariables(before, {
    ...inherited(io),
    BELAY_JOIN_TOKEN: null,
    BELAY_AGENT_ARGS: formatArguments(options),
  });

  const account = prepareAccount(AGENT.root);
  // A failure must not use up the join token.
  if (series !== undefined) io.out(tuneKernel(series, '/'));
  if (token) await asAccount(account, () => join(name, options, new Secret(token)));
  atomicWrite(file, settings, PRIVATE);
  const manager = `user@${account.uid}.service`;
  installUnitFile('belay-agent.service');
  // Sorted after the distribution's own drop-ins.
  installUnitFile('user-manager.conf', `${manager}.d/zz-belay.conf`);
  writeUnitFile(`user-${account.uid}.slice.d/zz-belay.conf`, '[Slice]\nTasksMax=infinity\n');
  writeUnitFile(
    'belay-agent.service.d/belay-setup.conf',
    `[Unit]\nAfter=${manager}\n${filters ? '\n[Service]\nAmbientCapabilities=CAP_NET_ADMIN\n' : ''}`,
  );
  await startUnit(
    'belay-agent.service',
    (pid) => (readJson(AGENT.lock) as { pid: number } | null)?.pid === pid,
  );
  io.out(`belay-agent is running as host ${name}; its settings are in ${file}\n`);
}

function checkNetwork(options: Arguments, given: Arguments): void {
  const addresses = (from: Arguments) => ({
    bindIp: from.get('--bind-ip') ?? [],
    publicIp: from.get('--public-ip') ?? [],
  });
  const [publicAddress] = options.get('--public-address') ?? [];
  networkOptions(
    {
      ...addresses(options),
      privateCidr: options.get('--private-cidr') ?? [],
      ...(publicAddress === undefined ? {} : { publicAddress }),
      ...(options.has('--route-mode') ? { routeMode: 'auto' } : {}),
    },
    options.get('--address')?.[0] ?? '',
  );
  const [warning] = networkWarnings(addresses(given));
  if (warning !== undefined) throw setupFailed(warning, 'use an address that ip address lists');
}

/** Joining here keeps the token off the disk and shows a refusal at once. */
async function join(name: string, options: Arguments, joinToken: Secret<string>): Promise<void> {
  const signal = AbortSignal.timeout(JOIN_TIMEOUT);
  const urls = options.get('--server') ?? [];
  const caFingerprint = options.get('--ca-fingerprint')?.[0] ?? null;
  const log = makeLog({ level: 'warn' });
  try {
    await loadOrJoin({
      path: AGENT.identity,
      fencesPath: AGENT.fences,
      name,
      urls,
      joinToken,
      caFingerprint,
      clock: systemClock,
      log,
      signal,
    });
  } catch (error) {
    throw signal.aborted
      ? setupFailed(
          `no control plane answers at ${urls.join(' or ')}`,
          'check --server and the firewall, and run the command again',
        )
      : error;
  }
}

export async function setUpServer(given: Arguments, io: Io): Promise<void> {
  checkMachine();
  const [file, key, data] = [`${SETTINGS}/server.env`, `${SETTINGS}/master.key`, `${STATE}/server`];
  const before = readText(file) ?? '';
  const options: Arguments = new Map([...readArguments(before, 'BELAY_SERVER_ARGS'), ...given]);
  if (!options.has('--public-url'))
    throw setupFailed(
      'agents need the address of this control plane',
      `add --public-url https://${hostname()}:7718`,
    );
  const isNew = !existsSync(key);
  if (isNew && existsSync(`${data}/ca.pem`))
    throw setupFailed(
      `${data} is in use, but ${key} is missing`,
      `copy that installation's master key to ${key}`,
    );
  const settings = withVariables(before, {
    ...inherited(io, 'BELAY_STORE', 'BELAY_CATALOG'),
    BELAY_SERVER_ARGS: formatArguments(options),
  });

  prepareAccount(data);
  await createKeyFile(key);
  if (isNew) io.err(`created ${key}; keep a copy elsewhere, because no secret can be read without it\n`);
  atomicWrite(file, settings, PRIVATE);
  installUnitFile('belay-server.service');
  const port = Number(options.get('--listen')?.at(-1)?.split(':').at(-1) ?? 7717);
  await startUnit('belay-server.service', (pid) => listenerOf(port, pid)?.pid === pid);
  // sudo may have kept the caller's HOME. A supplied certificate would not be valid for localhost.
  const root = { HOME: userInfo().homedir };
  if (readProfile(root) === null && !options.has('--tls-cert-file'))
    writeProfile(
      {
        server: `https://localhost:${port}`,
        tokenFile: `${data}/admin.token`,
        caFile: `${data}/control-plane-ca.pem`,
      },
      root,
    );
  io.out(
    `belay-server is running; its settings are in ${file}, and the admin token is in ${data}/admin.token\n`,
  );
}
