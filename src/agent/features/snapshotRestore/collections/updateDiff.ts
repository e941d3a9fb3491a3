/**
 * Applies the `diff` of an update's oplog entry to a document, byte for byte. As in an initial sync, the document may have later
 * updates already; it is right again once those have been applied too. Pure.
 */
import { RawDocument, type RawField } from '../../../../collections/rawDocument.ts';
import { permanentFailure } from './live.ts';

type Value = Omit<RawField, 'name'>;

const [DOCUMENT, ARRAY] = [3, 4];
const NULL: Value = { type: 10, value: Buffer.alloc(0) };

export const unknownUpdate = (): Error =>
  permanentFailure('this MongoDB release describes updates in a form that Belay does not know');

function changedValue(old: Value | undefined, { value }: RawField): Value {
  const diff = new RawDocument(value);
  const [type, apply] = diff.has('a') ? [ARRAY, changedArray] : [DOCUMENT, applyDiff];
  return old?.type === type ? { type, value: apply(new RawDocument(old.value), diff).bytes } : NULL;
}

/** `l` is the new length, `uN` the new value of an element, and `sN` a diff of it. */
function changedArray(array: RawDocument, diff: RawDocument): RawDocument {
  const values: (Value | undefined)[] = [...array.rawFields()];
  for (const field of diff.rawFields()) {
    const index = Number(field.name.slice(1));
    if (field.name === 'l') values.length = Number(RawDocument.decode(field));
    else if (/^u\d+$/.test(field.name)) values[index] = field;
    else if (/^s\d+$/.test(field.name)) values[index] = changedValue(values[index], field);
    else if (field.name !== 'a') throw unknownUpdate();
  }
  return RawDocument.of(Array.from(values, (value, index) => ({ ...(value ?? NULL), name: String(index) })));
}

const fieldsOf = (document: RawDocument): Map<string, RawField> =>
  new Map(Array.from(document.rawFields(), (field) => [field.name, field]));

/** `d` has the deleted fields, `u` the updated ones, `i` those that go to the end, and `sNAME` is a diff of one field. */
export function applyDiff(document: RawDocument, diff: RawDocument): RawDocument {
  if (!diff.names.every((name) => /^([dui]$|s)/.test(name))) throw unknownUpdate();
  const [nested, updated, inserted] = [fieldsOf(diff), fieldsOf(diff.document('u')), diff.document('i')];
  const removed = new Set([...diff.document('d').names, ...inserted.names]);
  const fields = [...document.rawFields()]
    .filter(({ name }) => !removed.has(name))
    .map((field) => {
      const [update, inner] = [updated.get(field.name), nested.get(`s${field.name}`)];
      updated.delete(field.name);
      return update ?? { ...field, ...(inner && changedValue(field, inner)) };
    });
  return RawDocument.of([...fields, ...updated.values(), ...inserted.rawFields()]);
}
