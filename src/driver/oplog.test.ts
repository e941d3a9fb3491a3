import { type MongoClient, MongoServerError, Timestamp } from 'mongodb';
import { expect, test, vi } from 'vitest';
import { oplogEdge } from './oplog.ts';

const ENTRY = { ts: new Timestamp({ t: 5, i: 1 }), t: 1 };

function failingOnce(code: number): MongoClient {
  const failure = new MongoServerError({ message: 'the find failed', code });
  const findOne = vi.fn().mockRejectedValueOnce(failure).mockResolvedValue(ENTRY);
  return { db: () => ({ collection: () => ({ findOne }) }) } as unknown as MongoClient;
}

test('the oldest entry is read again after a truncation of the oplog', async () => {
  expect(await oplogEdge(failingOnce(136), 'oldest')).toBe(ENTRY);
});

test('a refusal is not repeated', async () => {
  await expect(oplogEdge(failingOnce(13), 'oldest')).rejects.toMatchObject({ code: 13 });
});
