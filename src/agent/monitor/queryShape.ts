/** Reduces a command to its shape. Only field names and known operators are copied, so no value can get through. */

import { isMap, type Loose, listAt, mapAt } from '../../model/paths.ts';
import type { AccessPattern, Collation, QueryShape } from '../../protocol/queryStatistics.ts';
import { accessPatterns } from './accessPatterns.ts';

const MAX_SHAPE = 1_000;
const MAX_DEPTH = 8;
const LOGICAL = new Set(['$and', '$or', '$nor']);
const OPAQUE = new Set(['$expr', '$where', '$text', '$jsonSchema', '$sampleRate']);
const OPERATORS = new Set(
  `$eq $ne $gt $gte $lt $lte $in $nin $all $not $elemMatch $exists $type $size $mod $regex $near $nearSphere
   $geoWithin $geoIntersects $bitsAllSet $bitsAnySet $bitsAllClear $bitsAnyClear`.split(/\s+/),
);
const COLLATION_OPTIONS =
  'locale strength caseLevel caseFirst numericOrdering alternate maxVariable normalization backwards'.split(
    ' ',
  );
const COMMAND_NAME = /^[a-zA-Z_]{1,60}$/;

interface Parts {
  readonly operation: string;
  readonly filter?: unknown;
  readonly sort?: unknown;
  readonly pipeline?: readonly unknown[];
}

/** `type` is that of a log entry, or the `op` of a current operation. Each statement of a write has its own. */
export function shapeOf(namespace: string, type: unknown, command: Loose, truncated = false): QueryShape {
  const { operation, filter, sort, pipeline } = partsOf(type, command);
  const collation = collationOf(command['collation']);
  const words = [
    ...(pipeline ? [`[${pipeline.map(stageText).join(', ')}]`] : []),
    ...(!pipeline && isMap(filter) ? [filterText(filter)] : []),
    ...(!pipeline && sortKeys(sort).length > 0 ? [`sort ${sortText(sort)}`] : []),
    ...(collation ? [`collation ${braces(Object.entries(collation).map(([k, v]) => `${k}: ${v}`))}`] : []),
    ...('hint' in command ? ['with hint'] : []),
    ...((truncated && isMap(filter)) || '$truncated' in command ? ['(truncated)'] : []),
  ];
  const shape = words.join(' ');
  // A hint overrides any new index, and a truncated $or may lack branches.
  const indexable = isMap(filter) && !('hint' in command) && !(truncated && shape.includes('$or'));
  const patterns: AccessPattern[] = indexable ? accessPatterns(filter, sortKeys(sort)) : [];
  return {
    namespace,
    operation,
    shape: shape.length > MAX_SHAPE ? `${shape.slice(0, MAX_SHAPE)}…` : shape,
    patterns,
    collation,
  };
}

function partsOf(type: unknown, command: Loose): Parts {
  const [name = ''] = Object.keys(command);
  const { q, filter = {}, query = {}, sort } = command;
  if (name === 'q') return { operation: type === 'remove' ? 'delete' : 'update', filter: q, sort };
  if (name === 'find') return { operation: name, filter, sort };
  if (name === 'count' || name === 'distinct') return { operation: name, filter: query };
  if (name.toLowerCase() === 'findandmodify') return { operation: 'findAndModify', filter: query, sort };
  if (name === 'aggregate') return { operation: name, ...pipelineParts(listAt(command, 'pipeline')) };
  if (name === 'update' || name === 'delete') {
    // A statement of bulkWrite names its collection by number.
    if (typeof command[name] === 'number') return { operation: name, filter, sort };
    const [first] = listAt(command, `${name}s`);
    return { operation: `${name} batch`, filter: isMap(first) ? first['q'] : undefined };
  }
  return { operation: COMMAND_NAME.test(name) ? name : 'command' };
}

/** An index serves the leading $match stages and one $sort among them. */
function pipelineParts(pipeline: readonly unknown[]): Omit<Parts, 'operation'> {
  const matches: unknown[] = [];
  let sort: unknown;
  for (const stage of pipeline) {
    if (isMap(stage) && '$match' in stage) matches.push(stage['$match']);
    else if (isMap(stage) && '$sort' in stage && sort === undefined) sort = stage['$sort'];
    else break;
  }
  return { pipeline, filter: { $and: matches }, sort };
}

function stageText(stage: unknown): string {
  const [name = ''] = isMap(stage) ? Object.keys(stage) : [];
  if (name === '$match') return `$match ${filterText(mapAt(stage, name))}`;
  if (name === '$sort') return `$sort ${sortText(mapAt(stage, name))}`;
  return /^\$[a-zA-Z_]{1,60}$/.test(name) ? name : '?';
}

const braces = (items: readonly string[]): string => `{${items.join(', ')}}`;
const fieldText = (name: string): string => (/^[\w.]+$/.test(name) ? name : JSON.stringify(name));

/** Neither the order of conditions nor the number of equal branches changes the shape. */
function filterText(filter: unknown, depth = 0): string {
  if (!isMap(filter) || depth > MAX_DEPTH) return '?';
  const conditions = Object.entries(filter).flatMap(([name, value]) => {
    if (LOGICAL.has(name) && Array.isArray(value)) {
      const branches = new Set(value.map((branch) => filterText(branch, depth + 1)));
      return `${name}: [${[...branches].sort().join(', ')}]`;
    }
    if (name.startsWith('$')) return OPAQUE.has(name) ? `${name}: ?` : [];
    return `${fieldText(name)}: ${conditionText(value, depth + 1)}`;
  });
  return braces(conditions.sort());
}

function conditionText(condition: unknown, depth: number): string {
  if (!isMap(condition) || depth > MAX_DEPTH) return '?';
  if ('$regularExpression' in condition) return '{$regex: ?}';
  // Anything else is a literal document, whose keys are data too.
  if (!Object.keys(condition).every((name) => name.startsWith('$'))) return '?';
  const operators = Object.keys(condition).filter((name) => OPERATORS.has(name));
  if (operators.every((name) => name === '$eq')) return '?';
  const operand = (name: string): string => {
    const value = mapAt(condition, name);
    if (name === '$not') return conditionText(value, depth + 1);
    if (name !== '$elemMatch') return '?';
    return (OPERATORS.has(Object.keys(value)[0] ?? '') ? conditionText : filterText)(value, depth + 1);
  };
  return braces(operators.sort().map((name) => `${name}: ${operand(name)}`));
}

/** The direction is 0 for `$meta`. */
const sortKeys = (sort: unknown): AccessPattern['sort'] =>
  Object.entries(isMap(sort) ? sort : {})
    .filter(([name]) => !name.startsWith('$'))
    .map(([name, direction]) => [name, typeof direction === 'number' ? Math.sign(direction) : 0]);

const sortText = (sort: unknown): string =>
  braces(sortKeys(sort).map(([name, direction]) => `${fieldText(name)}: ${direction || '?'}`));

/** Null for the binary comparison. */
export function collationOf(value: unknown): Collation | null {
  if (!isMap(value)) return null;
  const collation: Collation = {};
  for (const name of COLLATION_OPTIONS) {
    const option = value[name];
    if (typeof option === 'boolean' || typeof option === 'number') collation[name] = option;
    else if (typeof option === 'string' && /^[\w@=-]{1,40}$/.test(option)) collation[name] = option;
  }
  return (collation['locale'] ?? 'simple') === 'simple' ? null : collation;
}
