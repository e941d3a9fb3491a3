/** Schemas of the recovery messages. */
import { z } from 'zod';
import type { ConfigMember } from '../protocol/facts.ts';
import { RECOVERY_STAGES, type RecoveryJob, type RecoveryReport } from '../protocol/recovery.ts';
import { storage } from './pbm.ts';
import { list, number, object, opaque, secretText, text, union } from './wire.ts';

const recovery = object({
  source: object({
    storage,
    password: secretText,
    snapshot: text.regex(/^[0-9a-f]{8,64}$/),
    replicaSet: text,
    restoreTo: number,
    fileLayout: z.record(text, text).exactOptional(),
  }),
  time: number.exactOptional(),
  skipChecks: z.boolean().exactOptional(),
});

export const recoveryJob = union<RecoveryJob>('kind', {
  directory: recovery.extend({
    directory: z.int().min(1),
    seed: object({
      config: object({ _id: text, version: number, members: list(opaque<ConfigMember>(), 50) }),
      term: z.int(),
      at: number,
    }),
  }),
  check: recovery,
  collection: recovery.extend({ from: text, to: text }),
});

export const recoveryReport: z.ZodType<RecoveryReport> = object({
  requestId: text,
  kind: z.enum(['directory', 'check', 'collection']),
  directory: number.exactOptional(),
  state: z.enum(['running', 'succeeded', 'failed']),
  stage: z.enum(RECOVERY_STAGES),
  message: text,
  doneBytes: number,
  totalBytes: number,
  fault: z.enum(['source', 'member', 'transient']).exactOptional(),
  outOfMemory: z.boolean().exactOptional(),
  position: text.exactOptional(),
  warnings: list(text).exactOptional(),
});
