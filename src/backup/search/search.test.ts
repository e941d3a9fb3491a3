import { type Document, Long, Timestamp } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { quiet } from '../../../test/support/channel/facts.ts';
import { secret } from '../../base/secret.ts';
import { SECOND } from '../../base/units.ts';
import { Outline } from '../../collections/oplog/outline.ts';
import { RawDocument } from '../../collections/rawDocument.ts';
import { mostNotable, type SearchResult } from '../../protocol/oplogSearch.ts';
import { WorkGroup } from '../../system/work.ts';
import { directoryFiles, type StorageFiles } from '../storage/files.ts';
import { secondOf } from './bursts.ts';
import { Detector } from './detector.ts';
import { Digest } from './digest.ts';
import { Findings, finding } from './findings.ts';
import { OplogSearches } from './searches.ts';

const plain: Document = { op: 'd', ns: 'shop.orders', o: { _id: 1 } };
const retryable = { ...plain, txnNumber: 1 };
const times = (count: number, entry = plain): Document[] => Array(count).fill(entry);

/** The second, increment and count of what is found after the first seconds. */
function bursts(seconds: number, entriesAt: (second: number) => readonly Document[]): readonly unknown[] {
  const [digest, detector] = [new Digest(), new Detector(new Findings(() => true))];
  const add = (entry: Document, t: number, i: number): void =>
    digest.add(new Outline().read(RawDocument.from({ ...entry, ts: new Timestamp({ t, i }) }).bytes, 0));
  for (let second = 1; second <= seconds; second++)
    for (const [i, entry] of entriesAt(second).entries()) add(entry, second, i + 1);
  add({ op: 'n' }, seconds, 9999);
  for (const event of digest.take()) detector.add(event);
  return detector.found
    .filter(({ ts, recurring }) => secondOf(ts) > 1 && !recurring)
    .map(({ ts, count }) => [secondOf(ts), Number(ts & 0xffffn), count]);
}

test("a statement is found exactly among an application's retryable writes", () => {
  expect(bursts(40, (second) => [...times(50, retryable), ...times(second === 30 ? 20 : 0)])).toEqual([
    [30, 51, 20],
  ]);
});

test('among writes of the same kind, a burst includes the seconds around it', () => {
  expect(bursts(60, (second) => times(second === 30 ? 520 : 20))).toEqual([[29, 1, 560]]);
});

test.each([12, 40])('a statement that begins late in a second is whole in an oplog of %i s', (seconds) => {
  expect(bursts(seconds, (second) => times({ 10: 2, 11: 100, 12: 3 }[second] ?? 0))).toEqual([[10, 1, 105]]);
});

test('the passes of the TTL monitor are recurring, unlike a larger delete between them', () => {
  const count = (second: number): number =>
    second % 60 === 0 ? 40 + (second % 7) : second === 330 ? 300 : 0;
  expect(bursts(630, (second) => times(count(second)))).toEqual([[330, 1, 300]]);
});

test('a command that Belay does not know is noted, unlike one that changes no data', () => {
  const [digest, detector] = [new Digest(), new Detector(new Findings(() => true))];
  for (const command of ['truncateRange', 'setMultikeyMetadata', 'create']) {
    const entry = { op: 'c', ns: 'shop.$cmd', o: { [command]: 'orders' }, ts: new Timestamp({ t: 1, i: 1 }) };
    digest.add(new Outline().read(RawDocument.from(entry).bytes, 0));
  }
  for (const event of digest.take()) detector.add(event);
  expect([...detector.unknownCommands.values()]).toMatchObject([{ db: 'shop', command: 'truncateRange' }]);
});

test('many writes of one kind are bounded, and hide no other kind', () => {
  const findings = new Findings(() => true);
  findings.add(finding('delete', 'shop.orders', 1n));
  for (let i = 0; i < 50_000; i++) findings.add({ ...finding('drop', `shop.c${i}`, 2n), count: i });
  expect(findings.list.length).toBeLessThanOrEqual(10_000);
  expect(mostNotable(findings.list, 2).map(({ namespace }) => namespace)).toEqual([
    'shop.c49999',
    'shop.orders',
  ]);
});

test('a further search reads only new files, survives a broken connection and reports a gap', async () => {
  const directory = scratch();
  onTestFinished(() => directory.remove());
  const stored = directoryFiles(directory.path, new AbortController().signal);
  const drop = (t: number): Buffer =>
    RawDocument.from({
      op: 'c',
      ns: 'shop.$cmd',
      o: { drop: `c${t}` },
      ts: new Timestamp({ t, i: 1 }),
      t: Long.ONE,
    }).bytes;
  for (const from of [10, 20, 40])
    await stored.write(
      `pbmPitr/rs/19700101/197001010000${from}-1.197001010000${from + 10}-1.oplog`,
      Buffer.concat([drop(from), drop(from + 10)]),
    );
  let reads = 0;
  const files: StorageFiles = {
    ...stored,
    stream: (key) => (++reads === 1 ? Promise.reject(new Error('socket hang up')) : stored.stream(key)),
  };
  const searches = new OplogSearches(new WorkGroup(quiet));
  async function search(since: number, until: number, password = 'right'): Promise<SearchResult> {
    const result = await searches.answer(
      {
        kind: 'searchOplog',
        storage: { type: 'filesystem', path: directory.path },
        snapshots: { password: secret(password) },
        replicaSets: ['rs'],
        continuous: false,
        rangeStart: 10 * SECOND,
        since: since * SECOND,
        until: until * SECOND,
        all: false,
        limit: 20,
      },
      (_, read) => read(files),
    );
    return result.done ? result : search(since, until, password);
  }
  expect([(await search(10, 30)).writes.length, reads]).toEqual([3, 3]);
  expect([(await search(15, 25)).writes, reads]).toMatchObject([[{ position: '20:1' }], 3]);
  const { writes, warnings } = await search(10, 50);
  expect([writes.length, warnings, reads]).toEqual([5, [expect.stringMatching(/00:30Z to .*00:40Z/)], 4]);
  await search(10, 30, 'another');
  expect(reads).toBe(6);
});
