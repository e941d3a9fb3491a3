/** The steps that change restored data before anybody can connect. They are a user's text, so no message repeats their values. */

import { z } from 'zod';
import { checkedText, type DeepReadonly } from '../schema/fields.ts';
import { isMap, type Loose } from '../schema/paths.ts';
import { collectionOf, isSystemNamespace } from './restoreNames.ts';

/** The operators that run JavaScript. */
export const JAVASCRIPT: ReadonlySet<string> = new Set(['$where', '$function', '$accumulator', '$code']);

/** The prefix of the collections in which Belay keeps copies of an application's documents. */
export const OWN_COLLECTIONS = 'belay.';

function collectionProblem(text: string): string | undefined {
  if (!/^[^./\\\s"$\p{Cc}]{1,63}\.[^$\p{Cc}]{1,250}$/u.test(text) || collectionOf(text) === '*')
    return 'must be one collection, such as "shop.orders"';
  if (collectionOf(text).startsWith(OWN_COLLECTIONS))
    return "must not be one of Belay's collections, which every transform drops";
  return isSystemNamespace(text) ? 'must not be a system namespace' : undefined;
}

function valueProblem(value: unknown): string | undefined {
  if (Number.isInteger(value) && !Number.isSafeInteger(value))
    return 'has an integer that JSON cannot hold exactly; write it as {"$numberLong": "DIGITS"}';
  if (typeof value !== 'object' || value === null) return undefined;
  const script = Object.keys(value).find((key) => JAVASCRIPT.has(key));
  if (script !== undefined) return `must not contain ${script}, which runs JavaScript`;
  return Object.values(value).map(valueProblem).find(Boolean);
}

const hasOnlyOperators = (value: unknown): boolean =>
  isMap(value) && Object.keys(value).length > 0 && Object.keys(value).every((key) => key.startsWith('$'));

function stepProblem(step: Loose): readonly [field: string, message: string | undefined] {
  const { filter, update } = step;
  const [action, other] = ['update', 'delete', 'drop'].filter((field) => step[field] !== undefined);
  if (action === undefined) return ['update', 'is required without delete or drop'];
  if (other !== undefined) return [other, `cannot be combined with ${action}; use two steps`];
  if (action === 'delete' && filter === undefined)
    return ['filter', 'is required with delete; {} deletes all documents'];
  if (action === 'drop' && filter !== undefined)
    return ['filter', 'cannot be combined with drop; to remove some documents, use delete: true'];
  const stages = [update].flat();
  if (action === 'update' && (stages.length === 0 || !stages.every(hasOnlyOperators)))
    return ['update', 'must be update operators, such as {$set: {name: "x"}}, or a pipeline of stages'];
  return valueProblem(filter) ? ['filter', valueProblem(filter)] : ['update', valueProblem(update)];
}

const document = z.record(z.string(), z.unknown());

const stepSchema = z
  .strictObject({
    collection: checkedText('shop.orders', collectionProblem).describe(
      'The collection, as "db.collection". The restore fails if it does not exist.',
    ),
    filter: document
      .optional()
      .describe('A query filter in Extended JSON. Without it, an update changes all documents.'),
    update: z
      .union([document, z.array(document)], {
        error: 'must be a map of update operators, or a list of stages',
      })
      .optional()
      .describe('An update document or pipeline in Extended JSON, as for updateMany.'),
    delete: z.literal(true).optional().describe('Delete the documents that match the filter.'),
    drop: z.literal(true).optional().describe('Drop the collection.'),
  })
  .superRefine((step, context) => {
    const [field, message] = stepProblem(step);
    if (message !== undefined) context.addIssue({ code: 'custom', path: [field], message });
  });

export const transformSchema = z.array(stepSchema).min(1, { error: 'must have at least one step' });
export type Transform = DeepReadonly<z.output<typeof transformSchema>>;
export type TransformStep = Transform[number];

export const transformField = transformSchema
  .optional()
  .describe(
    'Steps that change the restored data, in this order, before anybody can connect. If one fails, the restore fails. Snapshots of replica sets only.',
  );
