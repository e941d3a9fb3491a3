import { accessSync, constants, existsSync, statfsSync } from 'node:fs';
import path from 'node:path';
import { openExecutables } from '../../../agent/core/host/executables.ts';
import { BelayError } from '../../../base/error.ts';
import { blocker, type Finding, hasBlocker, passed, resultOf, warning } from '../../../base/findings.ts';
import { formatBytes, formatCount, GIB } from '../../../base/units.ts';
import { mongodbInstaller } from '../../../install/mongodb.ts';
import { storeFailureText } from '../../../model/display/storeFailure.ts';
import { isLoopback, resolveVersion } from '../../../model/index.ts';
import { listAll } from '../../core/connection/client.ts';
import { defaultDataDirectory } from '../../core/connection/profile.ts';
import { type Context, printResult } from '../../core/context.ts';
import { fixLines, resultLine } from '../../core/display/findings.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { switchedOff, tasksOf } from '../maintenance/commands.ts';
import { inMaintenance } from '../maintenance/display.ts';
import {
  databaseFindings,
  hostFindings,
  isRefusal,
  taskFindings,
  updateFindings,
  userFindings,
} from './findings.ts';

/** The data directory of the system services, and of a container. */
const SERVICE_DATA = '/var/lib/belay';

/** `belay doctor`. It changes nothing, and exits with 1 if it finds a problem. */
export async function doctor(context: Context, binDir: string | undefined): Promise<void> {
  const findings = [
    nodeVersion(),
    await executables(binDir, context.io.env),
    disk(dataDirectory(context.io.env)),
    homeWritable(context.io.env),
    shell(context.io.env),
    ...(await server(context)),
  ];
  const lines = findings.flatMap((one) => [
    resultLine(resultOf([one]), one.code, 14, one.message),
    ...fixLines(one, 17),
  ]);
  await printResult(context, findings.map(asJson), lines.join('\n'));
  if (hasBlocker(findings)) throw new Exit(EXIT.failed);
}

/** Scripts read these names. */
const asJson = ({ level, code, message, fix }: Finding): object => ({
  level: level === 'blocker' ? 'problem' : level,
  about: code,
  message,
  fix,
});

function nodeVersion(): Finding {
  const [major = 0] = process.versions.node.split('.').map(Number);
  const message = `Node ${process.versions.node}`;
  return major >= 26
    ? passed('node', message)
    : blocker('node', message, 'Node 26 is required; npm ci installs it');
}

async function executables(binDir: string | undefined, env: NodeJS.ProcessEnv): Promise<Finding> {
  const about = 'executables';
  const { directories } = mongodbInstaller({ installSources: 'none' }, env);
  const { mongod = [] } = await openExecutables(binDir ?? null, undefined, directories).found();
  const fix =
    'run belay install 8.0, specify a directory with --bin-dir, or use the simulator: belay up --simulate';
  if (mongod.length === 0) return warning(about, 'no mongod found', fix);
  const message = `mongod ${mongod.join(', ')}`;
  const unknown = mongod.filter((v) => resolveVersion(v).kind === 'refused');
  if (unknown.length === 0) return passed(about, message);
  return warning(about, `${message}; not supported: ${unknown.join(', ')}`, 'see: belay catalog');
}

/** Only `belay connect` needs it. */
function shell(env: Readonly<Record<string, string | undefined>>): Finding {
  const found = (env['PATH'] ?? '')
    .split(path.delimiter)
    .find((directory) => directory !== '' && existsSync(path.join(directory, 'mongosh')));
  const fix = 'install mongosh to use belay connect; belay connect NAME --print does not need it';
  return found === undefined ? warning('mongosh', 'not on PATH', fix) : passed('mongosh', `in ${found}`);
}

const existingPart = (file: string): string => (existsSync(file) ? file : existingPart(path.dirname(file)));

/** Where this machine keeps the members' data: that of a system service, or else of `belay up`. */
const dataDirectory = (env: NodeJS.ProcessEnv): string =>
  existsSync(SERVICE_DATA) ? SERVICE_DATA : existingPart(defaultDataDirectory(env));

function disk(directory: string): Finding {
  const stat = statfsSync(directory);
  const free = stat.bavail * stat.bsize;
  const message = `${formatBytes(free)} free in ${directory}`;
  if (free > 2 * GIB) return passed('disk', message);
  return warning('disk', message, 'free disk space; mongod stops when its disk is full');
}

/** Checks that the user can write to the default data directory. An earlier `sudo belay up` may have left it to root. */
function homeWritable(env: NodeJS.ProcessEnv): Finding {
  const directory = existingPart(defaultDataDirectory(env));
  try {
    accessSync(directory, constants.W_OK);
    return passed('home', `${directory} is writable`);
  } catch {
    return warning('home', `${directory} is not writable`, 'pass --data and set XDG_CONFIG_HOME');
  }
}

/** A disconnected host is a problem unless it is in maintenance. */
async function disconnectedHostFindings(
  context: Context,
  names: readonly string[],
): Promise<readonly Finding[]> {
  if (names.length === 0) return [];
  const { items } = await context.client.call('GET maintenance/hosts');
  return names.map((name): Finding => {
    const held = items.find(({ host }) => host === name)?.held ?? null;
    if (held !== null) return passed('agent', `host ${name} is ${inMaintenance(held)}`);
    return blocker(
      'agent',
      `host ${name} is not connected`,
      "start its agent on that host, and check that host's clock; under systemd, run: systemctl status belay-agent",
    );
  });
}

async function server(context: Context): Promise<readonly Finding[]> {
  const reachable = `${context.client.url} is reachable`;
  try {
    const hosts = await context.client.call('GET hosts');
    const disconnected = hosts.items
      .filter(
        (h) => h.spec.lost !== true && h.status?.connected !== true && !h.status?.findings?.some(isRefusal),
      )
      .map((h) => h.metadata.name);
    const findings: Finding[] = [
      passed('control plane', `${reachable}, ${formatCount(hosts.items.length, 'host')}`),
    ];
    const storeFailure = await context.client.storeFailure();
    if (storeFailure !== null) {
      const { message, fix } = storeFailureText(storeFailure);
      findings.push(blocker('store', `${message}, so no status is current`, fix));
    }
    if (hosts.items.length === 0) {
      const fix = 'add a host with belay host token NAME, or use this machine with belay up';
      findings.push(warning('agent', 'no host has joined, so no member can be scheduled', fix));
    }
    const off = await switchedOff(context);
    if (off !== null) findings.push(warning('maintenance', off, 'belay maintenance switch on'));
    // A token that cannot list all databases still gets the other findings.
    const databases = await listAll(context.client, 'mongodb', null).catch(() => []);
    return [
      ...findings,
      ...hostFindings(hosts),
      ...databaseFindings(databases),
      ...updateFindings(databases),
      ...userFindings(databases),
      ...taskFindings(await tasksOf(context), context.now()),
      ...(await disconnectedHostFindings(context, disconnected)),
    ];
  } catch (error) {
    const { code, message, fix } =
      error instanceof BelayError ? error : new BelayError('Internal', String(error));
    if (code === 'Forbidden')
      return [passed('control plane', `${reachable}; this token cannot check its hosts`)];
    // Only the control plane of this machine may simply not have been started yet.
    const isLocal = isLoopback(new URL(context.client.url).hostname.replace(/^\[|\]$/g, ''));
    return [(code === 'ServerUnreachable' && isLocal ? warning : blocker)('control plane', message, fix)];
  }
}
