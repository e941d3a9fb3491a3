/** These fail when an update of the driver removes a private part, so that Belay would take the slower fallback. */
import { createRequire } from 'node:module';
import { BSON, MongoClient } from 'mongodb';
import { expect, test } from 'vitest';
import { documentSequence, takeBatch } from './driver.ts';

const driver = (file: string) => createRequire(import.meta.url)(`mongodb/lib/cmap/${file}.js`);
const DOCUMENT = Buffer.from(BSON.serialize({ _id: 1 }));
const client = (): MongoClient => new MongoClient('mongodb://127.0.0.1:1/');

test('a command sends a document sequence as it is', () => {
  const command = { insert: 'orders', documents: documentSequence('documents', DOCUMENT) };
  const message = Buffer.concat(new (driver('commands').OpMsgRequest)('shop', command, {}).toBin());
  expect(message.includes(Buffer.concat([Buffer.from('documents\0'), DOCUMENT]))).toBe(true);
});

test.each([
  ['from its reply', ['taken'], ['taken']],
  ['by the public method if the reply is not understood', [], [DOCUMENT]],
])("a cursor's batch is taken %s", (_, parsed, expected) => {
  const reply = BSON.serialize({ cursor: { id: 0n, firstBatch: [{ _id: 1 }] } });
  const documents = new (driver('wire_protocol/responses').CursorResponse)(reply);
  const cursor = Object.assign(client().db().runCursorCommand({}, { raw: true }), { documents });
  expect(cursor.bufferedCount()).toBe(1);
  expect(takeBatch(cursor, () => parsed as never)).toEqual(expected);
  expect(cursor.bufferedCount()).toBe(0);
});
