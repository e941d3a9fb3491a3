/**
 * The search of `restore find` against that of release 0.4.0, on the same archive in a directory. The archive has
 * BELAY_BENCH_SECONDS (240) of 5,000 writes a second, and one burst of deletes.
 */
import { hash } from 'node:crypto';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { isDeepStrictEqual } from 'node:util';
import { type Document, Long, ObjectId, Timestamp, UUID } from 'mongodb';
import { Scan } from '../src/backup/search/scan.ts';
import { directoryFiles, type StorageFiles } from '../src/backup/storage/files.ts';
import { SECOND } from '../src/base/units.ts';
import { scratch } from '../test/support/agent/scratch.ts';
import { releasedModule } from '../test/support/release.ts';
import { finishScan, HISTORY_PASSWORD, historyQuery, saveHistory } from '../test/support/savedHistory.ts';
import { type BenchResult, compared, load, measured, none } from './lib.ts';

export const name = 'find';
export const withoutMongodb = true;

const SECONDS = Number(process.env['BELAY_BENCH_SECONDS'] ?? 240);
const WRITES_PER_SECOND = 5_000;
const COLLECTIONS = Array.from({ length: 20 }, (_, index) => ({ ns: `shop.orders${index}`, ui: new UUID() }));
const SESSION = { lsid: { id: new UUID(), uid: hash('sha256', 'user', 'buffer') }, txnNumber: Long.ONE };
const STATEMENT = { stmtId: 0, prevOpTime: { ts: new Timestamp(0n), t: Long.NEG_ONE } };

/** Retryable inserts, updates and deletes in the ratio 4:4:1, each in another collection than the one before. */
function writeOf(n: number): Document {
  const [_id, token, target] = [new ObjectId(), hash('sha512', String(n), 'base64'), COLLECTIONS[n % 20]];
  const order = { _id, token, status: 'new', lines: [1, 2].map((line) => ({ product: n * line, line })) };
  const change = [
    { op: 'i', ...target, o: order, o2: { _id } },
    { op: 'u', ...target, o: { $v: 2, diff: { u: { token } } }, o2: { _id } },
    { op: 'd', ...target, o: { _id } },
  ][Math.floor((n % 9) / 4)];
  return { ...SESSION, ...change, ...STATEMENT };
}

function writesAt(second: number): readonly Document[] {
  const isMistake = (index: number): boolean => second === SECONDS - 10 && index < 500;
  return Array.from({ length: WRITES_PER_SECOND }, (_, index) =>
    isMistake(index)
      ? { op: 'd', ...COLLECTIONS[0], o: { _id: index } }
      : writeOf(second * WRITES_PER_SECOND + index),
  );
}

async function search(Version: typeof Scan, files: StorageFiles) {
  const query = historyQuery(['rs'], SECONDS);
  const delay = monitorEventLoopDelay({ resolution: 1 });
  const [began, cpuBefore] = [performance.now(), process.cpuUsage()];
  delay.enable();
  const { writes } = await finishScan(new Version(query, HISTORY_PASSWORD), files, query);
  delay.disable();
  const { user, system } = process.cpuUsage(cpuBefore);
  return {
    writes: writes.map(({ sweep: _, ...write }) => write),
    rate: (SECONDS * WRITES_PER_SECOND * SECOND) / (performance.now() - began),
    cpuMillis: (user + system) / 1_000,
    longestPause: delay.max / 1e6,
  };
}

export async function run(): Promise<readonly BenchResult[]> {
  const released = await releasedModule<{ Scan: typeof Scan }>('0.4.0', 'src/backup/search/scan.ts');
  const directory = scratch();
  try {
    const files = directoryFiles(directory.path, new AbortController().signal);
    await saveHistory(files, 'rs', writesAt, { seconds: SECONDS, segmentSeconds: 10 });
    const [own, old] = [await search(Scan, files), await search(released.Scan, files)];
    const detail = { cpuMillis: own.cpuMillis, baselineCpuMillis: old.cpuMillis, load: load() };
    const hasSameFindings = own.writes.length > 0 && isDeepStrictEqual(own.writes, old.writes);
    return [
      compared('find: entries a second', own.rate, '1/s', old.rate, { ratioAtLeast: 4, detail }),
      none('find: other findings than release 0.4.0', hasSameFindings ? 0 : 1, { found: own.writes.length }),
      measured('find: longest pause of the event loop', own.longestPause, 'ms', {
        detail: { baseline: old.longestPause },
      }),
    ];
  } finally {
    directory.remove();
  }
}
