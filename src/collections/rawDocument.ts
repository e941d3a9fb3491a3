/** BSON that is read and edited without converting values, so that types and the order of fields are kept exactly. */
import { BSON, type Document } from 'mongodb';

const [STRING, DOCUMENT, ARRAY, BINARY] = [2, 3, 4, 5];
const EXACT = { promoteValues: false, bsonRegExp: true };

type Element = readonly [type: number, nameAt: number, nameLength: number, at: number, length: number];

/** Unlike an object, a Map keeps numeric field names in order. The driver serialises it as a document. */
export type Fields = Map<string, unknown>;

export interface RawField {
  readonly name: string;
  readonly type: number;
  readonly value: Buffer;
}

function assemble(elements: readonly Uint8Array[]): RawDocument {
  const bytes = Buffer.concat([Buffer.alloc(4), ...elements, Buffer.alloc(1)]);
  bytes.writeInt32LE(bytes.length);
  return new RawDocument(bytes);
}

const nested = (type: number, name: string, { bytes }: { readonly bytes: Buffer }): Buffer =>
  Buffer.concat([Buffer.of(type), Buffer.from(`${name}\0`), bytes]);

/** The bytes of a document with these fields. */
export function encodeFields(fields: readonly RawField[]): Buffer {
  const size = fields.reduce((sum, { name, value }) => sum + Buffer.byteLength(name) + value.length + 2, 5);
  const bytes = Buffer.allocUnsafe(size);
  let at = bytes.writeInt32LE(size);
  for (const { type, name, value } of fields) {
    bytes[at++] = type;
    at += bytes.write(name, at);
    bytes[at++] = 0;
    bytes.set(value, at);
    at += value.length;
  }
  bytes[at] = 0;
  return bytes;
}

const MAX_REMEMBERED = 255;

/** Remembers the last text of each length. Oplog entries repeat their names, and comparing is several times faster than decoding. */
function decoder(encoding: BufferEncoding): (bytes: Buffer, at: number, length: number) => string {
  const recent: { readonly bytes: Uint8Array; text: string }[] = [];
  return (bytes, at, length) => {
    if (length < 1 || length > MAX_REMEMBERED) return bytes.toString(encoding, at, at + length);
    recent[length] ??= { bytes: new Uint8Array(length), text: '' };
    const last = recent[length];
    let i = 0;
    while (i < length && last.bytes[i] === bytes[at + i]) i++;
    if (i < length || last.text === '') last.text = bytes.toString(encoding, at, at + length);
    for (; i < length; i++) last.bytes[i] = bytes[at + i]!;
    return last.text;
  };
}

const [utf8, hex] = [decoder('utf8'), decoder('hex')];

/** Splits concatenated BSON documents, without copying them. */
export function* splitDocuments(documents: Buffer): Generator<Buffer> {
  for (let at = 0; at < documents.length; at += documents.readInt32LE(at))
    yield documents.subarray(at, at + documents.readInt32LE(at));
}

export class RawDocument {
  readonly bytes: Buffer;
  readonly #elements: readonly Element[];

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    const elements = BSON.onDemand.parseToElements(bytes);
    this.#elements = Array.isArray(elements) ? elements : [...elements];
  }

  static from(document: Document): RawDocument {
    return new RawDocument(Buffer.from(BSON.serialize(document)));
  }

  static of(fields: readonly RawField[]): RawDocument {
    return new RawDocument(encodeFields(fields));
  }

  /** The exact value, with documents as Fields. */
  static decode({ type, value }: RawField): unknown {
    if (type !== DOCUMENT && type !== ARRAY)
      return BSON.deserialize(encodeFields([{ type, name: 'v', value }]), EXACT)['v'];
    const fields = new RawDocument(value).fields();
    return type === ARRAY ? [...fields.values()] : fields;
  }

  get names(): readonly string[] {
    return this.#elements.map((element) => this.#name(element));
  }

  #name([, at, length]: Element): string {
    return this.bytes.toString('utf8', at, at + length);
  }

  #whole([, nameAt, , at, length]: Element): Buffer {
    return this.bytes.subarray(nameAt - 1, at + length);
  }

  #value(element: Element): Buffer {
    return this.bytes.subarray(element[3], element[3] + element[4]);
  }

  /** `name` must be ASCII. This runs many times for each oplog entry, so it allocates nothing. */
  #element(name: string): Element | undefined {
    for (const element of this.#elements) {
      if (element[2] !== name.length) continue;
      let i = 0;
      while (i < name.length && this.bytes[element[1] + i] === name.charCodeAt(i)) i++;
      if (i === name.length) return element;
    }
    return undefined;
  }

  rawField(name: string): RawField | undefined {
    const element = this.#element(name);
    return element && { name, type: element[0], value: this.#value(element) };
  }

  *rawFields(): Generator<RawField> {
    for (const element of this.#elements)
      yield { name: this.#name(element), type: element[0], value: this.#value(element) };
  }

  has(name: string): boolean {
    return this.#element(name) !== undefined;
  }

  /** Empty if the field is absent or has another type. */
  text(name: string): string {
    const element = this.#element(name);
    return element?.[0] === STRING ? utf8(this.bytes, element[3] + 4, element[4] - 5) : '';
  }

  /** In hex; empty if absent. */
  uuid(name: string): string {
    const element = this.#element(name);
    return element?.[0] === BINARY ? hex(this.bytes, element[3] + 5, element[4] - 5) : '';
  }

  /** A timestamp or a long; 0 if absent. */
  uint64(name: string): bigint {
    const element = this.#element(name);
    if (element === undefined) return 0n;
    if (element[4] < 8) throw new RangeError(`the field ${name} has less than 64 bits`);
    return this.bytes.readBigUInt64LE(element[3]);
  }

  /** Empty if absent. */
  document(name: string): RawDocument {
    const element = this.#element(name);
    const found = element?.[0] === DOCUMENT || element?.[0] === ARRAY;
    return found ? new RawDocument(this.#value(element)) : assemble([]);
  }

  documents(name: string): readonly RawDocument[] {
    const array = this.document(name);
    return array.#elements.map((element) => new RawDocument(array.#value(element)));
  }

  without(name: string): RawDocument {
    return this.has(name) ? this.#replace(name, Buffer.alloc(0)) : this;
  }

  /** Replaces the value of an existing field. */
  with(name: string, value: RawDocument | readonly RawDocument[]): RawDocument {
    if (value instanceof RawDocument) return this.#replace(name, nested(DOCUMENT, name, value));
    return this.#replace(
      name,
      nested(ARRAY, name, assemble(value.map((item, i) => nested(DOCUMENT, String(i), item)))),
    );
  }

  #replace(name: string, element: Buffer): RawDocument {
    return assemble(this.#elements.map((one) => (this.#name(one) === name ? element : this.#whole(one))));
  }

  fields(): Fields {
    return new Map([...this.rawFields()].map((field) => [field.name, RawDocument.decode(field)]));
  }
}

/** Equal for values that differ only in their numeric types. */
export function canonical(value: unknown): string {
  if (value instanceof Map || Array.isArray(value)) return `[${[...value].map(canonical)}]`;
  return BSON.EJSON.stringify(value ?? null, { relaxed: true });
}
