/** Sampled commands, and their file in the job's directory. They hold user data, so the file is encrypted. */
import { createHash } from 'node:crypto';
import { closeSync, fstatSync, openSync, readSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BSON, type Document } from 'mongodb';
import { type Bytes, MIB } from '../../../../base/units.ts';
import { PRIVATE } from '../../../../system/files.ts';
import { NONCE_BYTES, newNonce, temporaryCipher } from '../../../../system/temporaryCipher.ts';
import { shapeOf } from '../../monitor/queryShape.ts';
import { INTERNAL_NAMESPACE, OWN_APP } from '../../monitor/slowEntries.ts';

const MAX_BYTES: Bytes = 64 * MIB;
/** Leaves room for rare queries beside frequent ones. */
const MAX_PER_VARIANT = 50;
const MAX_OPERATORS = 12;
const QUERIES = /^(find|aggregate|count|distinct|findandmodify|mapreduce|\$truncated)$/i;

/** Keeps the BSON type of each value. */
export const EXACT_TYPES = { promoteValues: false, bsonRegExp: true } as const;

/** The fields that determine a command's result. Those of sessions, transactions, routing and concerns are left out. */
const FIELDS = new Set(
  `filter query sort projection fields hint skip limit collation let min max returnKey allowDiskUse pipeline key
   update remove new upsert arrayFilters bypassDocumentValidation tailable q u c multi`.split(/\s+/),
);

export interface Sample {
  readonly namespace: string;
  readonly operation: string;
  readonly shape: string;
  /** Equal for commands that differ only in values of the same type. Finer than the shape. */
  readonly variant: string;
  readonly at: Date;
  /** Whether it found a document on the live member. Absent if the profiler does not show that. */
  readonly matched?: boolean | undefined;
  /** For an update or a delete, the statement. Null if the profiler truncated it. */
  readonly command: Document | null;
}

/** False for arrays and for the classes of BSON values. */
export const isDocument = (value: unknown): value is Document =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;

export const digestOf = (data: string | Uint8Array): string =>
  createHash('sha256').update(data).digest('base64url').slice(0, 22);

function skeleton(value: unknown): string {
  if (Array.isArray(value)) return `[${[...new Set(value.map(skeleton))]}]`;
  if (isDocument(value)) return `{${Object.entries(value).map(([key, each]) => `${key}:${skeleton(each)}`)}}`;
  if (typeof value === 'string' && value.startsWith('$')) return value;
  return value?.constructor.name ?? 'null';
}

/** Names that are data, such as those in a literal, do not count. */
function operatorsIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(operatorsIn);
  return Object.entries(isDocument(value) ? value : {}).flatMap(([key, each]) => {
    if (/^\$(literal|eq|ne|in|nin|all|documents)$/.test(key)) return [];
    return [...(/^\$[a-z][a-zA-Z]{1,24}$/.test(key) ? [key] : []), ...operatorsIn(each)];
  });
}

/** A shape shows no expressions, and their behaviour is what an upgrade changes most often. */
function withOperators(shape: string, { pipeline, projection, filter, u, update }: Document): string {
  const expressions = [pipeline, projection, filter?.$expr, ...[u, update].filter(Array.isArray)];
  const shown = new Set(shape.match(/\$\w+/g));
  const others = [...new Set(operatorsIn(expressions))].filter((name) => !shown.has(name)).sort();
  return others.length === 0 ? shape : `${shape} using ${others.slice(0, MAX_OPERATORS).join(', ')}`;
}

function hasMatched(
  operation: string,
  { nMatched, ndeleted, nreturned, command, cursorid }: Document,
): boolean | undefined {
  const last = Array.isArray(command.pipeline) ? command.pipeline.at(-1) : undefined;
  if (operation === 'count' || operation === 'distinct' || last?.$out || last?.$merge) return undefined;
  // The first batch of an open cursor can be empty.
  return Number(nMatched ?? ndeleted ?? nreturned) > 0 || (cursorid === undefined ? false : undefined);
}

