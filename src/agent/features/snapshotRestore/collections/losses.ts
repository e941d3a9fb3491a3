/** Says what an application will miss in a collection that takes the place of another. */
import type { Db } from 'mongodb';
import { formatCount, formatList, SECOND } from '../../../../base/units.ts';
import { isSameIndex } from '../../../../collections/indexes.ts';
import { differingFields, hasFlag, nestedFields, TTL } from '../../../../collections/options.ts';
import { canonical } from '../../../../collections/rawDocument.ts';
import { ignoreRefusal } from '../../../../driver/command.ts';
import type { Definition, Step } from './journal.ts';

const COUNT_LIMITS = { limit: 100_000, maxTimeMS: 10 * SECOND };

export const hasSameKey = (a: Definition, b: Definition): boolean =>
  canonical(a.sharding?.key) === canonical(b.sharding?.key);

export function lostDefinitions({ to, definition }: Step, replaced: Definition): readonly string[] {
  const indexes = replaced.indexes
    .filter((index) => !definition.indexes.some((own) => isSameIndex(own, index, [TTL])))
    .map((index) => `the ${hasFlag(index, 'unique') ? 'unique ' : ''}index ${index.get('name')}`);
  const losesValidator =
    replaced.options.has('validator') &&
    differingFields(definition.options, replaced.options).some((name) => name.startsWith('validat'));
  const lost = [...indexes, ...(losesValidator ? ['the validator'] : [])];
  // `formatList` would shorten a long list, and the user needs each name.
  const text = lost.length > 2 ? lost.join(', ') : formatList(lost);
  return lost.length === 0 ? [] : [`${to} lacks ${text} of the replaced collection`];
}

/** Counts the documents of the step's copy that its TTLs will delete at once, by the server's clock. */
export async function expiredDocuments(db: Db, { to, copy, definition }: Step): Promise<readonly string[]> {
  const { options, indexes } = definition;
  const timeField = nestedFields(options, 'timeseries').get('timeField');
  const ttls = [options, ...indexes].filter((fields) => fields.has(TTL));
  if (ttls.length === 0) return [];
  const { localTime } = await db.admin().command({ hello: 1 });
  const $or = ttls.map((fields) => {
    const [key = '_id'] =
      timeField === undefined ? nestedFields(fields, 'key').keys() : [`control.max.${timeField}`];
    const isOld = { [key]: { $lt: new Date(localTime - Number(fields.get(TTL)) * SECOND) } };
    return { $and: [isOld, nestedFields(fields, 'partialFilterExpression')] };
  });
  const count = await db.collection(copy).countDocuments({ $or }, COUNT_LIMITS).catch(ignoreRefusal);
  if (count === undefined) return [`${to} has a TTL, which may delete restored documents at once`];
  const amount = `${count === COUNT_LIMITS.limit ? 'at least ' : ''}${formatCount(count, timeField === undefined ? 'document' : 'bucket')}`;
  return count === 0
    ? []
    : [
        `a TTL deletes ${amount} of ${to} at once; to keep them, restore again with pauseExpiry (--pause-expiry)`,
      ];
}
