/**
 * While a rehearsal samples, mongod also logs the sampled commands, with their values. They must not leave the host, and
 * they are no slow queries. The log itself shows when: mongod records each change of a profiler filter.
 */
import { type Bytes, KIB, MIB, type Millis, SECOND } from '../../../base/units.ts';
import { logTime } from '../../../protocol/logEntry.ts';
import { logFiles, readBytes } from '../monitor/logReader.ts';
import { LEASE_PREFIX, type SamplingWindow, windowsIn } from './lease.ts';

const MAX_LOGS = 256;
const CHUNK: Bytes = MIB;
/** Longer than an entry about the profiler's settings. */
const OVERLAP: Bytes = 32 * KIB;
/** An entry is written a moment after the filter has admitted it. */
const DELAY: Millis = 5 * SECOND;
/** In 8.3, the filter also admits queries that are still running. */
const SLOW_ENTRY = /"msg":"Slow (in-progress )?query"/;
const SETTINGS_CHANGED = /^[^[]{0,120}"id":48742,/;

interface Scan {
  /** How much of each file has been read, by its id. */
  sizes: ReadonlyMap<string, Bytes>;
  readonly windows: SamplingWindow[];
}

const scans = new Map<string, Scan>();

/** Oldest first. Reads only what is new since the last call, and decodes only the lines that it needs. */
export function samplingWindows(log: string): readonly SamplingWindow[] {
  if (!scans.has(log) && scans.size >= MAX_LOGS) scans.clear();
  const scan: Scan = scans.get(log) ?? { sizes: new Map(), windows: [] };
  scans.set(log, scan);
  const files = logFiles(log).toReversed();
  for (const { path, id, size } of files) {
    for (let offset = scan.sizes.get(id) ?? 0; offset < size; offset += CHUNK) {
      const start = Math.max(0, offset - OVERLAP);
      const bytes = readBytes(path, start, Math.min(size, offset + CHUNK) - start);
      for (const line of linesWithLease(bytes))
        if (SETTINGS_CHANGED.test(line)) for (const window of windowsIn(line)) add(scan.windows, window);
    }
  }
  scan.sizes = new Map(files.map(({ id, size }) => [id, size]));
  return scan.windows;
}

function* linesWithLease(bytes: Buffer): Generator<string> {
  for (let at = bytes.indexOf(LEASE_PREFIX); at >= 0;) {
    const end = bytes.indexOf('\n', at);
    if (end < 0) return;
    yield bytes.toString('utf8', bytes.lastIndexOf('\n', at) + 1, end);
    at = bytes.indexOf(LEASE_PREFIX, end);
  }
}

function add(windows: SamplingWindow[], window: SamplingWindow): void {
  const at = windows.findLastIndex(({ since, until }) => window.since <= until && window.until >= since);
  const known = windows[at];
  if (known === undefined) windows.push(window);
  else
    windows[at] = {
      since: Math.min(known.since, window.since),
      until: Math.max(known.until, window.until),
      slowms: Math.max(known.slowms, window.slowms),
    };
}

/** The server's own counters come last, after any field of the command with the same name. */
function duration(line: string): Millis {
  const [, working, total] =
    /(?:"workingMillis":(\d+),)?"durationMillis":(\d+)\}(?!.*"durationMillis":)/.exec(line) ?? [];
  return Number(working ?? total ?? 0);
}

/** Removes the entries that are in the log only because they were sampled. */
export function withoutSamples(log: string, lines: readonly string[]): string[] {
  let windows: readonly SamplingWindow[] | undefined;
  return lines.filter((line) => {
    const at = SLOW_ENTRY.test(line) ? logTime(line) : null;
    if (at === null) return true;
    windows ??= samplingWindows(log);
    return !windows.some(
      ({ since, until, slowms }) => at >= since && at <= until + DELAY && duration(line) < slowms,
    );
  });
}
