import type { CommandOutcome, MemberCommand } from '../../../protocol/goalConfig.ts';
import { type CommandContext, done } from '../../core/database/commandContext.ts';
import { endpointOf } from '../../core/database/mongo.ts';

/**
 * Has the server read its certificate files again (5.0 and later, every kind of process in any state). A bad file is an
 * error and leaves what was served; connections that are open keep theirs.
 */
export async function rotateCertificates(
  context: CommandContext,
  { as }: Extract<MemberCommand, { kind: 'rotateCertificates' }>,
): Promise<CommandOutcome> {
  context.signal.throwIfAborted();
  // The current certificate may have expired. The port belongs to the member's process, and SCRAM proves both sides.
  const client = context.clients.get({ ...endpointOf(context.config), unverified: true }, as);
  await client.db('admin').command({ rotateCertificates: 1 });
  return done();
}
