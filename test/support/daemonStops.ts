/** Stops and starts a daemon that has an agent, under a writer and during its jobs. Use it in `isolated`. */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from 'mongodb';
import { expect, onTestFailed, onTestFinished, vi } from 'vitest';
import { attempt } from '../../src/base/attempt.ts';
import { makeRng } from '../../src/base/rng.ts';
import { secret } from '../../src/base/secret.ts';
import { objectPath } from '../../src/cli/core/connection/client.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { TestClient } from './apiClient.ts';
import { archivedWrites, windowPolicy } from './archive.ts';
import { documentOf } from './backups.ts';
import { NEUTRAL_CATALOG } from './catalog.ts';
import { AS_USER, IMAGE, mount, mountCheckout, ownedDirectory } from './container.ts';
import type { Fields } from './database.ts';
import { untilIdle } from './idle.ts';
import { MONGODB_7, MONGODB_DIR } from './mongodb.ts';
import { createNetwork } from './namespaces.ts';
import { resticBuild } from './restic.ts';
import { ENCRYPTION, PASSWORD } from './snapshots.ts';
import { BELAY, commandOf, kill, PATIENCE, ROOT } from './stack.ts';

const restic = await resticBuild();
const rng = makeRng(Number(process.env['BELAY_SEED'] ?? 1));
export const [DATA, BACKUPS, TMP, API] = ['/run/data', '/run/backups', '/run/tmp', 'http://127.0.0.1:7717'];
export const AGENT = `${DATA}/agent`;
export const EXECUTABLE = path.join(IMAGE.belay, path.relative(ROOT, BELAY));
export const NODE = path.join(IMAGE.belay, path.relative(ROOT, process.execPath));
export const SLOW = { timeout: 900_000 };
const mongodbResourceRef = { name: 'shop' };

export const SPEC = {
  type: 'ReplicaSet',
  members: 1,
  version: MONGODB_7,
  maintenance: { interruption: 'Allowed' },
  security: { tls: { mode: 'disabled' } },
  additionalMongodConfig: { setParameter: { minSnapshotHistoryWindowInSeconds: 0 } },
  ...windowPolicy('disk', { archiveInterval: '5s' }),
};
export const STORAGE = [
  {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'snapshot-password' },
    stringData: { password: PASSWORD },
  },
  documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: BACKUPS, ...ENCRYPTION }),
];

export interface Daemon {
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** It is process 1, whose end kills all others. */
  readonly isContainer?: boolean;
  /** Every second orderly stop is announced as a shutdown of the machine. */
  readonly isService?: boolean;
}

export const eventually = <T>(check: () => T | Promise<T>, interval = 500) =>
  vi.waitFor(check, { timeout: PATIENCE / 2, interval });
const api = () => new TestClient(API, secret(fs.readFileSync(`${DATA}/server/admin.token`, 'utf8').trim()));
export const apply = (body: Fields) => api().request('POST', '/api/v1/apply', { body });
export const database = () => api().get(objectPath('mongodb', 'default', 'shop'));
export const idle = () => untilIdle({ name: 'shop', stack: { dir: DATA, server: { api: api() } } });

export async function connect(user: string): Promise<MongoClient> {
  const route = `${objectPath('mongodb', 'default', 'shop')}/connection`;
  const { connectionString } = await api().request<{ connectionString: string }>('POST', route, {
    body: { user },
  });
  const client = await MongoClient.connect(connectionString, { heartbeatFrequencyMS: 1_000 });
  onTestFinished(() => client.close());
  return client;
}

/** The processes of the daemons' user, each as its pid and command line. */
export const processes = (): readonly string[] =>
  fs
    .readdirSync('/proc')
    .filter(
      (pid) =>
        Number(pid) > 0 &&
        attempt(() => fs.statSync(`/proc/${pid}`).uid > 0, false) &&
        commandOf(Number(pid))[0],
    )
    .map((pid) => `${pid} ${commandOf(Number(pid)).join(' ')}`);
