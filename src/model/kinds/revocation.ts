/** The records of revocations as they are read from a file. */

import { z } from 'zod';
import { attempt } from '../../base/attempt.ts';
import type { Revocation } from '../../base/revocations.ts';

const common = { name: z.string(), revision: z.int().positive(), at: z.number() };

export const revocationSchema: z.ZodType<Revocation> = z.union([
  z.object({ kind: z.enum(['token', 'apiKey', 'host']), ...common }),
  z.object({
    kind: z.enum(['user', 'password']),
    database: z.string(),
    ...common,
    lockedOut: z.string().exactOptional(),
    barred: z.array(z.object({ secret: z.string(), digest: z.string() })).exactOptional(),
  }),
]);

/** Empty if the text is damaged. */
export const parseRevocations = (text: string): readonly Revocation[] =>
  attempt(() => z.array(revocationSchema).parse(JSON.parse(text)), []);
