/** Building blocks for the zod schemas of channel messages. */
import { z } from 'zod';
import { BelayError } from '../base/error.ts';
import { Secret, secret } from '../base/secret.ts';

/** The message must not quote a received value, which may be a secret. */
export function protocolError(message: string): BelayError {
  return new BelayError('ProtocolError', message, {
    retry: 'never',
    fix: 'Run the same release of Belay on the control plane and on all hosts.',
  });
}

/** Stops at the first error, so that a large invalid message costs no more than a valid one. */
const FIRST_ERROR = { abortEarly: true, reportInput: false };

/** Throws `ProtocolError` with the path of the first invalid field. */
export function decode<T>(schema: z.ZodType<T>, value: unknown, name: string): T {
  const result = schema.safeParse(value, FIRST_ERROR);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  throw protocolError(`${z.core.toDotPath([name, ...(issue?.path ?? [])])}: ${issue?.message}`);
}

/** A JSON copy with every Secret in plain text: only for the wire and the agent's private cache. */
export function reveal(value: object): Readonly<Record<string, unknown>> {
  return JSON.parse(
    JSON.stringify(value, function (this: Record<string, unknown>, key, json) {
      const field = this[key];
      return field instanceof Secret ? field.reveal() : json;
    }),
  );
}

export const text = z.string();
export const number = z.number();
export const flag = z.boolean();
export const secretText = text.transform(secret<string>);

/** Keeps the unknown fields that a newer peer sends, without adding them to the type. */
export const object = z.looseObject as unknown as typeof z.object;

export const list = <T>(item: z.ZodType<T>, limit = 10_000): z.ZodType<T[]> => z.array(item).max(limit);

/** An object whose content is passed on unchecked. */
export const opaque = <T = Record<string, unknown>>(): z.ZodType<T> =>
  z.custom<T>((value) => z.core.util.isObject(value), 'Invalid input: expected object');

type Variants<T extends Record<Tag, string>, Tag extends string> = {
  readonly [K in T[Tag]]: z.ZodType<Omit<T & Record<Tag, K>, Tag>>;
};

/** The schema of the union `T`, discriminated by `tag`. A missing variant or required field is a type error. */
export function union<T extends Record<Tag, string>, Tag extends string = 'kind'>(
  tag: Tag,
  variants: Variants<T, Tag>,
): z.ZodType<T> {
  const options = Object.entries(variants).map(([name, fields]) =>
    object({ [tag]: z.literal(name), ...(fields as z.ZodObject).shape }),
  );
  return z.discriminatedUnion(tag, options as unknown as [z.ZodObject]) as z.ZodType as z.ZodType<T>;
}
