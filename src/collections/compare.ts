/** Compares documents byte for byte. Pure. */
import { type Id, idOf, keyOf } from './ids.ts';

export interface Mismatch {
  readonly id: Id;
  /** `missing` and `extra` describe the target. */
  readonly kind: 'missing' | 'extra' | 'document' | 'order';
}

/** Compares the source's documents with the target's, which may arrive in several batches and in any order. */
export class Comparison {
  readonly #source: readonly Buffer[];
  /** The number of documents that were equal and in the same order. */
  #equal = 0;
  /** From the first difference on: the source's documents that the target has not had yet. */
  #remaining: Map<string, Buffer> | undefined;
  readonly mismatches: Mismatch[] = [];

  constructor(source: readonly Buffer[]) {
    this.#source = source;
  }

  #unmatched(): Map<string, Buffer> {
    this.#remaining ??= new Map(this.#source.slice(this.#equal).map((each) => [keyOf(idOf(each)), each]));
    return this.#remaining;
  }

  add(target: readonly Buffer[]): this {
    for (const document of target) {
      if (this.#remaining === undefined && this.#source[this.#equal]?.equals(document)) {
        this.#equal++;
        continue;
      }
      const id = idOf(document);
      const original = this.#unmatched().get(keyOf(id));
      this.#unmatched().delete(keyOf(id));
      if (!original?.equals(document)) this.mismatches.push({ id, kind: original ? 'document' : 'extra' });
    }
    return this;
  }

  /** All mismatches, once the target has no more documents. */
  end(): readonly Mismatch[] {
    const missing = [...this.#unmatched().values()].map(
      (each): Mismatch => ({ id: idOf(each), kind: 'missing' }),
    );
    return [...this.mismatches, ...missing];
  }
}

/**
 * The first of a capped collection's `_id`s that the target does not have in the same order. The source was read later, so it
 * may lack some of the target's. The result is harmless if that document was inserted meanwhile, and so were all that follow it.
 */
export async function firstOutOfOrder(
  source: AsyncIterable<Id>,
  target: AsyncIterator<Id>,
): Promise<Id | undefined> {
  for await (const id of source) {
    let next = await target.next();
    while (!next.done && !next.value.equals(id)) next = await target.next();
    if (next.done) return id;
  }
  return undefined;
}
