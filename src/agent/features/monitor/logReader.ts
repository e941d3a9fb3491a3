/**
 * Reads whole lines from a log and its rotated files. A file is identified by its first line, which has a timestamp, so
 * a cursor survives renames and restarts. Reads are synchronous, so that the agent cannot rotate between them.
 */
import { createHash } from 'node:crypto';
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { type Bytes, KIB, MIB, type Millis } from '../../../base/units.ts';
import { logTime } from '../../../protocol/logEntry.ts';
import { LOG_CURSOR, type LogPage, type LogRange, MAX_LOG_LINES } from '../../../protocol/monitor.ts';
import { LOGS_KEPT } from '../../../system/logRotation.ts';

const PAGE: Bytes = MIB;
/** Covers the timestamp. */
const HEAD: Bytes = 64;
/** Holds a whole entry. */
const PROBE: Bytes = 64 * KIB;
const NEWLINE = 0x0a;
/** The cursor before the oldest line. */
export const LOG_START = '0-0';

interface LogFile {
  readonly path: string;
  readonly id: string;
  readonly size: Bytes;
}

/** The lines after `cursor`, or else the last `tail` lines. They are not redacted. */
export function readLog(log: string, tail: number, cursor: string | null): LogPage {
  const files = logFiles(log);
  if (cursor === null) return lastLines(files, tail);
  const [, id, offset] = LOG_CURSOR.exec(cursor) ?? [];
  const age = cursor === LOG_START ? files.length - 1 : files.findIndex((file) => file.id === id);
  const file = files[age];
  if (file === undefined || Number(offset) > file.size)
    return { ...lastLines(files, tail), gap: cursor !== LOG_START };
  const page = linesFrom(file, Number(offset));
  const newer = files[age - 1];
  return page.more || newer === undefined ? page : { ...page, cursor: `${newer.id}-0`, more: true };
}

/** The lines from `since` to `until`, oldest first. They are not redacted. */
export function readLogRange(log: string, { since, until, cursor }: LogRange): LogPage {
  const requested = readLog(log, 0, cursor ?? cursorAt(logFiles(log), since));
  // The files that remain are all newer than the one that is gone.
  const page = requested.gap ? { ...readLog(log, 0, LOG_START), gap: true } : requested;
  const end = until === null ? -1 : page.lines.findIndex((line) => (logTime(line) ?? until) > until);
  return end < 0 ? page : { ...page, lines: page.lines.slice(0, end), more: false };
}

/** The position of the first entry at or after `time`, found by bisection. */
function cursorAt(files: readonly LogFile[], time: Millis): string {
  const startsBefore = (file: LogFile, offset: Bytes): boolean => {
    const { lines } = wholeLines(file, offset, Math.min(file.size, offset + PROBE), 20);
    return (lines.map(logTime).find((at) => at !== null) ?? time) < time;
  };
  const file = files.find((each) => startsBefore(each, 0));
  if (file === undefined) return LOG_START;
  let [low, high] = [0, file.size];
  while (high - low > PROBE) {
    const middle = Math.floor((low + high) / 2);
    if (startsBefore(file, middle)) low = middle;
    else high = middle;
  }
  const end = Math.min(file.size, low + PAGE);
  const { lines } = wholeLines(file, low, end, Number.POSITIVE_INFINITY);
  const first = lines.findIndex((line) => (logTime(line) ?? 0) >= time);
  return `${file.id}-${wholeLines(file, low, end, first < 0 ? lines.length : first).next}`;
}

/** Newest first: once a file has a line, the size of the previous one is final. */
export function logFiles(log: string): readonly LogFile[] {
  const rotated = Array.from({ length: LOGS_KEPT }, (_, index) => `${log}.${index + 1}`);
  return [log, ...rotated].flatMap((path) => {
    const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
    if (size === 0) return [];
    const head = readBytes(path, 0, HEAD);
    const length = head.indexOf(NEWLINE) + 1 || HEAD;
    if (head.length < length) return [];
    return {
      path,
      size,
      id: createHash('sha256').update(head.subarray(0, length)).digest('hex').slice(0, 16),
    };
  });
}

function linesFrom(file: LogFile, offset: Bytes): LogPage {
  const end = Math.min(file.size, offset + PAGE);
  const { lines, next } = wholeLines(file, offset, end, MAX_LOG_LINES);
  const more = end < file.size || lines.length === MAX_LOG_LINES;
  if (more && next === offset)
    return {
      lines: [`(omitted a line of over ${PAGE / MIB} MiB)`],
      cursor: `${file.id}-${end}`,
      more,
      gap: false,
    };
  return { lines, cursor: `${file.id}-${next}`, more, gap: false };
}

function lastLines(files: readonly LogFile[], count: number): LogPage {
  let lines: string[] = [];
  let cursor: string | undefined;
  let budget = PAGE;
  for (const file of files) {
    const read = wholeLines(file, Math.max(0, file.size - budget), file.size, Number.POSITIVE_INFINITY);
    cursor ??= `${file.id}-${read.next}`;
    lines = read.lines.concat(lines);
    budget -= file.size;
    if (budget <= 0 || lines.length >= count) break;
  }
  return {
    lines: count === 0 ? [] : lines.slice(-count),
    cursor: cursor ?? LOG_START,
    more: false,
    gap: false,
  };
}

/** Skips a line that begins before `start`: without its field names, it could not be redacted. */
function wholeLines(
  { path }: LogFile,
  start: Bytes,
  end: Bytes,
  limit: number,
): { lines: string[]; next: Bytes } {
  const base = Math.max(0, start - 1);
  const bytes = readBytes(path, base, end - base);
  const lines: string[] = [];
  let at = start === 0 ? 0 : bytes.indexOf(NEWLINE) + 1 || bytes.length;
  while (lines.length < limit) {
    const newline = bytes.indexOf(NEWLINE, at);
    if (newline < 0) break;
    lines.push(bytes.toString('utf8', at, newline));
    at = newline + 1;
  }
  return { lines, next: base + at };
}

export function readBytes(path: string, position: Bytes, length: Bytes): Buffer {
  const descriptor = openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(length);
    return bytes.subarray(0, readSync(descriptor, bytes, 0, length, position));
  } finally {
    closeSync(descriptor);
  }
}
