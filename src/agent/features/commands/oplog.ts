import type { CommandOutcome, MemberCommand } from '../../../protocol/goalConfig.ts';
import { admin, type CommandContext, done } from '../../core/database/commandContext.ts';

/** Resizes this member's oplog. The size is not replicated, survives restarts, and is safe to set twice. */
export async function resizeOplog(
  context: CommandContext,
  { as, sizeMB }: Extract<MemberCommand, { kind: 'resizeOplog' }>,
): Promise<CommandOutcome> {
  await admin(context, as).command({ replSetResizeOplog: 1, size: sizeMB });
  return done();
}
