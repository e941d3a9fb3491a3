/** Sorts the fields of a query into equality, sort and range conditions, the order of a good compound index. */

import { isMap, type Loose, listAt } from '../../model/paths.ts';
import type { AccessPattern } from '../../protocol/queryStatistics.ts';

const MAX_FIELDS = 8;
const MAX_FIELD_LENGTH = 200;
const MAX_BRANCHES = 4;
const EQUALITY = ['$eq', '$in', '$all'];
const RANGE = ['$gt', '$gte', '$lt', '$lte', '$regex', '$regularExpression'];
/** These already use an index of their own kind. */
const SPECIAL = ['$text', '$near', '$nearSphere'];
/** How the log writes values that JSON lacks. */
const TYPED_VALUE = /^\$(oid|date|number\w+|binary|uuid|timestamp|symbol|minKey|maxKey|ref)$/;

interface Conditions {
  readonly equality: Set<string>;
  readonly range: Set<string>;
  /** The branches of each `$or`. */
  readonly alternatives: (readonly unknown[])[];
  /** A compound index cannot span two arrays. */
  array?: string;
  special?: true;
}

/** Empty if no ordinary index would help. */
export function accessPatterns(filter: Loose, sort: AccessPattern['sort']): AccessPattern[] {
  const conditions = conditionsOf(filter);
  if (conditions.special || conditions.equality.has('_id')) return [];
  const [branches = []] = isSelective(conditions) ? [] : conditions.alternatives;
  const each = branches.map(conditionsOf);
  // Without an index for every branch, the server scans the collection.
  const patterns =
    each.length > 0 && each.every(isSelective)
      ? each.filter(({ equality }) => !equality.has('_id')).map((branch) => patternOf(branch, sort))
      : [patternOf(conditions, sort)];
  const distinct = [...new Map(patterns.map((pattern) => [JSON.stringify(pattern), pattern])).values()];
  return distinct.length <= MAX_BRANCHES && distinct.every(isUsable) ? distinct : [];
}

const isSelective = ({ equality, range }: Conditions): boolean => equality.size + range.size > 0;

function patternOf({ equality, range }: Conditions, sort: AccessPattern['sort']): AccessPattern {
  const order = sort.some(([, direction]) => direction === 0)
    ? []
    : sort.filter(([field]) => !equality.has(field));
  const isPlaced = (field: string): boolean => equality.has(field) || order.some(([name]) => name === field);
  return {
    equality: [...equality].sort().slice(0, MAX_FIELDS),
    sort: order.slice(0, MAX_FIELDS),
    range: [...range]
      .filter((field) => !isPlaced(field))
      .sort()
      .slice(0, MAX_FIELDS),
  };
}

/** In mongosh, an object would reorder integer keys and lose `__proto__`. */
function isUsable({ equality, sort, range }: AccessPattern): boolean {
  const fields = [...equality, ...sort.map(([field]) => field), ...range];
  return (
    fields.length > 0 &&
    fields.every((field) => field.length <= MAX_FIELD_LENGTH && !/^(\d*|__proto__)$|\.\$/.test(field))
  );
}

function conditionsOf(filter: unknown): Conditions {
  const conditions: Conditions = { equality: new Set(), range: new Set(), alternatives: [] };
  addFilter(conditions, filter, '');
  return conditions;
}

function addFilter(into: Conditions, filter: unknown, prefix: string): void {
  if (!isMap(filter)) return;
  for (const name of Object.keys(filter).sort()) {
    if (name === '$and') for (const part of listAt(filter, name)) addFilter(into, part, prefix);
    else if (name === '$or' && prefix === '') into.alternatives.push(listAt(filter, name));
    else if (SPECIAL.includes(name)) into.special = true;
    else if (!name.startsWith('$')) addCondition(into, prefix + name, filter[name]);
  }
}

function addCondition(into: Conditions, field: string, condition: unknown): void {
  const names = isMap(condition) ? Object.keys(condition) : [];
  const has = (operators: readonly string[]): boolean => names.some((name) => operators.includes(name));
  if (has(['$all', '$elemMatch'])) {
    into.array ??= field;
    if (field !== into.array && !field.startsWith(`${into.array}.`)) return;
  }
  const isLiteral = !names[0]?.startsWith('$') || TYPED_VALUE.test(names[0]);
  if (isLiteral || has(EQUALITY)) into.equality.add(field);
  else if (has(SPECIAL)) into.special = true;
  else if (has(RANGE)) into.range.add(field);
  else if (isMap(condition) && isMap(condition['$elemMatch'])) {
    const element = condition['$elemMatch'];
    if (/^\$(?!and$)/.test(Object.keys(element)[0] ?? '')) addCondition(into, field, element);
    else addFilter(into, element, `${field}.`);
  }
}
