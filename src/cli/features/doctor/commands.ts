import { accessSync, constants, existsSync, statfsSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { openExecutables } from '../../../agent/core/host/executables.ts';
import { BelayError } from '../../../base/error.ts';
import { formatBytes, formatCount, GIB } from '../../../base/units.ts';
import { mongodbInstaller } from '../../../install/mongodb.ts';
import { resolveVersion } from '../../../model/index.ts';
import { listAll } from '../../core/connection/client.ts';
import { type Context, printData, structured } from '../../core/context.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { switchedOff, tasksOf } from '../maintenance/commands.ts';
import { inMaintenance } from '../maintenance/display.ts';
import { databaseFindings, updateFindings } from './databaseFindings.ts';
import { hostFindings } from './hostFindings.ts';
import { type Finding, taskFindings } from './taskFindings.ts';

/** `belay doctor`. It changes nothing, and exits with 1 if it finds a problem. */
export async function doctor(
  context: Context,
  options: { readonly binDir: string | undefined },
): Promise<void> {
  const findings = [
    nodeVersion(),
    await executables(options.binDir, context.io.env),
    disk(),
    homeWritable(),
    shell(context.io.env),
    ...(await server(context)),
  ];
  if (structured(context)) await printData(context, findings);
  else for (const finding of findings) context.terminal.out(findingText(finding));
  if (findings.some((f) => f.level === 'problem')) throw new Exit(EXIT.failed);
}

const MARKS = { ok: '✔', warning: '!', problem: '✘' };

const findingText = ({ level, about, message, fix }: Finding): string =>
  `${MARKS[level]} ${about.padEnd(14)} ${message}${fix === undefined ? '' : `\n${' '.repeat(17)}fix: ${fix}`}`;

function nodeVersion(): Finding {
  const [major = 0] = process.versions.node.split('.').map(Number);
  const message = `Node ${process.versions.node}`;
  return major >= 24
    ? { level: 'ok', about: 'node', message }
    : { level: 'problem', about: 'node', message, fix: 'Node 24 is required; npm ci installs it' };
}

async function executables(binDir: string | undefined, env: NodeJS.ProcessEnv): Promise<Finding> {
  const about = 'executables';
  const { directories } = mongodbInstaller({ installSources: 'none' }, env);
  const { mongod = [] } = await openExecutables(binDir ?? null, undefined, directories).found();
  if (mongod.length === 0)
    return {
      level: 'warning',
      about,
      message: 'no mongod found',
      fix: 'run belay install 8.0, specify a directory with --bin-dir, or use the simulator: belay up --simulate',
    };
  const message = `mongod ${mongod.join(', ')}`;
  const unknown = mongod.filter((v) => resolveVersion(v).kind === 'refused');
  if (unknown.length === 0) return { level: 'ok', about, message };
  return {
    level: 'warning',
    about,
    message: `${message}; not supported: ${unknown.join(', ')}`,
    fix: 'see: belay catalog',
  };
}

/** Only `belay connect` needs it. */
function shell(env: Readonly<Record<string, string | undefined>>): Finding {
  const found = (env['PATH'] ?? '')
    .split(path.delimiter)
    .find((directory) => directory !== '' && existsSync(path.join(directory, 'mongosh')));
  if (found !== undefined) return { level: 'ok', about: 'mongosh', message: `in ${found}` };
  return {
    level: 'warning',
    about: 'mongosh',
    message: 'not on PATH',
    fix: 'install mongosh to use belay connect; belay connect NAME --print does not need it',
  };
}

function disk(): Finding {
  const stat = statfsSync(os.tmpdir());
  const free = stat.bavail * stat.bsize;
  const message = `${formatBytes(free)} free in ${os.tmpdir()}`;
  return free > 2 * GIB
    ? { level: 'ok', about: 'disk', message }
    : {
        level: 'warning',
        about: 'disk',
        message,
        fix: 'free disk space; mongod stops when its disk is full',
      };
}

function homeWritable(): Finding {
  try {
    accessSync(os.homedir(), constants.W_OK);
    return { level: 'ok', about: 'home', message: `${os.homedir()} is writable` };
  } catch {
    return {
      level: 'warning',
      about: 'home',
      message: `${os.homedir()} is not writable`,
      fix: 'pass --data and set XDG_CONFIG_HOME',
    };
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
    if (held !== null)
      return { level: 'ok', about: 'agent', message: `host ${name} is ${inMaintenance(held)}` };
    return {
      level: 'problem',
      about: 'agent',
      message: `host ${name} is not connected`,
      fix: 'on that host, run: systemctl status belay-agent',
    };
  });
}

async function server(context: Context): Promise<readonly Finding[]> {
  try {
    const hosts = await context.client.call('GET hosts');
    const disconnected = hosts.items.filter((h) => h.spec.lost !== true && h.status?.connected !== true);
    const findings: Finding[] = [
      {
        level: 'ok',
        about: 'control plane',
        message: `${context.client.url} is reachable, ${formatCount(hosts.items.length, 'host')}`,
      },
    ];
    if (hosts.items.length === 0)
      findings.push({
        level: 'warning',
        about: 'agent',
        message: 'no host has joined, so no member can be scheduled',
        fix: 'add a host with belay host token NAME, or use this machine with belay up',
      });
    const off = await switchedOff(context);
    if (off !== null)
      findings.push({
        level: 'warning',
        about: 'maintenance',
        message: off,
        fix: 'belay maintenance switch on',
      });
    // A token that cannot list all databases still gets the other findings.
    const databases = await listAll(context.client, 'mongodb', null).catch(() => []);
    return [
      ...findings,
      ...hostFindings(hosts),
      ...databaseFindings(databases),
      ...updateFindings(databases),
      ...taskFindings(await tasksOf(context), context.now()),
      ...(await disconnectedHostFindings(
        context,
        disconnected.map((h) => h.metadata.name),
      )),
    ];
  } catch (error) {
    const known = error instanceof BelayError ? error : new BelayError('Internal', String(error));
    if (known.code === 'Forbidden')
      return [
        {
          level: 'ok',
          about: 'control plane',
          message: `${context.client.url} is reachable; this token cannot check its hosts`,
        },
      ];
    const level = known.code === 'ServerUnreachable' ? 'warning' : 'problem';
    return [
      {
        level,
        about: 'control plane',
        message: known.message,
        ...(known.fix === undefined ? {} : { fix: known.fix }),
      },
    ];
  }
}
