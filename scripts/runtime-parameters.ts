/**
 * Writes src/model/mongodb/runtimeParameters.json from the servers of every tested series, which must be installed.
 * Usage: npx node scripts/runtime-parameters.ts
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { type Db, MongoClient } from 'mongodb';
import { managedKey } from '../src/model/mongodb/managedKeys.ts';
import { freePort } from '../test/support/engine/freePort.ts';
import { MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_8_3, MONGODB_DIR } from '../test/support/mongodb.ts';

const TABLE = path.join(import.meta.dirname, '../src/model/mongodb/runtimeParameters.json');
const VERSIONS = [MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_8_3];
/** Their defaults depend on the machine, or on other options. */
const COMPUTED = /^tcmalloc|Concurren|MemoryUsageThreshold$|Directory/;
const OF_MACHINE = /^tcmallocMax|MemoryUsageThreshold$|Directory(Path)?$/;

/** Setting the parameter in `message` crashed the server, or never returned. */
class Crash extends Error {}
/** Known cases are listed to save time. */
const crashing = new Set([
  'lowPriorityAdmissionBypassThreshold',
  'executionControlConcurrentReadLowPriorityTransactions',
  'executionControlConcurrentWriteLowPriorityTransactions',
]);

interface Finding {
  readonly name: string;
  readonly series: string;
  readonly settable: boolean;
  readonly value: unknown;
  /** Found on a member of a plain replica set. */
  readonly member?: true;
}

/** Some parameters claim to be settable and then refuse every value, so each is set to the value that it has. */
async function inspect(admin: Db, series: string): Promise<Finding[]> {
  const all = await admin.command({ getParameter: { showDetails: true, allParameters: true } });
  const found: Finding[] = [];
  for (const [name, details] of Object.entries(all)) {
    if (details?.settableAtRuntime === undefined) continue;
    const { value, settableAtRuntime } = details;
    const set = (): Promise<boolean> =>
      admin.command({ setParameter: 1, [name]: value }).then(
        () => true,
        (failure) => {
          if (failure.name !== 'MongoServerError') throw new Crash(name);
          // BadValue: the default stands for "unset", and other values are accepted.
          return failure.code === 2 && !/startup|runtime/i.test(failure.message);
        },
      );
    const scalar = value !== undefined && typeof value !== 'object' && !crashing.has(name);
    found.push({ name, series, value, settable: settableAtRuntime && scalar && (await set()) });
  }
  return found;
}

/** Inspects a replica set member, a config server and a router. */
async function inspectVersion(version: string): Promise<Finding[]> {
  const cleanups: (() => unknown)[] = [];
  async function start(program: string, args: readonly string[]): Promise<{ admin: Db; host: string }> {
    const port = await freePort();
    const file = path.join(MONGODB_DIR, version, 'bin', program);
    const child = spawn(file, ['--port', String(port), ...args], { stdio: 'ignore' });
    cleanups.push(() => child.kill('SIGKILL') && once(child, 'exit'));
    const host = `127.0.0.1:${port}`;
    const client = new MongoClient(`mongodb://${host}/`, {
      directConnection: true,
      serverSelectionTimeoutMS: 120_000,
      socketTimeoutMS: 15_000,
    });
    cleanups.push(() => client.close());
    return { admin: client.db('admin'), host };
  }
  async function startSet(...args: string[]): ReturnType<typeof start> {
    const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-parameters-'));
    cleanups.push(() => rmSync(directory, { recursive: true }));
    const server = await start('mongod', ['--dbpath', directory, '--replSet', 'set', ...args]);
    const members = [{ _id: 0, host: server.host }];
    await server.admin.command({ replSetInitiate: { _id: 'set', configsvr: args.length > 0, members } });
    return server;
  }
  try {
    const [member, config] = [await startSet(), await startSet('--configsvr')];
    const router = await start('mongos', ['--configdb', `set/${config.host}`]);
    const series = version.replace(/\.\d+$/, '');
    const ofRouter = await inspect(router.admin, series);
    const ofMember = (await inspect(member.admin, series)).map((one) => ({ ...one, member: true as const }));
    return [...ofRouter, ...ofMember, ...(await inspect(config.admin, series))];
  } catch (failure) {
    if (!(failure instanceof Crash)) throw failure;
    console.error(`setting ${failure.message} crashes or hangs ${version}`);
    crashing.add(failure.message);
  } finally {
    for (const cleanup of cleanups.reverse()) await cleanup();
  }
  return inspectVersion(version);
}

const findings: Finding[] = [];
for (const version of VERSIONS) findings.push(...(await inspectVersion(version)));

const defaults: Record<string, unknown> = {};
const seriesDefaults: Record<string, Record<string, unknown>> = {};
const since: Record<string, string> = {};
for (const name of [...new Set(findings.map((one) => one.name))].sort()) {
  const all = findings.filter((one) => one.name === name);
  const series = [...new Set(all.map((one) => one.series))];
  // A parameter that a later series fixes at startup was never really read again.
  const lastFixed = all.findLast((one) => !one.settable)?.series ?? '';
  const first = series[series.indexOf(lastFixed) + 1];
  if (first === undefined || crashing.has(name) || managedKey(`setParameter.${name}`)) continue;
  if (lastFixed !== '') since[name] = first;
  // A default that has held across series is unlikely to differ in a patch release.
  const stable = series.length > 1 && all.every((one) => one.value === all[0]?.value) && !COMPUTED.test(name);
  defaults[name] = stable ? all[0]?.value : null;
}
for (const { name, series, value, member, settable } of findings.toSorted((a, b) =>
  a.name.localeCompare(b.name),
))
  if (
    member &&
    settable &&
    (defaults[name] ?? null) === null &&
    !OF_MACHINE.test(name) &&
    !managedKey(`setParameter.${name}`)
  )
    seriesDefaults[name] = { ...seriesDefaults[name], [series]: value };
writeFileSync(
  TABLE,
  `${JSON.stringify({ since, defaults, seriesDefaults }, null, 2).replace(/\{\n {6}/g, '{ ')}\n`,
);
execFileSync('npx', ['biome', 'format', '--write', TABLE]);
