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

export class RawDocument {
  readonly bytes: Buffer;
  readonly #elements: readonly Element[];

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.#elements = [...BSON.onDemand.parseToElements(bytes)];
  }

  static from(document: Document): RawDocument {
    return new RawDocument(Buffer.from(BSON.serialize(document)));
  }

  static of(fields: readonly RawField[]): RawDocument {
    return assemble(fields.map(({ type, name, value }) => nested(type, name, { bytes: value })));
  }

  /** The exact value, with documents as Fields. */
  static decode({ type, value }: RawField): unknown {
    if (type !== DOCUMENT && type !== ARRAY)
      return BSON.deserialize(assemble([Buffer.of(type), Buffer.from('v\0'), value]).bytes, EXACT)['v'];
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

  #value([, , , at, length]: Element): Buffer {
    return this.bytes.subarray(at, at + length);
  }

  /** `name` must be ASCII. */
  #element(name: string): Element | undefined {
    return this.#elements.find(
      (one) =>
        one[2] === name.length && this.bytes[one[1]] === name.charCodeAt(0) && this.#name(one) === name,
    );
  }

  #find(name: string, type?: number): Buffer | undefined {
    const element = this.#element(name);
    return element && (type ?? element[0]) === element[0] ? this.#value(element) : undefined;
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
    return this.#find(name) !== undefined;
  }

  /** Empty if the field is absent or has another type. */
  text(name: string): string {
    const value = this.#find(name, STRING);
    return value?.toString('utf8', 4, value.length - 1) ?? '';
  }

  /** In hex; empty if absent. */
  uuid(name: string): string {
    return this.#find(name, BINARY)?.toString('hex', 5) ?? '';
  }

  /** A timestamp or a long; 0 if absent. */
  uint64(name: string): bigint {
    return this.#find(name)?.readBigUInt64LE() ?? 0n;
  }

  /** Empty if absent. */
  document(name: string): RawDocument {
    const value = this.#find(name, DOCUMENT) ?? this.#find(name, ARRAY);
    return value ? new RawDocument(value) : assemble([]);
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
