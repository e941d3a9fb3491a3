/** What a request loses, in responses, and the query parameter that accepts it. */
import { z } from 'zod';
import { isLossKind, LOSS_KINDS, type Loss, type LossKind } from '../base/lossKinds.ts';
import { flag, list, named, object, text, timestamp } from './schema.ts';

const loss: z.ZodType<Loss> = named('Loss', {
  kind: z.enum(LOSS_KINDS),
  description: text,
  intended: flag.describe('The request is for this loss, so it needs no acceptLoss.'),
  refused: flag.exactOptional().describe('The request is refused unless acceptLoss names this kind.'),
  remedy: text.exactOptional().describe('How to avoid the loss.'),
  path: text.exactOptional().describe('The field that causes it.'),
  backups: list(text).exactOptional().describe('The Backups that are lost.'),
  times: list(object({ from: timestamp, to: timestamp }))
    .exactOptional()
    .describe('The restorable times that are lost.'),
});

export const losses = list(loss).exactOptional().describe('What the request loses.');

export const acceptLoss: z.ZodType<readonly LossKind[]> = z
  .string()
  .default('')
  .transform((given) => given.split(',').filter(Boolean))
  .refine((words) => words.every(isLossKind), `must be a comma-separated list of ${LOSS_KINDS.join(', ')}`)
  .transform((words) => words.filter(isLossKind))
  .meta({ description: `Comma-separated kinds of loss to accept: ${LOSS_KINDS.join(', ')}` });

type ByKind = Readonly<Record<string, readonly LossKind[]>>;

/** What the creation or the change of an object can lose. */
export const WRITE_LOSSES: ByKind = {
  MongoDB: ['writes', 'restorable-times', 'backups', 'protection'],
  Restore: ['data', 'writes', 'protection'],
  Operation: ['data', 'writes', 'restorable-times', 'way-back'],
  Host: ['data'],
};

export const DELETION_LOSSES: ByKind = {
  MongoDB: ['data', 'writes', 'restorable-times', 'backups', 'undo', 'protection'],
  Backup: ['restorable-times', 'backups'],
  Restore: ['undo'],
};
