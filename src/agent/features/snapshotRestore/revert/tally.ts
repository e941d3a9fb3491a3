/** Counts the selected writes by collection and field, and keeps a few of them as examples. */
import { BSON } from 'mongodb';
import { encodeFields } from '../../../../collections/rawDocument.ts';
import type { SelectedWrites } from '../../../../model/kinds/revert.ts';
import { MAX_REVERT_EXAMPLES, type RevertExample } from '../../../../protocol/revert.ts';
import type { Change } from './changeLog.ts';
import type { Value } from './edits.ts';

const MAX_LISTED = { collections: 100, fields: 20 } as const;
/** An application can use its data as field names. */
const MAX_COUNTED_FIELDS = 1_000;
const MAX_TEXT = 200;

interface Counts {
  inserts: number;
  updates: number;
  deletes: number;
  readonly fields: Map<string, number>;
}

const cut = (text: string): string =>
  text.length > MAX_TEXT ? `${text.slice(0, MAX_TEXT).toWellFormed()}…` : text;

function textOf(value: Value | undefined): string | null {
  if (value === undefined) return null;
  const bytes = encodeFields([{ ...value, name: 'value' }]);
  const options = { promoteLongs: false, bsonRegExp: true, validation: { utf8: false } };
  return cut(BSON.EJSON.stringify(BSON.deserialize(bytes, options)['value'] ?? null));
}

export class Tally {
  readonly examples: RevertExample[] = [];
  readonly #collections = new Map<string, Counts>();

  add({ namespace, id, edits }: Change): void {
    const counts = this.#collections.getOrInsertComputed(namespace, () => ({
      inserts: 0,
      updates: 0,
      deletes: 0,
      fields: new Map(),
    }));
    const whole = edits.find(({ path }) => path.length === 0);
    if (whole && !whole.wanted) counts.inserts++;
    else if (whole && !whole.expected) counts.deletes++;
    else counts.updates++;
    for (const { path, wanted, expected } of edits) {
      const field = cut(path.join('.'));
      const earlier = counts.fields.get(field);
      if (path.length > 0 && (earlier !== undefined || counts.fields.size < MAX_COUNTED_FIELDS))
        counts.fields.set(field, (earlier ?? 0) + 1);
      if (this.examples.length < MAX_REVERT_EXAMPLES)
        this.examples.push({
          namespace,
          id: textOf(id) ?? '',
          field,
          before: textOf(wanted),
          after: textOf(expected),
        });
    }
  }

  get selected(): SelectedWrites {
    const all = [...this.#collections].map(([namespace, { fields, ...counts }]) => ({
      namespace,
      ...counts,
      fields: [...fields]
        .sort((a, b) => b[1] - a[1])
        .slice(0, MAX_LISTED.fields)
        .map(([name, updates]) => ({ name, updates })),
    }));
    const sizeOf = ({ inserts, updates, deletes }: Omit<Counts, 'fields'>): number =>
      inserts + updates + deletes;
    const total = (kind: keyof Omit<Counts, 'fields'>): number =>
      all.reduce((sum, each) => sum + each[kind], 0);
    return {
      inserts: total('inserts'),
      updates: total('updates'),
      deletes: total('deletes'),
      collections: all.sort((a, b) => sizeOf(b) - sizeOf(a)).slice(0, MAX_LISTED.collections),
    };
  }
}
