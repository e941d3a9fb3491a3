/** Building blocks for the schemas of responses. They give types and OpenAPI, and only tests validate a response with them. */
import { z } from 'zod';
import { type ObjectOf, text } from '../protocol/schema.ts';

export { flag, number, record, text } from '../protocol/schema.ts';

export type Json = Readonly<Record<string, unknown>>;

export const object = <Fields extends z.core.$ZodShape>(fields: Fields): z.ZodType<ObjectOf<Fields>> =>
  z.object(fields);

/** An object that has a name in OpenAPI, and so in generated clients. */
export const named = <Fields extends z.core.$ZodShape>(
  id: string,
  fields: Fields,
): z.ZodType<ObjectOf<Fields>> => object(fields).meta({ id });

export const list = <T>(item: z.ZodType<T>): z.ZodType<readonly T[]> => z.array(item);
export const items = <T>(item: z.ZodType<T>): z.ZodType<{ readonly items: readonly T[] }> =>
  object({ items: list(item) });
export const integer = z.number().meta({ type: 'integer' });
export const timestamp = text.meta({ format: 'date-time' });
export const json: z.ZodType<Json> = z.looseObject({});

/** Refers to a schema that the model contributes to OpenAPI. */
export const component = <T>(name: string): z.ZodType<T> =>
  z.custom<T>().meta({ $ref: `#/components/schemas/${name}` });
