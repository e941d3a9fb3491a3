import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RawDocument } from '../../../../collections/rawDocument.ts';
import { decideRevert, documentValue, editsBetween, touchesField } from './edits.ts';

const raw = (document: object | undefined) => document && documentValue(RawDocument.from(document).bytes);
const name = fc.constantFrom('a', 'b', 'c', 'a.b');
const { document } = fc.letrec<{ document: object; value: unknown }>((tie) => ({
  document: fc.dictionary(name, tie('value'), { maxKeys: 3, noNullPrototype: true }),
  value: fc.oneof(
    { maxDepth: 2 },
    fc.nat(2),
    fc.constant(null),
    fc.array(fc.nat(1), { maxLength: 2 }),
    tie('document'),
  ),
}));
/** A revert does not restore the order of top-level fields. */
const ordered = document.map((fields) =>
  Object.fromEntries(Object.entries(fields).sort(([a], [b]) => a.localeCompare(b))),
);
const history = fc.array(fc.option(ordered, { nil: undefined }), { minLength: 2, maxLength: 5 });
const sorted = (value: unknown): unknown =>
  value instanceof Map ? [...value].toSorted().map(([key, inner]) => [key, sorted(inner)]) : value;
const contents = (value: ReturnType<typeof raw>) => value && sorted(new RawDocument(value.value).fields());

/** The edits of each step, newest first. */
const editsOf = (states: readonly (object | undefined)[]) =>
  states
    .slice(1)
    .map((after, at) => editsBetween(raw(states[at]), raw(after)))
    .reverse()
    .flat();

test('without a later write, the edits of any history lead back to its first document', async () => {
  await fc.assert(
    fc.property(history, (states) => {
      const { document, conflicts } = decideRevert(raw(states.at(-1)), editsOf(states));
      expect([document, conflicts]).toEqual([raw(states[0]), []]);
    }),
    { seed: 1, numRuns: 1_000 },
  );
});

test("a later write's value is kept in any field, and is a conflict if the history has changed that field", async () => {
  await fc.assert(
    fc.property(document, document, name, (before, after, field) => {
      const edits = editsOf([before, after]);
      const { document, conflicts } = decideRevert(raw({ ...after, [field]: 'later' }), edits);
      expect(contents(document)).toEqual(contents(raw({ ...before, [field]: 'later' })));
      expect(conflicts.length > 0).toBe(edits.some(({ path }) => path[0] === field));
    }),
    { seed: 2, numRuns: 1_000 },
  );
});

test('a later write that equals the result of an earlier wrong write is kept', () => {
  expect(decideRevert(raw({ n: 1 }), editsOf([{ n: 0 }, { n: 1 }, { n: 2 }])).document).toEqual(
    raw({ n: 1 }),
  );
});

test('a field selects its parts and its parent, but not a longer name', () => {
  const edits = editsOf([
    { a: { b: 1 }, ab: 1, c: { d: 1 } },
    { a: { b: 2 }, ab: 2 },
  ]);
  const selected = (field: string) =>
    edits.filter((edit) => touchesField(edit, field)).map(({ path }) => path);
  expect([selected('a'), selected('c.d')]).toEqual([[['a', 'b']], [['c']]]);
});
