/** `belay demo`: runs a temporary control plane and database. Only the installed MongoDB binaries are kept. */

import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Db, MongoClient } from 'mongodb';
import type { ApiObject } from '../../../api/objects.ts';
import { permanent, usage } from '../../../base/error.ts';
import { Secret } from '../../../base/secret.ts';
import { formatDuration } from '../../../base/units.ts';
import { backupInstallers } from '../../../install/backupTools.ts';
import { INSTALL_TIMEOUT, type Installer } from '../../../install/installer.ts';
import { mongodbInstaller } from '../../../install/mongodb.ts';
import { obtainRestic } from '../../../install/restic.ts';
import { type InstallFlags, preferConda } from '../../../install/settings.ts';
import { blocksOf, nextSteps, nextStepText } from '../../../model/display/summary.ts';
import { distributionOf } from '../../../model/index.ts';
import { ApiClient, getObject, listAll } from '../../core/connection/client.ts';
import { readProfile, removeProfile, writeProfile } from '../../core/connection/profile.ts';
import type { Context } from '../../core/context.ts';
import { follow } from '../../core/display/progress.ts';
import { statusOf } from '../../core/display/status.ts';
import type { Io } from '../../core/io.ts';
import { type Terminal, terminalOf } from '../../core/output.ts';
import { packageFile } from '../../packageFile.ts';
import { cacheCaFile, withCa } from '../connections/connect.ts';
import { type Local, offerProfile, simulatedBuilds, startLocal } from '../daemons/up.ts';
import { mcpInstaller } from '../install/mcpInstaller.ts';
import { apply } from '../resources/apply.ts';
import { goalTest } from '../resources/wait.ts';
import { showRevert } from './mistake.ts';

export interface DemoOptions extends InstallFlags {
  readonly simulate?: boolean;
  readonly filename?: string;
  readonly once?: boolean;
  readonly color?: boolean;
}

const EXAMPLE = packageFile('examples/replica-set.yaml');
/** Creation takes seconds; a machine under load may take longer. */
const READY_TIMEOUT = 180_000;
const DELETION_TIMEOUT = 120_000;

/** No MongoDB binary is available for one of the demo's databases. */
class NoBinary extends Error {}

/** Runs on real MongoDB, and starts again on the simulator if no binary is available. */
export async function demo(options: DemoOptions, given: Io): Promise<void> {
  const io = withReplayableInput(given);
  const terminal = terminalOf(io, options.color === false);
  // The demo has no clients that need time to notice a shutdown.
  process.env['BELAY_SIM_SHUTDOWN_MILLIS'] ??= '500';
  process.env['BELAY_QUIESCE_MILLIS'] ??= '500';
  terminal.err('Belay demo · everything below runs on this machine; its data is removed on exit');
  const stopped = untilFirstSignal(io);
  try {
    await run(options, terminal, io, stopped);
  } catch (error) {
    if (!(error instanceof NoBinary)) throw error;
    terminal.err(`\n  Falling back to the simulator: ${error.message}`);
    await run({ ...options, simulate: true }, terminal, io, stopped);
  }
}

/**
 * Later signals are ignored, because the members run in their own sessions and would outlive an interrupted cleanup.
 * One Ctrl-C arrives twice under `npm run`, and also ends the reader of a pipe.
 */
const untilFirstSignal = (io: Io): Promise<'interrupted'> =>
  new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
      process.on(signal, () => {
        io.outliveOutput?.();
        resolve('interrupted');
      });
  });

/** The fallback reads `-f -` a second time. */
function withReplayableInput(io: Io): Io {
  const chunks: Uint8Array[] = [];
  async function* record(): AsyncGenerator<Uint8Array> {
    for await (const chunk of io.stdin()) {
      chunks.push(chunk);
      yield chunk;
    }
  }
  return { ...io, stdin: () => (chunks.length > 0 ? chunks : record()) };
}

