/** Limits on input files and request bodies. They bound the work of everything that later walks a document. */
import type { Problem } from '../../base/error.ts';
import { MIB } from '../../base/units.ts';
import { formatPath, isMap, type Loose } from '../schema/paths.ts';

/** Listed for users in docs/input-files.md. */
export const INPUT_LIMITS = {
  fileBytes: 4 * MIB,
  documents: 1_000,
  depth: 100,
  mapKeys: 10_000,
  listItems: 100_000,
  pathLength: 1_024,
  aliasValues: 200_000,
  aliasText: 4 * MIB,
  specValues: 10_000,
} as const;

/** The error message for each limit. */
export const OVER_LIMIT: Readonly<Record<keyof typeof INPUT_LIMITS, string>> = {
  fileBytes: `the input is larger than ${INPUT_LIMITS.fileBytes / MIB} MiB; split it into several files`,
  documents: `the input has more than ${INPUT_LIMITS.documents} documents; split it into several files`,
  depth: `the document is nested deeper than ${INPUT_LIMITS.depth} levels; each part of a dotted key is a level`,
  mapKeys: `this map has more than ${INPUT_LIMITS.mapKeys} keys`,
  listItems: `this list has more than ${INPUT_LIMITS.listItems} items`,
  pathLength: `a field path is longer than ${INPUT_LIMITS.pathLength} characters`,
  aliasValues: `aliases expand to more than ${INPUT_LIMITS.aliasValues} values; use fewer aliases or smaller anchors`,
  aliasText: `aliases expand to more than ${INPUT_LIMITS.aliasText / MIB} MiB of text; use fewer aliases or smaller anchors`,
  specValues: `has more than ${INPUT_LIMITS.specValues} values`,
};

interface Violation {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}

/** The first place where a parsed YAML or JSON value exceeds a limit or cannot be stored as JSON. */
export function structureProblem(value: unknown): Problem | undefined {
  const found = check(value, 0, 0);
  return found && { path: formatPath(found.path), message: found.message };
}

const here = (message: string): Violation => ({ path: [], message });

function check(value: unknown, depth: number, pathLength: number): Violation | undefined {
  if (Array.isArray(value)) return checkList(value, depth + 1, pathLength);
  if (isMap(value)) return checkMap(value, depth, pathLength);
  // JSON.stringify would turn it into null, which means "not set".
  if (typeof value === 'number' && !Number.isFinite(value))
    return here('this number is not finite; quote it if it is text');
  return undefined;
}

function checkList(list: readonly unknown[], depth: number, pathLength: number): Violation | undefined {
  if (depth > INPUT_LIMITS.depth) return here(OVER_LIMIT.depth);
  if (list.length > INPUT_LIMITS.listItems) return here(OVER_LIMIT.listItems);
  for (const [index, item] of list.entries()) {
    const found = check(item, depth, pathLength);
    if (found !== undefined) return { ...found, path: [index, ...found.path] };
  }
  return undefined;
}

function checkMap(map: Loose, depth: number, pathLength: number): Violation | undefined {
  const keys = Object.keys(map);
  if (keys.length > INPUT_LIMITS.mapKeys) return here(OVER_LIMIT.mapKeys);
  for (const key of keys) {
    const levels = key.includes('.') ? key.split('.', INPUT_LIMITS.depth + 1).length : 1;
    if (depth + levels > INPUT_LIMITS.depth) return here(OVER_LIMIT.depth);
    if (pathLength + key.length > INPUT_LIMITS.pathLength) return here(OVER_LIMIT.pathLength);
    const found = check(map[key], depth + levels, pathLength + key.length + 1);
    if (found !== undefined) return { ...found, path: [key, ...found.path] };
  }
  return undefined;
}

/** Kinds that list the nodes and disks of a whole fleet. */
const LARGE_KINDS: readonly unknown[] = ['Topology', 'MaintenanceTask'];

/** Refuses a spec that is too large to validate quickly. */
export function specSizeProblem(document: Loose): Problem | undefined {
  if (LARGE_KINDS.includes(document['kind'])) return undefined;
  const pending = [document['spec']];
  let count = 0;
  while (pending.length > 0) {
    const value = pending.pop();
    if (typeof value !== 'object' || value === null) continue;
    for (const [key, child] of Object.entries(value)) {
      // A dotted key stands for one nested map per dot.
      count += key.split('.').length;
      if (count > INPUT_LIMITS.specValues) return { path: 'spec', message: OVER_LIMIT.specValues };
      pending.push(child);
    }
  }
  return undefined;
}
