/** Reads a mongodb.com/v1 spec into typed values. A malformed value is reported and left out, so that the rest is still checked. */
import { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { isMap } from '../schema/paths.ts';
import { problemsFromIssues } from '../schema/problems.ts';
import { fieldsOf, namesAt, schemaAt, unwrap } from '../schema/shapes.ts';
import { nearest } from '../schema/suggest.ts';
import type { Conversion } from './conversion.ts';
import type { MongodbComSpec } from './mongodbComSchema.ts';

/** `T` with every field optional. Free-form maps stay as they are. */
export type Read<T> = T extends readonly (infer Item)[]
  ? readonly Read<Item>[]
  : T extends object
    ? string extends keyof T
      ? T
      : { readonly [Key in keyof T]?: Read<T[Key]> | undefined }
    : T;

export type Spec = Read<MongodbComSpec>;

/** The result keeps unknown fields, for `reportUnknown`. */
export function readSpec<Schema extends z.ZodObject>(
  schema: Schema,
  value: unknown,
): { readonly spec: Read<z.output<Schema>>; readonly problems: readonly Problem[] } {
  const issues = schema.safeParse(value).error?.issues ?? [];
  const found = problemsFromIssues(issues, value, { namesAt: (path) => namesAt(schema, path) });
  return {
    spec: (issues.length === 0 ? value : (wellFormed(schema, value) ?? {})) as Read<z.output<Schema>>,
    problems: found.map(({ path, message }) => ({ path: path === '' ? 'spec' : `spec.${path}`, message })),
  };
}

function wellFormed(wrapped: z.core.$ZodType, value: unknown): unknown {
  const schema = unwrap(wrapped);
  // A malformed entry becomes an empty one, so that the others keep their indexes.
  if (schema instanceof z.ZodArray && schema.element instanceof z.ZodObject)
    return Array.isArray(value) ? value.map((item) => wellFormed(schema.element, item) ?? {}) : undefined;
  if (!(schema instanceof z.ZodObject)) return z.safeParse(schema, value).success ? value : undefined;
  if (!isMap(value)) return undefined;
  const fields = fieldsOf(schema);
  const entries = Object.entries(value).map(([key, item]) => [
    key,
    wellFormed(fields.get(key) ?? z.unknown(), item),
  ]);
  return Object.fromEntries(entries.filter(([, item]) => item !== undefined));
}

/** Reports and saves unknown fields at any depth. */
export function reportUnknown(
  value: unknown,
  schema: z.core.$ZodType,
  conversion: Conversion,
  path: PropertyKey[] = [],
): void {
  if (Array.isArray(value)) {
    const item = schemaAt(schema, [0]);
    if (item === undefined) return;
    for (const [index, entry] of value.entries()) reportUnknown(entry, item, conversion, [...path, index]);
    return;
  }
  const fields = fieldsOf(schema);
  if (!isMap(value) || fields.size === 0) return;
  for (const [key, entry] of Object.entries(value)) {
    const field = fields.get(key);
    const here = [...path, key];
    if (field !== undefined) reportUnknown(entry, field, conversion, here);
    else if (!isReported(here, conversion)) {
      const near = nearest(key, [...fields.keys()]);
      const hint = near === undefined ? '' : `; did you mean ${near}?`;
      conversion.unknown(here, entry, `unknown field, has no effect${hint}`);
    }
  }
}

// Skips the children of an ignored field, and fields that are validated elsewhere.
function isReported(path: readonly PropertyKey[], conversion: Conversion): boolean {
  const top = String(path[0]);
  return (
    Object.hasOwn(conversion.kept, top) || top === 'arbiters' || (top === 'security' && path[1] === 'roles')
  );
}
