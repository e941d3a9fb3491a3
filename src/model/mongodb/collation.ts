/**
 * MongoDB stores the version of its ICU library in each collation, and aborts on data with another one. Belay compares the
 * major versions.
 */
import { z } from 'zod';
import type { DeepReadonly } from '../schema/fields.ts';
import { compareSeries } from './series.ts';

/** MongoDB's source includes this release, and the vendors' builds use it. */
export const BUNDLED_ICU = 57;
export const UNKNOWN_ICU = 0;

/** Only a preference: an installed build is inspected. */
export const condaIcu = (version: string): number => (compareSeries(version, '8.0') < 0 ? 75 : BUNDLED_ICU);

/** The most objects that are named. */
export const LISTED_COLLATED = 10;

const collatedObject = z.object({
  kind: z.enum(['collection', 'view', 'index']).describe('A collection has a default collation.'),
  namespace: z.string().describe('As "db.collection".'),
  index: z.string().optional().describe('Name of the index.'),
});
export type CollatedObject = DeepReadonly<z.output<typeof collatedObject>>;

export const collationUseSchema = z.object({
  icu: z.int().describe("Major version of the server's ICU library."),
  objects: z.array(collatedObject).describe(`Up to ${LISTED_COLLATED} objects that have a collation.`),
  count: z.int().describe('Number of those objects. One on several shards may count several times.'),
});
export type CollationUse = DeepReadonly<z.output<typeof collationUseSchema>>;

/** An unknown build conflicts with nothing. */
export const conflictsWith = (use: CollationUse | undefined, icu: number): use is CollationUse =>
  use !== undefined && use.count > 0 && icu !== UNKNOWN_ICU && use.icu !== icu;

const nameOf = ({ kind, namespace, index }: CollatedObject): string =>
  index === undefined ? `${kind} ${namespace}` : `index ${index} of ${namespace}`;

/** For the replica sets of one database. */
export function mergeUses(a: CollationUse, b: CollationUse): CollationUse {
  const added = b.objects.filter((object) => !a.objects.map(nameOf).includes(nameOf(object)));
  return {
    icu: a.count > 0 ? a.icu : b.icu,
    objects: [...a.objects, ...added].slice(0, LISTED_COLLATED),
    count: a.count + b.count - (b.objects.length - added.length),
  };
}

export function describeConflict(
  { icu, objects, count }: CollationUse,
  build: string,
  buildIcu: number,
): string {
  const more = count > objects.length ? ` and ${count - objects.length} more` : '';
  return `MongoDB ${build} has ICU ${buildIcu} and cannot open collations of ICU ${icu}: ${objects.map(nameOf).join(', ')}${more}`;
}