export const isMember = (process: string) => process.includes('/mongod.conf');

function killAll(): void {
  for (const process of processes()) kill(Number.parseInt(process, 10));
}

const leftovers = (): readonly string[] =>
  fs.globSync([
    `${AGENT}/{trash/*,storage-tests.json,services/*/pbm/fsync-lock,volumes/*/recovery/*,volumes/*/snapshot-clone,volumes/*/snapshot-copy}`,
    `${BACKUPS}/{.belay-check-*,**/*.tmp,**/restic/locks/*}`,
    `${TMP}/belay-{check,rclone}-*`,
  ]);

export function start({ command, env, isContainer }: Daemon): ChildProcess {
  const [program = '', ...args] = [
    ...(isContainer ? ['unshare', '--pid', '--fork', '--mount-proc'] : []),
    ...AS_USER,
    ...command,
  ];
  const output = fs.openSync('/run/daemons.log', 'a');
  const child = spawn(program, args, {
    cwd: '/',
    stdio: ['ignore', output, output],
    env: {
      ...{
        PATH: `${IMAGE.bin}:${path.dirname(NODE)}:/usr/bin:/bin`,
        HOME: TMP,
        TMPDIR: TMP,
        NODE_COMPILE_CACHE: TMP,
      },
      ...{ BELAY_INSTALL_DIR: IMAGE.mongodb, BELAY_INSTALL_SOURCES: 'none', BELAY_CATALOG: NEUTRAL_CATALOG },
      BELAY_QUIESCE_MILLIS: '0',
      BELAY_TEST_PERIODS: process.env['BELAY_TEST_PERIODS'],
      ...env,
    },
  });
  fs.closeSync(output);
  return child;
}

/** Returns the exit code. */
export async function stop(
  { isContainer }: Daemon,
  child: ChildProcess,
  signals: readonly NodeJS.Signals[],
): Promise<unknown> {
  const pid = isContainer
    ? fs.readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8')
    : child.pid;
  expect(Number(pid)).toBeGreaterThan(0);
  for (const signal of signals) process.kill(Number(pid), signal);
  return (await once(child, 'exit'))[0];
}

const request = (kind: string, spec: Fields) =>
  api().request('POST', objectPath(`${kind.toLowerCase()}s`, 'default'), {
    body: documentOf(kind, `requested-${Date.now()}`, { mongodbResourceRef, ...spec }),
  });
const untilRunning = (pattern: RegExp) =>
  eventually(() => expect(processes().join('\n')).toMatch(pattern), 100);

/** Each returns while its work is running. */
export const MOMENTS = {
  async snapshot() {
    await request('Backup', { type: 'snapshot' });
    const isLocked = () => expect(fs.globSync(`${AGENT}/services/*/pbm/fsync-lock`)).not.toEqual([]);
    await (rng.chance(0.5) ? untilRunning(/restic .* backup /) : eventually(isLocked, 5));
    await sleep(rng.below(1_000));
  },
  async proof() {
    // An interrupted proof is postponed, but that of a new snapshot is not.
    await request('Backup', { type: 'snapshot' });
    await untilRunning(/scratch\.conf/);
    await sleep(rng.below(1_000));
  },
  async compaction() {
    const [admin, monitor] = [await connect('databaseAdmin'), await connect('clusterMonitor')];
    const events = admin.db('shop').collection('events');
    await events.insertMany(Array.from({ length: 60 }, (_, n) => ({ n, data: randomBytes(100_000) })));
    await (await connect('clusterAdmin')).db('admin').command({ fsync: 1 });
    await events.deleteMany({ n: { $lt: 58 } });
    await request('Operation', { type: 'Compact', collections: ['shop.events'] });
    const filter = { currentOp: 1, 'command.compact': 'events' };
    await eventually(
      async () => expect((await monitor.db('admin').command(filter))['inprog']).not.toEqual([]),
      10,
    );
  },
  any: () => sleep(rng.below(5_000)),
};

