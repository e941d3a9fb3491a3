/** Helpers for tests of snapshots on real restic. */
import { randomBytes } from 'node:crypto';
import { existsSync, globSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runRestic } from '../../src/backup/snapshots/cli.ts';
import { secret } from '../../src/base/secret.ts';
import { MIB } from '../../src/base/units.ts';
import type { MemberStatus } from '../../src/model/kinds/mongodbStatus.ts';
import type { StorageTarget } from '../../src/protocol/storage.ts';
import type { Database, Fields } from './database.ts';
import { resticBuild } from './restic.ts';
import { commandOf, kill, type Stack } from './stack.ts';

export const SNAPSHOT = { type: 'snapshot' };
export const PASSWORD = 'a password for the snapshots';
export const ENCRYPTION: Fields = { encryption: { passwordSecretKeyRef: { name: 'snapshot-password' } } };

export const applyPassword = (stack: Stack, password = PASSWORD, annotations?: Fields): Promise<unknown> =>
  stack.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'snapshot-password', annotations },
    stringData: { password },
  });

export const REPLACE_PASSWORD: Fields = { 'belay.dev/replace-password': 'true' };

/** Stores a password that the snapshots do not open with. */
export const forcePassword = (stack: Stack, password: string): Promise<unknown> =>
  applyPassword(stack, password, REPLACE_PASSWORD);

function belongsTo(stack: Stack | string, pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'utf8').includes(
      typeof stack === 'string' ? stack : `RESTIC_CACHE_DIR=${stack.dir}/`,
    );
  } catch {
    return false;
  }
}

const processes = (): readonly number[] => readdirSync('/proc').map(Number).filter(Number.isInteger);

/** The restic processes of a stack, or with a text in their environment, that have an argument that begins with this text. */
export const resticProcesses = (stack: Stack | string, argument = ''): readonly number[] =>
  processes().filter((pid) => {
    const [program = '', ...args] = commandOf(pid);
    return (
      program.endsWith('/restic') && args.some((arg) => arg.startsWith(argument)) && belongsTo(stack, pid)
    );
  });

/** The spools and local copies of snapshots on a stack's hosts. */
export const spools = (stack: Stack): readonly string[] =>
  globSync(`${stack.dir}/agent-*/volumes/*/snapshot-{spool,copy}`);

/** Suspends the next such process once `ready` holds, and returns its id. restic needs half a second to derive its key. */
export async function suspendRestic(
  stack: Stack,
  argument: string,
  ready = (): boolean => true,
  owner: Stack | string = stack,
): Promise<number> {
  const deadline = Date.now() + stack.patience;
  for (; Date.now() < deadline; await sleep(20)) {
    const [pid] = resticProcesses(owner, argument);
    if (pid === undefined) continue;
    while (commandOf(pid).length > 1 && !ready()) await sleep(2);
    kill(pid, 'SIGSTOP');
    return pid;
  }
  throw new Error(`restic did not run with ${argument}`);
}

interface HeldPass {
  readonly pid: number;
  /** The directory of the member's volume. */
  readonly volume: string;
  /** Below it, the files that exist once the process waits for the hold, and once the hold has begun. */
  readonly marks: readonly [string, string];
}

/** The process that reads a member's files during the hold: the second pass of a local copy, or restic with a spool. */
function heldPassOf(pid: number): HeldPass | [] {
  const args = commandOf(pid).filter(Boolean);
  // If it were suspended this early, it would outlive its agent.
  if (args[0]?.endsWith('/setpriv')) return [];
  if (args.at(-3)?.includes('/copyFiles.') && args.at(-2) === 'second')
    return { pid, volume: dirname(args.at(-1)!), marks: ['.', 'snapshot-copy/second.json'] };
  const data = args.includes('--verbose=2') && args.slice(1).find((arg) => /^\.?\//.test(arg));
  return data
    ? { pid, volume: dirname(data.replace(/^\./, '')), marks: ['snapshot-spool', 'snapshot-spool/packs'] }
    : [];
}

/** Suspends that process of the next snapshot while it waits for the hold, and returns its id once the hold has begun. */
export async function suspendHold(stack: Stack, volumes: readonly string[] = [stack.dir]): Promise<number> {
  const deadline = Date.now() + stack.patience;
  for (; Date.now() < deadline; await sleep(10)) {
    const pass = processes()
      .flatMap(heldPassOf)
      .find(({ volume }) => volumes.some((prefix) => volume.startsWith(prefix)));
    if (pass === undefined) continue;
    const { pid, volume, marks } = pass;
    const reaches = async (mark: string): Promise<boolean> => {
      while (commandOf(pid).length > 1 && !existsSync(`${volume}/${mark}`)) await sleep(5);
      return commandOf(pid).length > 1;
    };
    if (!(await reaches(marks[0]))) continue;
    kill(pid, 'SIGSTOP');
    if (await reaches(marks[1])) return pid;
  }
  throw new Error('no snapshot held its member');
}

/** Only a clone or a local copy is given as a relative path. */
export const CLONE_PASS = './';

export const lockedMembers = async (
  database: Database,
  filter: Partial<MemberStatus> = {},
): Promise<number> =>
  (await database.commandOnEach({ currentOp: 1, opid: null }, filter)).filter((reply) => reply['fsyncLock'])
    .length;

/** Each is half a MiB that cannot be compressed. */
export const addBlobs = (database: Database, count: number): Promise<unknown> =>
  database.withClient((client) =>
    client
      .db('live')
      .collection('blobs')
      .insertMany(Array.from({ length: count }, () => ({ data: randomBytes(MIB / 2) }))),
  );

/** Shrinks the oplogs to their minimum of 990 MiB. */
export const shrinkOplogs = (database: Database): Promise<unknown> =>
  database.commandOnEach({ replSetResizeOplog: 1, size: 990 });

/** Writes 10 MiB of oplog at a time, which take little room on disk. */
export const fillOplog = (database: Database, done: () => Promise<boolean>): Promise<void> =>
  database.withClient(async (client) => {
    const filler = client.db('live').collection<{ _id: number; text: string }>('filler');
    for (let n = 0; !(await done()); n++)
      await filler.replaceOne({ _id: 0 }, { text: String(n % 10).repeat(10 * MIB) }, { upsert: true });
  });

/** Reads a whole repository. Throws unless it is intact. */
export const checkRepository = (stack: Stack, storage: StorageTarget): Promise<void> =>
  ownRestic(stack, storage, ['check', '--no-lock', '--read-data']);

/** Runs restic as a user would, beside Belay. */
export async function ownRestic(
  stack: Stack,
  storage: StorageTarget,
  args: readonly string[],
): Promise<void> {
  const restic = {
    build: await resticBuild(),
    storage,
    password: secret(PASSWORD),
    workDirectory: `${stack.dir}-restic`,
  };
  await runRestic(restic, args, { signal: AbortSignal.timeout(stack.patience) }).finally(() =>
    rmSync(restic.workDirectory, { recursive: true, force: true }),
  );
}
