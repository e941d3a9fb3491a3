/** Precomputed SCRAM credentials. MongoDB stores malformed ones without complaint, and then rejects every login. */
import { z } from 'zod';
import { wholeNumber } from '../schema/fields.ts';

export const SCRAM = {
  'SCRAM-SHA-256': { hash: 'sha256', keyBytes: 32, saltBytes: 28, iterations: 15_000 },
  'SCRAM-SHA-1': { hash: 'sha1', keyBytes: 20, saltBytes: 16, iterations: 10_000 },
} as const;
export type ScramMechanism = keyof typeof SCRAM;

export interface ScramCredentials {
  readonly iterationCount: number;
  readonly salt: string;
  readonly storedKey: string;
  readonly serverKey: string;
}

function base64(bytes: number): z.ZodType<string> {
  const pattern = new RegExp(`^[A-Za-z0-9+/]{${Math.ceil((bytes * 4) / 3)}}={${(3 - (bytes % 3)) % 3}}$`);
  return z.string().refine((text) => pattern.test(text), { error: `must be ${bytes} bytes in base64` });
}

export function scramSchema(mechanism: ScramMechanism): z.ZodType<ScramCredentials> {
  const { keyBytes, saltBytes } = SCRAM[mechanism];
  return z.object({
    iterationCount: wholeNumber(4096, 1_000_000),
    salt: base64(saltBytes),
    storedKey: base64(keyBytes),
    serverKey: base64(keyBytes),
  });
}

/** Parses the JSON form of a user's `credentials` in admin.system.users. Null if it is malformed or empty. */
export function parseUserCredentials(text: string): Partial<Record<ScramMechanism, ScramCredentials>> | null {
  const schema = z.strictObject({
    'SCRAM-SHA-256': scramSchema('SCRAM-SHA-256').exactOptional(),
    'SCRAM-SHA-1': scramSchema('SCRAM-SHA-1').exactOptional(),
  });
  try {
    const credentials = schema.parse(JSON.parse(text));
    return Object.keys(credentials).length === 0 ? null : credentials;
  } catch {
    return null;
  }
}
