/** One workload of `internals.ts` in a process of its own. It first takes one private interface away from Node or the driver. */
import { createRequire, syncBuiltinESMExports } from 'node:module';
import v8 from 'node:v8';
import { MongoClient } from 'mongodb';
import type { StorageFiles } from '../src/backup/storage/files.ts';

export interface Task {
  readonly workload: keyof typeof WORKLOADS;
  readonly without: keyof typeof REMOVALS;
  readonly uri: string;
  readonly ca: string;
  /** Has an archive of the server's oplog, unless the workload is `upload`. */
  readonly directory: string;
}

const driver = (file: string) => createRequire(import.meta.url)(`mongodb/lib/cmap/${file}.js`);

const REMOVALS = {
  nothing: () => {},
  collections: () => Object.assign(globalThis, { gc: () => {} }),
  heapGrowth: () => Object.assign(v8, { setFlagsFromString: () => {} }),
  zlibFields: () => {
    const { assign } = Object;
    Object.assign = (target: object, ...sources: object[]) =>
      '_outBuffer' in target ? target : assign(target, ...sources);
  },
  cursorReply: () =>
    Object.assign(driver('wire_protocol/responses').CursorResponse.prototype, { toBytes: undefined }),
  documentSequence: () => Object.assign(driver('commands'), { DocumentSequence: undefined }),
};

const task: Task = JSON.parse(process.argv[2] ?? '');
REMOVALS[task.without]();
syncBuiltinESMExports();

// The heap has the agent's size, which decides what a full collection costs.
await import('../src/agent/index.ts');
const { commitPoint, findPosition } = await import('../src/agent/features/backup/archive/source.ts');
const { uploadOplog } = await import('../src/agent/features/backup/archive/upload.ts');
const { segmentBatches } = await import('../src/backup/archive/frames.ts');
const { ArchiveKeys } = await import('../src/backup/archive/keys.ts');
const { ArchiveWriter } = await import('../src/backup/archive/writer.ts');
const { directoryFiles } = await import('../src/backup/storage/files.ts');
const { secret } = await import('../src/base/secret.ts');
const { readChecksum } = await import('../src/collections/checksum.ts');
const { rawBatches } = await import('../src/collections/cursor.ts');
const { insertOf } = await import('../src/collections/write.ts');
const { limitHeapGrowth } = await import('../src/internals/v8.ts');

const member = await new MongoClient(task.uri, { ca: task.ca }).connect();
const db = member.db('shop');
const files: StorageFiles = directoryFiles(task.directory, new AbortController().signal);
const keys = new ArchiveKeys('rs', secret('password'));
const writer = new ArchiveWriter(keys);
const segments = await writer.listAll(files);

const WORKLOADS = {
  async upload(): Promise<void> {
    const upload = { writer, files, member, peers: () => [], sharded: false, uploaded: async () => true };
    // The first call only begins the timeline.
    await uploadOplog({
      ...upload,
      readConcern: 'local',
      until: (await findPosition(member, await secondEntry()))!,
    });
    await uploadOplog({ ...upload, readConcern: 'local', until: await commitPoint(member) });
  },
  async read(): Promise<void> {
    for (const segment of segments) for await (const _ of segmentBatches(files, keys, segment, 0n));
  },
  /** Like the control plane, which keeps replacing the statuses in its cache. */
  async cache(): Promise<void> {
    limitHeapGrowth();
    const status = (n: number): string =>
      JSON.stringify(Array.from({ length: 100 }, (_, i) => ({ name: `member-${n}-${i}`, term: n })));
    const statuses: unknown[] = [];
    for (let n = 0; n < 60_000; n++) {
      statuses[n % 10_000] = JSON.parse(status(n));
      if (n % 100 === 0) sample();
    }
  },
  verify: () => readChecksum({ db, name: 'orders', access: {} }, () => {}),
  async copy(): Promise<void> {
    for await (const batch of rawBatches(db, { find: 'orders', limit: 50_000 }))
      await member.db('local').command({ insert: 'copy', ...insertOf(batch) });
    await member.db('local').dropCollection('copy');
  },
};

async function secondEntry() {
  const entry = await member.db('local').collection('oplog.rs').findOne({ ns: 'shop.orders' });
  return { ts: entry?.['ts'].toBigInt(), term: 1n };
}

const before = process.cpuUsage();
let peakBytes = 0;
const sample = (): void => {
  peakBytes = Math.max(peakBytes, process.memoryUsage.rss());
};
const timer = setInterval(sample, 20);
await WORKLOADS[task.workload]();
sample();
clearInterval(timer);
const { user, system } = process.cpuUsage(before);
console.log(JSON.stringify({ cpuMillis: (user + system) / 1_000, peakBytes }));
await member.close();
