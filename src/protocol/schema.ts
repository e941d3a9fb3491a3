/**
 * Building blocks for the schemas of agent messages, from which their readonly types are inferred. `decode` returns fields
 * in the order of their schema, and agents compare and hash that JSON, so do not reorder fields.
 */
import { z } from 'zod';
import { secret } from '../base/secret.ts';

type Shape = z.core.$ZodShape;
type Variants = Readonly<Record<string, Shape>>;

/** The type of an object with these fields. */
export type ObjectOf<Fields extends Shape> = Readonly<z.output<z.ZodObject<Fields>>>;

/** The type of a union whose variants are named in the field `Tag`. `infer` keeps the schemas out of compiler errors. */
export type UnionOf<V extends Variants, Tag extends string = 'kind'> = {
  [Name in keyof V & string]: ObjectOf<Record<Tag, z.ZodLiteral<Name>> & V[Name]>;
}[keyof V & string] extends infer Expanded
  ? Expanded
  : never;

export const text = z.string();
export const number = z.number();
export const flag = z.boolean();
export const secretText = text.transform(secret<string>);
/** A name that is safe as a command-line argument and as a file name. */
export const identifier = text.regex(/^\w[\w:.-]*$/);
export const port = z.int().min(1).max(65_535);
/** Milliseconds since the epoch, within the range of `Date`. */
export const time = number.min(0).max(8e15);

/** Keeps the unknown fields that a newer peer sends, without adding them to the type. */
export const object = z.looseObject as unknown as <Fields extends Shape>(
  fields: Fields,
) => z.ZodType<ObjectOf<Fields>>;

export const list = <T>(item: z.ZodType<T>, limit = 10_000): z.ZodType<readonly T[]> =>
  z.array(item).max(limit);

export const record = <T>(value: z.ZodType<T>): z.ZodType<Readonly<Record<string, T>>> =>
  z.record(text, value);

/** An object whose content is passed on unchecked. */
export const opaque = <T = Readonly<Record<string, unknown>>>(): z.ZodType<NoInfer<T>> =>
  z.custom<T>((value) => z.core.util.isObject(value), 'Invalid input: expected object');

/** An optional field that is passed on unchecked, whatever its value. */
export const unchecked = <T>(): z.ZodExactOptional<z.ZodType<T>> => z.custom<T>().exactOptional();

export function union<V extends Variants, Tag extends string>(
  tag: Tag,
  variants: V,
): z.ZodType<UnionOf<V, Tag>> {
  const options = Object.entries(variants).map(([name, fields]) =>
    z.looseObject({ [tag]: z.literal(name), ...fields }),
  );
  return z.discriminatedUnion(tag, options as [z.ZodObject]) as z.ZodType as z.ZodType<UnionOf<V, Tag>>;
}
