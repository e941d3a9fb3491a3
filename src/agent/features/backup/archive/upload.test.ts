import { Timestamp } from 'mongodb';
import { expect, test, vi } from 'vitest';
import { uploadOplog } from './upload.ts';

const serverWith = (findOne: (filter: { ts?: unknown }) => Promise<unknown>) => ({
  db: () => ({ collection: () => ({ findOne }) }),
});

test('a secondary that lacks the end of the archive begins no timeline while the primary does not answer', async () => {
  const member = serverWith(async ({ ts }) => (ts ? null : { ts: new Timestamp(9n), t: 1 }));
  const primary = serverWith(() => Promise.reject(new Error('connection closed')));
  const writer = { tip: { end: { ts: 5n, term: 1n } }, listAll: vi.fn() };
  const upload = { writer, member, primary, peers: () => [primary], until: { ts: 10n, term: 1n } };
  await expect(uploadOplog(upload as never)).rejects.toThrow('connection closed');
  expect(writer.listAll).not.toHaveBeenCalled();
});