export async function unarchived(writer: MajorityWriter): Promise<readonly string[]> {
  const [directory = ''] = fs.globSync(`${BACKUPS}/default/*`);
  const archived = new Set(await archivedWrites({ type: 'filesystem', path: directory }, 'shop'));
  return writer.acknowledged.filter((id) => !archived.has(id));
}

export async function startUnderWriter(daemon: Daemon) {
  onTestFailed(() => console.log(fs.readFileSync('/run/daemons.log', 'utf8').slice(-8_000)));
  onTestFinished(killAll);
  const child = start(daemon);
  await eventually(database);
  await idle();
  const writer = await MajorityWriter.start(await eventually(() => connect('databaseAdmin')), 100);
  onTestFinished(() => writer.close());
  return { child, writer };
}

type Stop = readonly [moment: keyof typeof MOMENTS, signal: 'SIGTERM' | 'SIGKILL'];

const EVERY_STOP: readonly Stop[] = (['snapshot', 'proof', 'compaction', 'any'] as const).flatMap(
  (moment) => [[moment, 'SIGTERM'] as const, [moment, 'SIGKILL'] as const],
);

/** The daemons share the jobs, so each takes some of the stops. With BELAY_ALL_STOPS=1, each takes all. */
export async function stopDuring(daemon: Daemon, ...stops: readonly Stop[]): Promise<void> {
  let { child, writer } = await startUnderWriter(daemon);
  let orderlyStops = 0;

  async function restartDuring([moment, signal]: Stop): Promise<void> {
    await MOMENTS[moment]();
    const isMachineStop = daemon.isService && signal === 'SIGTERM' && orderlyStops++ % 2 === 0;
    const stopsMember = daemon.isContainer || isMachineStop;
    const before = processes();
    const code = await stop(daemon, child, isMachineStop ? ['SIGUSR2', signal] : [signal]);
    const remaining = stopsMember ? [] : before.filter(isMember);
    await eventually(() => expect(processes()).toEqual(remaining), 100);
    if (signal === 'SIGTERM') expect(code).toBe(0);
    if (signal === 'SIGTERM' && stopsMember) expect(await unarchived(writer)).toEqual([]);
    const starts = connections();
    child = start(daemon);
    await eventually(() => expect(connections()).toBeGreaterThan(starts));
    await writer.proceeds();
  }

  for (const each of process.env['BELAY_ALL_STOPS'] ? EVERY_STOP : stops) {
    if (each[0] === 'compaction') await idle();
    await restartDuring(each);
  }
  await idle();
  await eventually(() => expect(leftovers()).toEqual([]));
  expect(await writer.stop()).toMatchObject({ lost: 0 });
  await stop(daemon, child, ['SIGTERM']);
  expect(logged(/^(?=.*recovery failed).*the agent was stopped.*/gm)).toEqual([]);
}

const logged = (pattern: RegExp): readonly string[] =>
  fs
    .globSync(['/run/daemons.log', `${DATA}/belay.log`])
    .flatMap((log) => fs.readFileSync(log, 'utf8').match(pattern) ?? []);

/** How often an agent has connected to its control plane. */
const connections = (): number => logged(/"connected"/g).length;

/** Gives the daemons' user the programs and two volumes. Returns the function that deletes the volumes. */
export function prepareMachine(): () => void {
  createNetwork();
  mountCheckout();
  mount(path.join(MONGODB_DIR, MONGODB_7), path.join(IMAGE.mongodb, MONGODB_7));
  mount(path.dirname(restic.executable), IMAGE.bin);
  ownedDirectory(TMP);
  const scratch = fs.mkdtempSync('/var/tmp/belay-daemons-');
  for (const target of [DATA, BACKUPS]) mount(ownedDirectory(fs.mkdtempSync(`${scratch}/volume-`)), target);
  return () => fs.rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
}
