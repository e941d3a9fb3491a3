/** `status.patch`, and the build that a database runs in place of `spec.version`. */

import { z } from 'zod';
import { timestampText } from '../schema/fields.ts';

const trialSchema = z.strictObject({
  release: z.string().describe('Patch release that the entry refers to.'),
  state: z
    .enum(['Queued', 'Started', 'Applied', 'Failed'])
    .describe('Queued means that the database waits only for other databases.'),
  since: timestampText().optional().describe('Start of the state. For Applied, a crash restarts it.'),
});
export type PatchTrial = Readonly<z.output<typeof trialSchema>>;

export const patchStatusSchema = z
  .strictObject({
    state: z
      .enum(['Current', 'Waiting', 'Applying', 'Reverting', 'Failed'])
      .describe('Current means that there is no release to apply.'),
    version: z
      .string()
      .describe('Build that the members are to run: spec.version, or a later patch release.'),
    previous: z
      .string()
      .optional()
      .describe('Build to return to after a failure, or with the operation RevertPatch.'),
    release: z.string().optional().describe('Patch release that the state refers to.'),
    message: z.string().describe('What happens next, or what the release waits for.'),
    trial: trialSchema.optional().describe('The experience with a release, which other databases wait for.'),
  })
  .describe('Progress of automatic patches. It stays while members run a build that they chose.');
export type PatchStatus = Readonly<z.output<typeof patchStatusSchema>>;
