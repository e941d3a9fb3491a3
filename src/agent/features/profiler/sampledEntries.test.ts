import { appendFileSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { samplingFilter } from './lease.ts';
import { withoutSamples } from './sampledEntries.ts';

const line = (at: number, id: number, msg: string, attr: object): string =>
  JSON.stringify({
    t: { $date: new Date(at).toISOString() },
    s: 'I',
    c: 'COMMAND',
    id,
    ctx: 'conn1',
    msg,
    attr,
  });
const query = (at: number, counters: object, command: object = {}): string =>
  line(at, 51803, 'Slow query', { command, ...counters });
const filter = (since: number, until: number): object =>
  samplingFilter({ since, until, slowms: 100, owner: 'a', previous: { level: 0 }, level: 1 }, {}, 1, true);

test('only the fast queries of a sampling window are withheld, also after a rotation', () => {
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-log-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const log = path.join(directory, 'mongod.log');
  const kept = [
    query(1_000, { durationMillis: 1 }),
    query(11_000, { durationMillis: 100 }),
    // A query cannot open a window.
    query(90_000, { durationMillis: 1 }, filter(0, 100_000)),
  ];
  const withheld = [
    line(10_000, 1794200, 'Slow in-progress query', { durationMillis: 14 }),
    query(10_000, { durationMillis: 99 }),
    query(12_000, { workingMillis: 2, durationMillis: 500 }),
    query(13_000, { durationMillis: 0 }, { a: { durationMillis: 500 } }),
  ];
  appendFileSync(log, `${kept.join('\n')}\n`);
  expect(withoutSamples(log, withheld)).toEqual(withheld);
  appendFileSync(
    log,
    `${line(10_000, 48742, 'Profiler settings changed', { to: filter(10_000, 30_000) })}\n`,
  );
  renameSync(log, `${log}.1`);
  appendFileSync(log, `${withheld.join('\n')}\n`);
  expect(withoutSamples(log, [...withheld, ...kept])).toEqual(kept);
});
