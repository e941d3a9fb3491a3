/** What the oplog proves about one document: whether it exists, and the values of some of its fields. */
import { crc32 } from 'node:zlib';
import { BSONType } from 'mongodb';
import { RawDocument, type RawField } from '../../collections/rawDocument.ts';

const MAX_FIELDS = 16;
/** A field name can contain dots. */
const SEPARATOR = '\0';
const ABSENT = 'absent';
/** A replay may encode values of other types differently, such as the options of a regular expression. */
const STABLE_TYPES: ReadonlySet<number> = new Set([
  BSONType.double,
  BSONType.string,
  BSONType.binData,
  BSONType.objectId,
  BSONType.bool,
  BSONType.date,
  BSONType.null,
  BSONType.int,
  BSONType.long,
  BSONType.decimal,
]);
const OLD_BINARY = 2;

const isContainer = ({ type }: RawField): boolean => type === BSONType.object || type === BSONType.array;
const isStable = ({ type, value }: RawField): boolean =>
  STABLE_TYPES.has(type) && (type !== BSONType.binData || value[4] !== OLD_BINARY);
const fingerprint = ({ type, value }: RawField): string => `${type} ${crc32(value)}`;

/** The latest values that entries stated, as checksums by path. */
export class ExpectedFields {
  readonly #values = new Map<string, string>();

  /** `body` is the `o` of an insert or an update. */
  update(body: RawDocument): void {
    if (!body.has('_id') && body.has('diff')) {
      this.#applyDiff(body.document('diff'), '');
      return;
    }
    this.#values.clear();
    if (body.has('_id')) this.#setAll(body, '', { left: MAX_FIELDS });
  }

  /** The format is `$v: 2`. Its sections update, insert and delete fields, or hold the diff of one field. */
  #applyDiff(diff: RawDocument, prefix: string): void {
    const isArray = diff.has('a');
    for (const section of diff.rawFields()) {
      const { name, value } = section;
      if (name === 'a') continue;
      if (name.startsWith('s')) this.#applyDiff(new RawDocument(value), prefix + name.slice(1) + SEPARATOR);
      else if (isArray && name.startsWith('u')) this.#replace(prefix + name.slice(1), section);
      else if (name === 'u' || name === 'i' || name === 'd')
        for (const field of new RawDocument(value).rawFields())
          this.#replace(prefix + field.name, name === 'd' ? ABSENT : field);
      // A new length of an array, a change inside a binary value, or a section of a later release.
      else this.#forget(prefix);
    }
  }

  #replace(path: string, field: RawField | typeof ABSENT): void {
    this.#values.delete(path);
    this.#forget(path + SEPARATOR);
    if (field === ABSENT) this.#add(path, ABSENT);
    else this.#set(path, field, { left: MAX_FIELDS });
  }

  #forget(prefix: string): void {
    for (const path of this.#values.keys()) if (path.startsWith(prefix)) this.#values.delete(path);
  }

  #setAll(document: RawDocument, prefix: string, budget: { left: number }): void {
    for (const field of document.rawFields()) {
      if (budget.left === 0) return;
      if (prefix + field.name !== '_id') this.#set(prefix + field.name, field, budget);
    }
  }

  #set(path: string, field: RawField, budget: { left: number }): void {
    if (isContainer(field)) this.#setAll(new RawDocument(field.value), path + SEPARATOR, budget);
    else if (isStable(field)) {
      budget.left--;
      this.#add(path, fingerprint(field));
    }
  }

  #add(path: string, value: string): void {
    this.#values.set(path, value);
    if (this.#values.size > MAX_FIELDS) this.#values.delete(this.#values.keys().next().value!);
  }

  matches(document: RawDocument): boolean {
    const fields = new FieldIndex(document);
    return [...this.#values].every(([path, expected]) => fields.holds(path.split(SEPARATOR), expected));
  }
}

/** A document's fields by name. Each level is read once, however many paths lead through it. */
class FieldIndex {
  readonly #fields: ReadonlyMap<string, readonly RawField[]>;
  readonly #nested = new Map<string, FieldIndex>();

  constructor(document: RawDocument) {
    this.#fields = Map.groupBy(document.rawFields(), ({ name }) => name);
  }

  holds([name = '', ...rest]: readonly string[], expected: string): boolean {
    const [field, duplicate] = this.#fields.get(name) ?? [];
    // MongoDB does not define which of two fields with one name an update changes.
    if (duplicate !== undefined) return true;
    if (field === undefined) return expected === ABSENT;
    if (rest.length === 0) return fingerprint(field) === expected;
    if (!isContainer(field)) return false;
    const nested = this.#nested.get(name) ?? new FieldIndex(new RawDocument(field.value));
    this.#nested.set(name, nested);
    return nested.holds(rest, expected);
  }
}
