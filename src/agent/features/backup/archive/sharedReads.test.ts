import { expect, test } from 'vitest';
import { SharedReads } from './sharedReads.ts';

const at = (ts: bigint) => ({ ts, term: 1n });

/** Returns the ends of an archiver's batches, and of those that it had to read. A read returns ten entries at most. */
async function archive(shared: SharedReads, from: bigint, until: bigint) {
  const [ends, read]: [bigint[], bigint[]] = [[], []];
  for (let start = from; start < until; start = ends.at(-1)!) {
    const batch = await shared.next(at(start), until, async (last) => {
      read.push(start + 10n < last ? start + 10n : last);
      return { start: at(start), end: at(read.at(-1)!), entries: Buffer.alloc(0) };
    });
    expect(batch?.start).toEqual(at(start));
    ends.push(batch!.end.ts);
  }
  return { ends, read };
}

test('an archiver with another tip reads only up to the next batch that is known', async () => {
  const shared = new SharedReads();
  await archive(shared, 0n, 40n);
  expect(await archive(shared, 3n, 42n)).toEqual({ ends: [10n, 20n, 30n, 40n, 42n], read: [10n, 42n] });
});

test('an archiver that is far behind reads for itself', async () => {
  const shared = new SharedReads();
  await archive(shared, 0n, 500n);
  expect((await archive(shared, 0n, 20n)).read).toEqual([10n, 20n]);
});

test('a read that failed or found nothing is made again', async () => {
  const shared = new SharedReads();
  await expect(shared.next(at(0n), 5n, () => Promise.reject(new Error('down')))).rejects.toThrow('down');
  await shared.next(at(10n), 20n, async () => undefined);
  expect((await archive(shared, 0n, 20n)).read).toEqual([10n, 20n]);
});

test('rounds that began at different times are next due together', () => {
  const [shared, now] = [new SharedReads(), performance.now()];
  expect(shared.nextRound(now + 7_000, 10_000)).toBeCloseTo(shared.nextRound(now + 100, 10_000));
});
