/** Measures a member's use of the kernel's limits. A limit that cannot be read is left out. */
import { accessSync, constants, statfsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { attempt } from '../../../base/attempt.ts';
import { MIB } from '../../../base/units.ts';
import type { LimitName } from '../../../model/mongodb/limits.ts';
import type { ClientCount } from '../../../protocol/facts.ts';
import { groupsOf, kernelValue } from '../../../system/memory.ts';
import { readKernelFile } from '../../../system/procfs.ts';

export interface Usage {
  readonly name: LimitName;
  readonly used: number;
  readonly max: number;
}

const NEARLY_FULL = 0.05;

type Read = typeof readKernelFile;

export const shareOf = ({ used, max }: Usage): number => used / max;

/** The fullest of several limits on one thing, each given as its use and its value. */
export const tightest = (
  name: LimitName,
  ...limits: readonly (readonly [unknown, unknown])[]
): readonly Usage[] =>
  limits
    .map(([used, max]) => ({ name, used: Number(used ?? Number.NaN), max: Number(max) }))
    .filter(({ used, max }) => used >= 0 && max > 0)
    .sort((a, b) => shareOf(b) - shareOf(a))
    .slice(0, 1);

/** NaN if it is unlimited. */
export const softLimit = (
  pid: number,
  name: 'open files' | 'processes',
  read: Read = readKernelFile,
): number => Number(new RegExp(`^Max ${name} +(\\d+)`, 'm').exec(read(`/proc/${pid}/limits`) ?? '')?.[1]);

const readLarge = (path: string): Promise<string> => readFile(path, 'latin1').catch(() => '');

export async function processUsage(pid: number, read: Read = readKernelFile): Promise<readonly Usage[]> {
  const status = read(`/proc/${pid}/status`);
  const threads = kernelValue(status, 'Threads') ?? 0;
  const [hostFiles, , maxHostFiles] = read('/proc/sys/fs/file-nr')?.split('\t') ?? [];
  return [
    ...(await openFiles(pid, status, read)),
    ...tightest('HostOpenFiles', [hostFiles, maxHostFiles]),
    ...tasks(pid, status, read),
    ...(await memoryMaps(pid, threads, read)),
    ...memory(pid, status, read),
  ];
}

/** Listing many files is slow, so the size of the process's table of files stands in while that is far from the limit. */
async function openFiles(pid: number, status: string | null, read: Read): Promise<readonly Usage[]> {
  const max = softLimit(pid, 'open files', read);
  const slots = kernelValue(status, 'FDSize') ?? max;
  const used = slots <= max / 2 ? slots : (await readdir(`/proc/${pid}/fd`).catch(() => null))?.length;
  return tightest('OpenFiles', [used, max]);
}

/** The limit on processes counts all those of the user, of which only this one is known. It does not apply to root. */
function tasks(pid: number, status: string | null, read: Read): readonly Usage[] {
  const isRoot = /^Uid:\s+0\s/m.test(status ?? '');
  const onHost = /\/(\d+)/.exec(read('/proc/loadavg') ?? '')?.[1];
  return tightest(
    'Threads',
    ...groupsOf(pid, read, 'pids').map(
      (group) => [read(`${group}/pids.current`), read(`${group}/pids.max`)] as const,
    ),
    [kernelValue(status, 'Threads'), isRoot ? null : softLimit(pid, 'processes', read)],
    [onHost, read('/proc/sys/kernel/threads-max')],
    [onHost, read('/proc/sys/kernel/pid_max')],
  );
}

/** Reading the maps delays the process, so they are counted only once its threads' stacks take half of the limit. */
async function memoryMaps(pid: number, threads: number, read: Read): Promise<readonly Usage[]> {
  const max = Number(read('/proc/sys/vm/max_map_count'));
  const stacks = 2 * threads;
  const used = stacks < max / 2 ? stacks : (await readLarge(`/proc/${pid}/maps`)).split('\n').length - 1;
  return tightest('MemoryMaps', [used, max]);
}

/** Only the process's own memory counts, because a job beside it may use the rest and is killed first. */
function memory(pid: number, status: string | null, read: Read): readonly Usage[] {
  const limits = groupsOf(pid, read).map(
    (group) => read(`${group}/memory.max`) ?? read(`${group}/memory.limit_in_bytes`),
  );
  const inMib = (bytes: unknown): number => Math.round(Number(bytes) / MIB);
  const used = inMib(kernelValue(status, 'RssAnon'));
  const total = kernelValue(read('/proc/meminfo'), 'MemTotal');
  return tightest('Memory', ...[...limits, total].map((limit) => [used, inMib(limit)] as const));
}

/** XFS makes inodes from free space, so a nearly full disk, which has its own warning, also seems to lack inodes. */
export function inodeUsage(dataPath: string): readonly Usage[] {
  const { files = 0, ffree = 0, blocks = 0, bfree = 0 } = attempt(() => statfsSync(dataPath), null) ?? {};
  return bfree < blocks * NEARLY_FULL ? [] : tightest('Inodes', [files - ffree, files]);
}

export function isReadOnly(dataPath: string): boolean {
  try {
    accessSync(dataPath, constants.W_OK);
    return false;
  } catch (failure) {
    return (failure as NodeJS.ErrnoException).code === 'EROFS';
  }
}

/** An established connection: its local port and its peer's address. */
const CONNECTION = /^ *\d+: \w+:(\w{4}) (\w+):\w{4} 01 /gm;

/** The kernel writes each 32 bits of an address in the machine's byte order, which is little-endian for MongoDB. */
function addressOf(hex: string): string {
  const bytes = Buffer.from(hex, 'hex').swap32();
  if (bytes.length === 4) return bytes.join('.');
  return new URL(`http://[${bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:')}]`).hostname;
}

/** The clients of a server that cannot be asked, largest first. */
export async function connectedClients(pid: number, port: number): Promise<readonly ClientCount[]> {
  const tables = await Promise.all(['tcp', 'tcp6'].map((table) => readLarge(`/proc/${pid}/net/${table}`)));
  const peers = [...tables.join('').matchAll(CONNECTION)].flatMap(([, local = '', peer = '']) =>
    Number.parseInt(local, 16) === port ? peer : [],
  );
  return [...Map.groupBy(peers, (peer) => peer)]
    .map(([peer, { length }]) => ({ address: addressOf(peer), connections: length }))
    .sort((a, b) => b.connections - a.connections);
}
