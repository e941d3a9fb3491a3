import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import type { ReadRestic } from '../../../../backup/snapshots/contents.ts';
import { requireComplete, storedContents } from './catalog.ts';

const catalogOf = (text: string) => text.split(' ').map((name) => ({ name: `${name}.wt` }));

async function compare(stored: string, underLock: string, before: string, after: string): Promise<void> {
  const names = [...catalogOf(`_mdb_catalog ${stored}`).map(({ name }) => name), 'WiredTiger.backup'];
  const read: ReadRestic = async (_, { onMessage, output }) => {
    for (const name of names) onMessage?.({ type: 'file', path: `/data/${name}`, size: 4096 });
    await output?.(Readable.from(catalogOf(underLock).map(({ name }) => `file:${name}\n\n`)));
  };
  return requireComplete(await storedContents(read, 'id'), catalogOf(before), async () => catalogOf(after));
}

test('a collection that is dropped before the lock, or created after it, is not missing', () =>
  expect(compare('kept', 'kept', 'kept dropped', 'kept created')).resolves.toBeUndefined());

test.each([
  ['existed only under the lock', 'kept lost', 'kept'],
  ['only the running server knows', 'kept', 'kept lost'],
])('a collection that %s is missing', (_, underLock, running) =>
  expect(compare('kept', underLock, running, running)).rejects.toThrow('it lacks lost.wt'),
);