async function run(
  options: DemoOptions,
  terminal: Terminal,
  io: Io,
  stopped: Promise<'interrupted'>,
): Promise<void> {
  const scratch = mkdtempSync(path.join(os.tmpdir(), 'belay-demo-'));
  terminal.err(
    `  MongoDB executables   ${options.simulate ? 'the simulator (not real MongoDB)' : 'real MongoDB, installed if missing'}`,
  );
  let installer: Installer | null = null;
  const before = readProfile();
  const ended = new AbortController();
  let local: Local | null = null;

  try {
    installer = options.simulate ? null : mongodbInstaller(preferConda(options, io.env), io.env, scratch);
    const tools = backupInstallers(options, io.env, scratch);
    const executables = installer
      ? { installer, backupInstallers: tools }
      : { binDir: simulatedBuilds(scratch) };
    // restic is installed while the members start.
    const restic =
      installer && options.filename === undefined
        ? obtainRestic(tools.restic, io.env['PATH'] ?? '').catch((error: Error) => error)
        : undefined;
    local = await startLocal({
      dataDir: scratch,
      listen: '127.0.0.1:0',
      agentListen: '127.0.0.1:0',
      agent: { address: 'localhost', ...executables },
      server: { mcpInstaller: installer && mcpInstaller(options, io.env, scratch) },
    });
    terminal.err(`  control plane         ${local.server.url}   state in a temporary directory`);
    const created = createDatabases(
      contextFor(local, terminal, io, ended.signal),
      options,
      local,
      scratch,
      restic,
    );
    // After Ctrl-C, the outcome no longer matters.
    created.catch(() => undefined);
    const outcome = await Promise.race([created, stopped]);
    if (outcome !== 'interrupted' && !options.once) {
      offerProfile({ server: local.server.url, tokenFile: local.server.tokenFile }, io.env, terminal);
      terminal.err(`  console      ${await local.server.createSignInLink()}`);
      terminal.err('  Ctrl-C stops and cleans up');
      await stopped;
    }
  } catch (error) {
    throw error instanceof NoBinary
      ? new NoBinary([error.message, ...(installer?.problems ?? [])].join('\n    '))
      : error;
  } finally {
    ended.abort();
    await installer?.close();
    await cleanUp(local, scratch, terminal, io);
    if (local !== null) removeProfile(local.server.url);
    if (before !== null && readProfile() === null) writeProfile(before);
  }
}

async function createDatabases(
  context: Context,
  options: DemoOptions,
  local: Local,
  scratch: string,
  restic: Promise<unknown> | undefined,
): Promise<'created'> {
  const started = Date.now();
  // Without a host, a database would be reported as blocked.
  while (local.agent.connected().length === 0 && Date.now() - started < READY_TIMEOUT)
    await sleep(20, undefined, { signal: context.io.interrupted() });
  const { terminal } = context;
  const file = options.filename ?? EXAMPLE;
  const silent = { ...context, terminal: { ...terminal, out: () => undefined } };
  const applied = await apply(silent, { filename: [file] });
  const clusters = applied.filter((o) => o.kind === 'MongoDB');
  if (clusters.length === 0) throw usage(`${file} contains no MongoDB document`);
  if (options.simulate) {
    const versions = clusters.map(({ spec }) => String(spec['version']));
    simulatedBuilds(
      scratch,
      versions.filter((version) => distributionOf(version) !== undefined),
    );
    await local.agent.rescan();
  }
  for (const cluster of clusters) {
    const { spec } = cluster;
    const { namespace, name } = cluster.metadata;
    const summary = `${namespace}/${name} (${String(spec['type'])}, ${String(spec['version'])})`;
    terminal.err(`  applied               ${path.relative(process.cwd(), file)} → MongoDB ${summary}\n`);
    const printed = new Set<string>();
    const ready = await follow(terminal.errIsTty ? context : { ...context, quiet: true }, cluster, {
      timeoutMillis: READY_TIMEOUT + ((await isInstalled(context, spec['version'])) ? 0 : INSTALL_TIMEOUT),
      reached: (object) => {
        const lines = object === null || terminal.errIsTty ? [] : milestones(object);
        for (const line of lines) if (!printed.has(line)) terminal.err(line);
        for (const line of lines) printed.add(line);
        return isReady(object, options);
      },
      goal: `${name} to be Ready`,
    });
    terminal.err(`  ${'─'.repeat(58)}`);
    terminal.err(`  Ready in ${formatDuration(Date.now() - started)}`);
    if (ready === null) continue;
    await asApplication(context, ready, scratch, async (db) => {
      const found = await restic;
      if (found instanceof Error) terminal.err(`  The demo has no backups: ${found.message}\n`);
      else if (found) await showRevert(context, ready, db, path.join(scratch, 'backups'));
    });
    if (!options.once) printNextSteps(context, ready);
  }
  return 'created';
}

