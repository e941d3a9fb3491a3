/**
 * Decides what a revert may change in a document. It compares bytes, so 1 differs from 1.0, and no collation applies. Pure.
 *
 * A mistake turned `{price: 5, tags: [1]}` into `{price: 0, tags: []}`, which gives two edits. If the application has since
 * pushed a tag, `price` returns to 5, and `tags` is a conflict. An array is one value, because a later write can move its elements.
 */
import { encodeFields, RawDocument, type RawField } from '../../../../collections/rawDocument.ts';

/** Undefined stands for an absent field or document. */
export type Value = Omit<RawField, 'name'>;
type Path = readonly string[];

/** Takes back one write's change of one field, or of the whole document if the path is empty. */
export interface Edit {
  readonly path: Path;
  /** The position among its siblings to which an absent field returns. */
  readonly index: number;
  /** The value that the write left. */
  readonly expected: Value | undefined;
  /** The value before the write. */
  readonly wanted: Value | undefined;
}

export interface Conflict extends Edit {
  readonly current: Value | undefined;
}

const DOCUMENT = 3;

export const documentValue = (value: Buffer): Value => ({ type: DOCUMENT, value });

export const isSame = (a: Value | undefined, b: Value | undefined): boolean =>
  a && b ? a.type === b.type && a.value.equals(b.value) : a === b;

const fieldsOf = (value: Value | undefined): RawField[] | undefined =>
  value?.type === DOCUMENT ? [...new RawDocument(value.value).rawFields()] : undefined;

const byName = (fields: readonly RawField[]): ReadonlyMap<string, RawField> =>
  new Map(fields.map((field) => [field.name, field]));

/** The edits that turn `after` into `before`. Removals come first, so that each returning field finds its position. */
export function editsBetween(
  before: Value | undefined,
  after: Value | undefined,
  path: Path = [],
  index = 0,
): readonly Edit[] {
  if (isSame(before, after)) return [];
  const whole = [{ path, index, expected: after, wanted: before }];
  const [earlier, later] = [fieldsOf(before), fieldsOf(after)];
  if (earlier === undefined || later === undefined) return whole;
  const [earlierByName, laterByName] = [byName(earlier), byName(later)];
  if (earlierByName.size < earlier.length || laterByName.size < later.length) return whole;
  const added = later.filter(({ name }) => !earlierByName.has(name));
  const orderOf = (fields: readonly RawField[]): string =>
    fields.flatMap(({ name }) => (earlierByName.has(name) && laterByName.has(name) ? name : [])).join('\0');
  // Queries compare embedded documents with the order of their fields.
  if (path.length > 0 && orderOf(earlier) !== orderOf(later)) return whole;
  return [
    ...added.flatMap((field) => editsBetween(undefined, field, [...path, field.name])),
    ...earlier.flatMap((field, at) =>
      editsBetween(field, laterByName.get(field.name), [...path, field.name], at),
    ),
  ];
}

/** Whether one path is inside the other. */
const overlap = (a: Path, b: Path): boolean => a.every((name, at) => at >= b.length || name === b[at]);

/** Whether the edit changes the field with this dotted name, a part of it, or a value that contains it. */
export function touchesField({ path }: Edit, field: string): boolean {
  const [own, other] = [`${path.join('.')}.`, `${field}.`];
  return own.startsWith(other) || other.startsWith(own);
}

/** Null if the field's parent is no longer a document. */
function valueAt(parent: Value | undefined, [name, ...rest]: Path): Value | undefined | null {
  if (name === undefined) return parent;
  const fields = fieldsOf(parent);
  return fields
    ? valueAt(
        fields.findLast((field) => field.name === name),
        rest,
      )
    : null;
}

function withEdit(parent: Value | undefined, edit: Edit, depth = 0): Value | undefined {
  const name = edit.path[depth];
  if (name === undefined) return edit.wanted;
  const fields = fieldsOf(parent) ?? [];
  const at = fields.findLastIndex((field) => field.name === name);
  const value = withEdit(fields[at], edit, depth + 1);
  const replacement = value === undefined ? [] : [{ ...value, name }];
  if (at < 0) fields.splice(edit.index, 0, ...replacement);
  else fields.splice(at, 1, ...replacement);
  return documentValue(encodeFields(fields));
}

export interface Decision {
  readonly document: Value | undefined;
  readonly conflicts: readonly Conflict[];
}

/**
 * Applies each edit whose field is still as its write left it. The edits of newer writes come first. Once a field has kept a later
 * write's value, no older edit changes it, even if that value happens to be the expected one.
 */
export function decideRevert(current: Value | undefined, edits: readonly Edit[]): Decision {
  const kept: Path[] = [];
  const conflicts: Conflict[] = [];
  let document = current;
  for (const edit of edits) {
    const value = valueAt(document, edit.path);
    const isKept = kept.some((path) => overlap(path, edit.path));
    if (value !== null && !isKept && isSame(value, edit.expected)) {
      document = withEdit(document, edit);
      continue;
    }
    if (!isKept) kept.push(edit.path);
    if (value === null || !isSame(value, edit.wanted))
      conflicts.push({ ...edit, current: value ?? undefined });
  }
  return { document, conflicts };
}

/** The decision if the server refuses the reverted document, as for a unique index. */
export const refusedRevert = (current: Value | undefined, edits: readonly Edit[]): Decision => ({
  document: current,
  conflicts: edits
    .map((edit) => ({ ...edit, current: valueAt(current, edit.path) ?? undefined }))
    .filter((conflict) => !isSame(conflict.current, conflict.wanted)),
});
