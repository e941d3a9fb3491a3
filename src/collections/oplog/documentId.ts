/** Keys by which the writes to one document are found. */
import { RawDocument, type RawField } from '../rawDocument.ts';

const NUMBERS = [1, 16, 18, 19];
const STRINGS = [2, 14];
const CONTAINERS = [3, 4];

/** The `_id` that an insert, update or delete writes to. */
export const idOf = (write: RawDocument): RawField | undefined =>
  write.document(write.text('op') === 'u' ? 'o2' : 'o').rawField('_id');

/** Equal only for identical values. */
export const exactKey = (id: RawField | undefined): string => `${id?.type} ${id?.value.toString('latin1')}`;

/** `uuid` is that of the collection. */
export const documentKey = (uuid: string, id: RawField | undefined): string => `${uuid} ${exactKey(id)}`;

/** Equal for all values that an `_id` index takes for equal, and for some others: with a collation, for all strings. */
export function looseKey(id: RawField | undefined, collated: boolean): string {
  if (id === undefined) return '';
  if (NUMBERS.includes(id.type)) return String(Number(String(RawDocument.decode(id))));
  if (STRINGS.includes(id.type)) return collated ? '' : id.value.toString('latin1');
  if (!CONTAINERS.includes(id.type)) return exactKey(id);
  return [...new RawDocument(id.value).rawFields()].map((field) => looseKey(field, collated)).join();
}