async function isInstalled({ client }: Context, version: unknown): Promise<boolean> {
  const { status } = await getObject(client, 'hosts', 'default', 'local');
  return status?.executables?.['mongod']?.includes(String(version)) === true;
}

/** Throws when the database has no binary or, with `--once`, is blocked for another reason. */
function isReady(object: ApiObject | null, { simulate, once }: DemoOptions): boolean {
  if (object === null || !goalTest('Blocked')(object)) return goalTest('Ready')(object);
  const { reason = 'Blocked', message = '' } =
    statusOf(object).conditions?.find(({ type }) => type === 'Blocked') ?? {};
  if (reason === 'NoExecutables') {
    // The simulator gets a version outside the catalog only after the document is applied.
    if (simulate) return false;
    throw new NoBinary(message);
  }
  if (once) throw permanent('DemoFailed', `${object.metadata.name} is blocked (${reason}): ${message}`);
  return false;
}

function contextFor(
  local: Local,
  terminal: Terminal,
  io: Io,
  ended: AbortSignal = new AbortController().signal,
): Context {
  const token = new Secret(readFileSync(local.server.tokenFile, 'utf8').trim());
  return {
    client: new ApiClient(local.server.url, token),
    namespace: 'default',
    terminal,
    output: 'table',
    quiet: false,
    // The demo handles Ctrl-C itself, so that the cleanup is not interrupted.
    io: { ...io, interrupted: () => ended },
    now: () => Date.now(),
  };
}

const appUser = (cluster: ApiObject) => ({
  apiVersion: 'belay.dev/v1',
  kind: 'MongoDBUser',
  metadata: { name: `${cluster.metadata.name}-app`, namespace: cluster.metadata.namespace },
  spec: {
    username: 'app',
    db: 'admin',
    mongodbResourceRef: { name: cluster.metadata.name },
    roles: [{ name: 'readWriteAnyDatabase', db: 'admin' }],
  },
});

/** Writes and reads a document through the official driver, and then runs `work` with that connection. */
async function asApplication(
  context: Context,
  cluster: ApiObject,
  scratch: string,
  work: (db: Db) => Promise<void>,
): Promise<void> {
  const { terminal } = context;
  const { namespace, name } = cluster.metadata;
  const user = appUser(cluster);
  await context.client.call('POST apply', { body: user });
  const wait = { timeoutMillis: READY_TIMEOUT, reached: goalTest('Ready'), goal: 'user app to be Ready' };
  await follow({ ...context, quiet: true }, user, wait);
  const connection = await context.client.call('POST namespaces/{ns}/mongodb/{name}/connection', {
    params: { ns: namespace, name },
    body: { user: `${name}-app` },
  });
  const uri = withCa(
    connection,
    connection.tls ? cacheCaFile(connection.caPem, { XDG_CACHE_HOME: scratch }) : null,
  );
  const client = new MongoClient(uri, { serverSelectionTimeoutMS: 20_000 });
  try {
    const collection = client
      .db('demo')
      .collection('greetings', { writeConcern: { w: 'majority' }, readConcern: { level: 'majority' } });
    const { insertedId } = await collection.insertOne({ hello: 'belay' });
    const found = await collection.findOne({ _id: insertedId });
    if (found?.['hello'] !== 'belay')
      throw permanent('DemoFailed', 'the document read back differs from the one written');
    terminal.err(
      `  wrote and read { hello: "belay" } with ${connection.tls ? 'TLS, ' : ''}SCRAM-SHA-256, w: majority\n`,
    );
    await work(client.db('demo'));
  } finally {
    await client.close();
  }
}

