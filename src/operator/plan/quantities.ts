/** Finds malformed quantities in pod settings. The API server refuses them without naming the field or the value. */
import type { Problem } from '../../base/error.ts';
import { formatPath, isMap, type Loose } from '../../model/paths.ts';

const QUANTITY = /^[+-]?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$/;
const FIELD =
  /([pP]odSpec(\[\d+\])?\.(cpu|memory)|\]\.(spec\.)?resources\.(limits|requests)[.[].+|\.emptyDir\.sizeLimit)$/;
const MAX_DEPTH = 12;

function visit(value: unknown, at: readonly (string | number)[]): readonly Problem[] {
  if (at.length > MAX_DEPTH) return [];
  if (Array.isArray(value)) return value.flatMap((item, index) => visit(item, [...at, index]));
  if (isMap(value)) return Object.entries(value).flatMap(([key, item]) => visit(item, [...at, key]));
  if (typeof value !== 'string' || QUANTITY.test(value.trim())) return [];
  const path = formatPath(at);
  return FIELD.test(path) ? [{ path, message: 'must be a Kubernetes quantity, such as 2, 700M or 4Gi' }] : [];
}

export const quantityProblems = (spec: Loose): readonly Problem[] => visit(spec, []);
