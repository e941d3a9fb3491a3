import { type Document, Timestamp, UUID } from 'mongodb';
import { expect, test } from 'vitest';
import { RawDocument } from '../../collections/rawDocument.ts';
import { OplogSample, SAMPLE_LIMITS } from './sample.ts';

const ui = new UUID();
const at = (t: number, i = 1): Timestamp => new Timestamp({ t, i });
const write = (op: 'i' | 'd', _id: number): Document => ({ op, ns: 'shop.jobs', ui, o: { _id } });
const batch = (t: number, previous: number, o: Document): Document => ({
  op: 'c',
  ns: 'admin.$cmd',
  o,
  ts: at(t),
  prevOpTime: { ts: at(previous, previous && 1) },
});

/** Whether each sampled document exists, by `_id`. */
function sampled(entries: Iterable<Document>): Map<number, boolean> {
  const sample = new OplogSample();
  for (const entry of entries) sample.add(RawDocument.from({ ts: at(1), ...entry }));
  return new Map(sample.documents.map(({ id, fields }) => [id.value.readInt32LE(), fields !== null]));
}

const prepared = batch(2, 0, { applyOps: [write('d', 1)], prepare: true });
const partial = batch(2, 0, { applyOps: [write('d', 1)], partialTxn: true });

// biome-ignore format: one case a line
test.each<[string, Document[], boolean | undefined]>([
  ['a prepared transaction counts once it commits', [prepared, batch(3, 2, { commitTransaction: 1 })], false],
  ['an aborted transaction proves nothing', [prepared, batch(3, 2, { abortTransaction: 1 })], undefined],
  ['an open transaction proves nothing', [prepared], undefined],
  ['a commit applies only to its own transaction', [prepared, batch(4, 3, { commitTransaction: 1 })], undefined],
  ['a write after an abort counts', [prepared, batch(3, 2, { abortTransaction: 1 }), write('d', 1)], false],
  ['a part of a transaction proves nothing', [partial], undefined],
  ['the last part commits the earlier ones', [partial, batch(3, 2, { applyOps: [] })], false],
  ['the last part of a prepared transaction does not', [partial, batch(3, 2, { applyOps: [], prepare: true })], undefined],
  ['a drop ends what is known', [{ op: 'c', ns: 'shop.$cmd', ui, o: { drop: 'jobs' } }], undefined],
  ['so does an unknown command', [{ op: 'c', ns: 'shop.$cmd', o: { truncateRange: 'jobs' } }], undefined],
  ['a rename does not', [{ op: 'c', ns: 'shop.$cmd', ui, o: { renameCollection: 'shop.jobs', to: 'shop.b' } }], true],
])('%s', (_, entries, exists) => {
  expect(sampled([write('i', 1), ...entries]).get(1)).toBe(exists);
});

test('the sample is bounded, and covers a burst, a long quiet period and the end', () => {
  const [burst, total] = [60_000, 63_000];
  function* entries(): Generator<Document> {
    for (let id = 0; id < total; id++)
      yield { ...write('i', id), ts: id < burst ? at(1, id) : at((id - burst + 1) * 60) };
  }
  const ids = [...sampled(entries()).keys()].sort((a, b) => a - b);
  const longestGap = (within: number[]): number =>
    Math.max(...within.slice(1).map((id, i) => id - within[i]!));
  expect(ids.length).toBeLessThanOrEqual(SAMPLE_LIMITS.byCount + SAMPLE_LIMITS.byTime + SAMPLE_LIMITS.last);
  expect(longestGap([0, ...ids])).toBeLessThan(total / 200);
  expect(longestGap(ids.filter((id) => id >= burst))).toBeLessThanOrEqual(5);
  expect(ids.at(-1)).toBe(total - 1);
});