function printNextSteps({ terminal, io }: Context, cluster: ApiObject): void {
  const { name } = cluster.metadata;
  const belay = executableName(io.env);
  terminal.err('  in another terminal:');
  terminal.err(`    connect    ${belay} connect ${name} --user ${name}-app          (mongosh)`);
  terminal.err(`               ${belay} connect ${name} --user ${name}-app --print  (connection string)`);
  terminal.err(`    try        ${belay} get mongodb        ${belay} describe mongodb ${name}`);
  terminal.err(`               kill any mongod and watch: ${belay} get mongodb ${name} -w`);
}

/** `belay` if it is on PATH, otherwise its relative path. */
function executableName(env: Io['env']): string {
  const onPath = (env['PATH'] ?? '')
    .split(path.delimiter)
    .some((directory) => directory !== '' && existsSync(path.join(directory, 'belay')));
  return onPath ? 'belay' : path.relative(process.cwd(), packageFile('bin/belay'));
}

/** Deletes the databases, stops the daemons and removes the directory. */
async function cleanUp(local: Local | null, scratch: string, terminal: Terminal, io: Io): Promise<void> {
  terminal.err('  cleaning up');
  if (local !== null) {
    try {
      await deleteAll({ ...contextFor(local, terminal, io), quiet: true });
    } catch (error) {
      terminal.err(`  deletion did not finish (${(error as Error).message}); stopping the processes`);
    }
    // A member is left if its deletion failed, or if its database was still being created.
    await local.agent.close('removal');
    await local.server.close();
  }
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
  terminal.err('  all processes stopped');
}

async function deleteAll(context: Context): Promise<void> {
  for (const database of await listAll(context.client, 'mongodb', null)) {
    const { namespace, name } = database.metadata;
    await context.client.call('DELETE namespaces/{ns}/mongodb/{name}', {
      params: { ns: namespace, name },
      query: database.spec.backup?.recoveryWindow ? { acceptLoss: 'writes' } : {},
    });
    const wait = {
      timeoutMillis: DELETION_TIMEOUT,
      reached: goalTest('delete'),
      goal: `deletion of ${name}`,
    };
    await follow(context, database, wait);
  }
}

/** For output that is not a terminal: the milestones that the database has reached, and its blocks with their remedies. */
function milestones(object: ApiObject): readonly string[] {
  const { members = [], replicaSets = [] } = statusOf(object);
  const all = (reached: (member: (typeof members)[number]) => boolean): boolean =>
    members.length > 0 && members.every(reached);
  const blocks = blocksOf(object.status);
  const lines = [
    all(({ stage = 'planned' }) => stage !== 'planned') &&
      `✔ provisioned ${members.map(({ name }) => name).join(', ')}`,
    all(({ stage = 'planned' }) => stage !== 'planned' && stage !== 'imported') && '✔ deployed MongoDB',
    all(({ state = 'DOWN' }) => state !== 'DOWN') && '✔ started all members',
    ...replicaSets.flatMap(({ name, stage, registered }) => [
      (stage === 'users' || stage === 'ready') && `✔ initiated ${name}`,
      stage === 'ready' && `✔ created the system users of ${name}`,
      registered === true && `✔ added ${name} as a shard`,
    ]),
    ...blocks.map(({ message }) => `! blocked: ${message}`),
    ...(blocks.length === 0 ? [] : nextSteps(object)).map((step) => `  fix: ${nextStepText(step)}`),
  ];
  return lines.filter((line) => line !== false).map((line) => `  ${line}`);
}
