/**
 * Stores changes in a collection, and reads them back newest first. A change can exceed the size limit of a document, so the
 * rows hold parts of one stream of bytes, which is read in the descending order of their ids.
 */
import type { Db, Document } from 'mongodb';
import { type Bytes, MIB } from '../../../../base/units.ts';
import { eachDocument } from '../../../../collections/cursor.ts';
import { encodeFields, RawDocument, type RawField } from '../../../../collections/rawDocument.ts';
import type { Edit, Value } from './edits.ts';

/** The edits that take back writes to one document. */
export interface Change {
  readonly namespace: string;
  readonly id: Value;
  readonly edits: readonly Edit[];
}

const PART_BYTES: Bytes = 4 * MIB;
/** The length and the subtype of a BSON binary. */
const BINARY_HEADER: Bytes = 5;

const named = (name: string, value: Value | undefined): RawField[] => (value ? [{ ...value, name }] : []);

function encode({ namespace, id, edits }: Change): Buffer {
  const about = JSON.stringify([namespace, edits.map(({ path, index }) => [path, index])]);
  return encodeFields([
    ...RawDocument.from({ about }).rawFields(),
    ...named('id', id),
    ...edits.flatMap(({ expected, wanted }, at) => [
      ...named(`e${at}`, expected),
      ...named(`w${at}`, wanted),
    ]),
  ]);
}

function decode(bytes: Buffer): Change {
  const document = new RawDocument(bytes);
  const values = new Map([...document.rawFields()].map((field) => [field.name, field]));
  const [namespace, places] = JSON.parse(document.text('about')) as [string, [string[], number][]];
  const edits = places.map(([path, index], at) => ({
    path,
    index,
    expected: values.get(`e${at}`),
    wanted: values.get(`w${at}`),
  }));
  return { namespace, id: values.get('id') as Value, edits };
}

/** The `part` of each new row, in the ascending order of their ids. `changes` are oldest first. */
export function partsOf(changes: readonly Change[]): readonly Buffer[] {
  const bytes = Buffer.concat(changes.toReversed().map(encode));
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += PART_BYTES) parts.unshift(bytes.subarray(at, at + PART_BYTES));
  return parts;
}

export async function* readChanges(db: Db, collection: string, filter: Document): AsyncGenerator<Change> {
  let pending: Buffer = Buffer.alloc(0);
  for await (const row of eachDocument(db, { find: collection, filter, sort: { _id: -1 } })) {
    const part = (row.rawField('part') as RawField).value.subarray(BINARY_HEADER);
    pending = pending.length === 0 ? part : Buffer.concat([pending, part]);
    while (pending.length >= 4 && pending.length >= pending.readInt32LE()) {
      yield decode(pending.subarray(0, pending.readInt32LE()));
      pending = pending.subarray(pending.readInt32LE());
    }
  }
}

export const bytesOf = ({ id, edits }: Change): Bytes =>
  edits.reduce(
    (sum, { expected, wanted }) => sum + (expected?.value.length ?? 0) + (wanted?.value.length ?? 0),
    id.value.length,
  );
