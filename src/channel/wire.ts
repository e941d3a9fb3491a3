/** Encoding and decoding of channel messages. */
import { z } from 'zod';
import { type BelayError, permanent } from '../base/error.ts';
import { Secret } from '../base/secret.ts';

/** The message must not quote a received value, which may be a secret. */
export function protocolError(message: string): BelayError {
  return permanent(
    'ProtocolError',
    message,
    'Run the same release of Belay on the control plane and on all hosts.',
  );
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
