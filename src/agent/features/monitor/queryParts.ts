/** Takes a command apart into the filter, sort and limit that the query planner gets. The parts contain values. */

import { isMap, type Loose, listAt, mapAt, numberAt, textAt } from '../../../model/schema/paths.ts';

const COMMAND_NAME = /^[a-zA-Z_]{1,60}$/;
/** Begins the pipeline that the server makes of a query on a time series, as a later batch logs it. */
export const UNPACK = '$_internalUnpackBucket';

export interface QueryParts {
  readonly operation: string;
  readonly filter?: unknown;
  readonly sort?: unknown;
  readonly skip?: number;
  /** The number of results after which the query stops. */
  readonly limit?: number | undefined;
  /** The field of a `distinct`. */
  readonly key?: string | undefined;
  readonly pipeline?: readonly unknown[];
  /** Each result is one document that matched the filter. */
  readonly returnsMatches?: boolean;
}

const positive = (value: unknown, key: string): number | undefined =>
  Math.abs(numberAt(value, key) ?? 0) || undefined;

/** `type` is that of a log entry, or the `op` of a current operation. */
export function partsOf(type: unknown, command: Loose): QueryParts {
  const [name = ''] = Object.keys(command);
  const { q, filter = {}, query = {}, sort } = command;
  const window = { skip: positive(command, 'skip') ?? 0, limit: positive(command, 'limit') };
  const statement = { sort, returnsMatches: true, limit: command['multi'] === true ? undefined : 1 };
  if (name === 'q')
    return type === 'remove'
      ? { ...statement, operation: 'delete', filter: q, limit: window.limit }
      : { ...statement, operation: 'update', filter: q };
  if (name === 'find') return { operation: name, filter, sort, ...window, returnsMatches: true };
  if (name === 'count') return { operation: name, filter: query, ...window };
  if (name === 'distinct') return { operation: name, filter: query, key: textAt(command, 'key') };
  if (name.toLowerCase() === 'findandmodify')
    return { operation: 'findAndModify', filter: query, sort, limit: 1 };
  if (name === 'aggregate') return { operation: name, ...pipelineParts(listAt(command, 'pipeline')) };
  if (name === 'update' || name === 'delete') {
    // A statement of bulkWrite names its collection by number.
    if (typeof command[name] === 'number') return { ...statement, operation: name, filter };
    const [first] = listAt(command, `${name}s`);
    return { operation: `${name} batch`, filter: isMap(first) ? first['q'] : undefined };
  }
  return { operation: COMMAND_NAME.test(name) ? name : 'command' };
}

export const stageName = (stage: unknown): string => (isMap(stage) ? (Object.keys(stage)[0] ?? '') : '');

/** The server moves a $match before the stages that leave its fields unchanged. */
function pipelineParts(pipeline: readonly unknown[]): Omit<QueryParts, 'operation'> {
  const conditions: Loose[] = [];
  const reshapes: Keeps[] = [];
  const isKept: Keeps = (field) => reshapes.every((keeps) => keeps(field));
  let sort: unknown;
  let limit: number | undefined;
  let skip = 0;
  let returnsMatches = true;
  for (const stage of pipeline.slice(stageName(pipeline[0]) === UNPACK ? 1 : 0)) {
    const name = stageName(stage);
    const isOpen = skip === 0 && limit === undefined;
    const keeps = keptBy(name, mapAt(stage)[name]);
    if (keeps !== null) reshapes.push(keeps);
    else if (name === '$match' && isOpen) {
      const all = conjuncts(mapAt(stage, name));
      const moved = all.filter((each) => reshapes.length === 0 || fieldsOf(each).every(isKept));
      conditions.push(...moved);
      returnsMatches = moved.length === all.length;
    } else if (name === '$sort' && isOpen && sort === undefined && reshapes.length === 0)
      sort = mapAt(stage, name);
    else if (name === '$skip' && limit === undefined) skip += positive(stage, name) ?? 0;
    else if (name === '$limit' && limit === undefined) limit = positive(stage, name);
    else returnsMatches = false;
    if (!returnsMatches) break;
  }
  return { pipeline, filter: { $and: conditions }, sort, skip, limit, returnsMatches };
}

/** Whether a stage passes the field on unchanged. */
type Keeps = (field: string) => boolean;

const isWithin = (field: string, parent: string): boolean => `${field}.`.startsWith(`${parent}.`);
const without =
  (changed: readonly unknown[]): Keeps =>
  (field) =>
    !field.startsWith('$') && changed.every((path) => String(path).split('.')[0] !== field.split('.')[0]);

/** Null unless the stage returns one document for each that it gets. */
function keptBy(name: string, spec: unknown): Keeps | null {
  if (name === '$unset') return without([spec].flat());
  if (!isMap(spec)) return null;
  if (name === '$set' || name === '$addFields') return without(Object.keys(spec));
  if (name !== '$project') return null;
  const paths = (...values: readonly unknown[]): string[] =>
    Object.keys(spec).filter((path) => values.includes(spec[path]));
  if (paths(0, false).length === Object.keys(spec).length) return without(Object.keys(spec));
  return (field) => paths(1, true).some((path) => isWithin(field, path));
}

/** An operator such as $expr stands for the fields that it may read. */
const fieldsOf = (filter: unknown): readonly string[] =>
  Object.entries(mapAt(filter)).flatMap(([name, value]) =>
    /^\$(and|or|nor)$/.test(name) && Array.isArray(value) ? value.flatMap(fieldsOf) : name,
  );

/** Filters with one key each, which all have to match. */
export function conjuncts(filter: unknown): Loose[] {
  return Object.entries(mapAt(filter)).flatMap(([name, value]): Loose[] => {
    if (name === '$comment') return [];
    const isNested = Array.isArray(value) && (name === '$and' || (name === '$or' && value.length === 1));
    return isNested ? value.flatMap((part: unknown) => conjuncts(part)) : [{ [name]: value }];
  });
}