/** Null for an entry of `system.profile` that is no query of an application. */
export function sampleOf(database: string, entry: Document): Sample | null {
  const { op, ns, command: full, ts, appName } = entry;
  if (!isDocument(full) || full['mirrored'] === true || OWN_APP.test(appName ?? '')) return null;
  const [name = '', target] = Object.entries(full)[0] ?? [];
  const isStatement = op === 'update' || op === 'remove';
  if (!isStatement && !((op === 'query' || op === 'command') && QUERIES.test(name))) return null;
  const isTruncated = name === '$truncated';
  // The text of a truncated command still begins with its name.
  if (isTruncated && !isStatement && !QUERIES.test(/\w+/.exec(String(target))?.[0] ?? '')) return null;
  // The entry of a query on a view can name the underlying collection.
  const namespace = !isStatement && !isTruncated && typeof target === 'string' ? `${database}.${target}` : ns;
  if (INTERNAL_NAMESPACE.test(namespace)) return null;
  const command = Object.fromEntries(Object.entries(full).filter(([key]) => key === name || FIELDS.has(key)));
  if (full['singleBatch'] === true && 'batchSize' in full) command['limit'] ??= full['batchSize'];
  const { operation, shape } = shapeOf(namespace, op, BSON.EJSON.serialize(command));
  const variant = digestOf(`${namespace} ${operation} ${skeleton(command)}`);
  return {
    namespace,
    operation,
    shape: withOperators(shape, command),
    variant,
    at: ts,
    matched: hasMatched(operation, entry),
    command: isTruncated ? null : command,
  };
}

const pathOf = (directory: string): string => join(directory, 'samples');

/** Keeps only a digest of each sample in memory. */
export class SampleWriter {
  readonly #file: number;
  readonly #limit: number;
  readonly #seen = new Set<string>();
  readonly #variants = new Map<string, number>();
  #bytes: Bytes = 0;

  constructor(directory: string, limit: number) {
    this.#file = openSync(pathOf(directory), 'w', PRIVATE);
    this.#limit = limit;
  }

  get count(): number {
    return this.#seen.size;
  }

  get isFull(): boolean {
    return this.count >= this.#limit || this.#bytes >= MAX_BYTES;
  }

  add(sample: Sample): void {
    const { variant, command, matched } = sample;
    const count = this.#variants.get(variant) ?? 0;
    if (this.isFull || count >= MAX_PER_VARIANT) return;
    const digest = digestOf(BSON.serialize({ variant, command, matched }));
    if (this.#seen.has(digest)) return;
    const bytes = BSON.serialize(sample);
    const nonce = newNonce();
    const record = Buffer.concat([Buffer.alloc(4), nonce, temporaryCipher(nonce).update(bytes)]);
    record.writeInt32LE(record.length);
    writeFileSync(this.#file, record);
    this.#seen.add(digest);
    this.#variants.set(variant, count + 1);
    this.#bytes += bytes.length;
  }

  close(): void {
    closeSync(this.#file);
  }
}

/** Reads one sample at a time. The variants take turns, so a run that ends early has still covered most of them. */
export class SampleReader {
  readonly #file: number;
  readonly #offsets: readonly Bytes[];

  constructor(directory: string) {
    this.#file = openSync(pathOf(directory), 'r');
    const counts = new Map<string, number>();
    const entries: { offset: Bytes; turn: number }[] = [];
    const { size } = fstatSync(this.#file);
    for (let offset = 0; offset < size; offset += this.#length(offset)) {
      const { variant } = this.#read(offset);
      const turn = counts.get(variant) ?? 0;
      counts.set(variant, turn + 1);
      entries.push({ offset, turn });
    }
    this.#offsets = entries.sort((a, b) => a.turn - b.turn).map(({ offset }) => offset);
  }

  *[Symbol.iterator](): Iterator<Sample> {
    for (const offset of this.#offsets) yield this.#read(offset);
  }

  close(): void {
    closeSync(this.#file);
  }

  #bytes(offset: Bytes, length: Bytes): Buffer {
    const bytes = Buffer.alloc(length);
    readSync(this.#file, bytes, 0, length, offset);
    return bytes;
  }

  #length(offset: Bytes): Bytes {
    return this.#bytes(offset, 4).readInt32LE();
  }

  #read(offset: Bytes): Sample {
    const record = this.#bytes(offset, this.#length(offset)).subarray(4);
    const bytes = temporaryCipher(record.subarray(0, NONCE_BYTES)).update(record.subarray(NONCE_BYTES));
    return BSON.deserialize(bytes, EXACT_TYPES) as Sample;
  }
}
