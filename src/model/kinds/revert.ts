/** `spec.revert` of a Restore, which selects writes to take back, and its result. */
import { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { pointOf, timestampOf } from '../../base/oplogPosition.ts';
import { type DeepReadonly, positionText, someText } from '../schema/fields.ts';
import { type Loose, listAt, mapAt, textAt } from '../schema/paths.ts';
import { queryFilter } from './drill.ts';

export const WRITE_KINDS = ['insert', 'update', 'delete'] as const;
export type WriteKind = (typeof WRITE_KINDS)[number];

/** `plain` writes have no session in the oplog. They include those of updateMany, deleteMany and TTL indexes. */
export const WRITE_SOURCES = ['plain', 'retryable', 'transaction'] as const;
export type WriteSource = (typeof WRITE_SOURCES)[number];

const MAX_FIELDS = 100;

export const revertSchema = z.strictObject({
  until: positionText()
    .optional()
    .describe(
      'The selected writes precede this oplog position. With dropped, it is optional, and names the last of several drops.',
    ),
  dropped: z
    .boolean()
    .optional()
    .describe('The collections were dropped at the position, so each of their documents counts as deleted.'),
  writes: z
    .array(z.enum(WRITE_KINDS))
    .min(1)
    .optional()
    .describe('Select only these kinds of writes. Defaults to all.'),
  sources: z
    .array(z.enum(WRITE_SOURCES))
    .min(1)
    .optional()
    .describe(
      'Select only plain writes, such as those of updateMany and deleteMany, retryable writes, or transactions. Defaults to all.',
    ),
  fields: z
    .array(someText())
    .min(1)
    .max(MAX_FIELDS)
    .optional()
    .describe('Take back only the updates of these fields, such as "price" or "address.city".'),
  filter: queryFilter()
    .optional()
    .describe(
      'Select only the documents that match this query before or after the write, as a string of Extended JSON.',
    ),
  preview: z.boolean().optional().describe('Only count the selected writes, and change nothing.'),
});
export type Revert = DeepReadonly<z.output<typeof revertSchema>>;

const writeCounts = {
  inserts: z.int().describe('Number of selected inserts.'),
  updates: z.int().describe('Number of selected updates.'),
  deletes: z.int().describe('Number of selected deletes.'),
};

const selectedSchema = z.strictObject({
  ...writeCounts,
  collections: z
    .array(
      z.strictObject({
        namespace: z.string().describe('Name of the collection.'),
        ...writeCounts,
        fields: z
          .array(
            z.strictObject({
              name: z.string().describe('Dotted name of the field.'),
              updates: z.int().describe('Number of selected updates that changed it.'),
            }),
          )
          .describe('The fields with the most updates.'),
      }),
    )
    .describe('The collections with the most selected writes.'),
});
export type SelectedWrites = DeepReadonly<z.output<typeof selectedSchema>>;

export const revertTotalsSchema = z.strictObject({
  updated: z.int().describe('Number of documents that got earlier values back.'),
  reinserted: z.int().describe('Number of deleted documents that were inserted again.'),
  removed: z.int().describe('Number of inserted documents that were deleted.'),
  unchanged: z.int().describe('Number of documents that had their earlier values already.'),
  conflicts: z.int().describe('Number of documents in which something could not be taken back.'),
});
export type RevertTotals = z.output<typeof revertTotalsSchema>;

export const revertResultSchema = z.strictObject({
  selected: selectedSchema.exactOptional().describe('The selected writes. Absent for an undo.'),
  documents: revertTotalsSchema.exactOptional().describe('What happened to them. Absent for a preview.'),
  conflictsIn: z
    .array(z.string())
    .exactOptional()
    .describe('The collections that list the conflicts with their values, until you drop them.'),
});
export type RevertResult = DeepReadonly<z.output<typeof revertResultSchema>>;

/** The rules for a Restore's spec that has `revert`. */
export function revertProblems(spec: Loose, given: (field: string) => boolean): readonly Problem[] {
  const revert = mapAt(spec, 'revert');
  const problems: Problem[] = [];
  const add = (field: string, message: string): void =>
    void problems.push({ path: `spec.${field}`, message });
  for (const field of ['from', 'restoreAs', 'replace', 'users', 'pauseExpiry', 'previousData'].filter(given))
    add(field, 'cannot be combined with spec.revert; remove one of them');
  if (revert['preview'] === true && given('keepFor'))
    add('keepFor', 'has no effect in a preview, which changes nothing; remove it');
  if (!given('oplogPosition') && !given('pointInTime'))
    add('oplogPosition', 'is required with spec.revert; set it or spec.pointInTime to the first wrong write');
  if (revert['dropped'] === true) {
    for (const field of ['writes', 'sources', 'fields'].filter((name) => revert[name] != null))
      add(`revert.${field}`, 'has no effect on a dropped collection; remove it');
  }
  const from = pointOf({
    oplogPosition: textAt(spec, 'oplogPosition'),
    pointInTime: textAt(spec, 'pointInTime'),
  });
  const until = pointOf({ oplogPosition: textAt(revert, 'until') });
  if (revert['until'] == null && revert['dropped'] !== true)
    add('revert.until', 'is required; set it to the position after the last wrong write');
  if (from && until && Number.isFinite(from.time) && timestampOf(until) <= timestampOf(from))
    add('revert.until', 'must be later than the first wrong write');
  const writes = listAt(revert, 'writes');
  if (revert['fields'] != null && writes.some((kind) => kind !== 'update'))
    add('revert.fields', 'selects only updates, so it cannot be combined with inserts or deletes; remove it');
  return problems;
}
