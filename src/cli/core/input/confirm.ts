import { usage } from '../../../base/error.ts';
import type { Context } from '../context.ts';
import { EXIT, Exit } from '../exit.ts';
import { inLine } from '../output.ts';

/** Asks before a destructive action. Without a terminal, it throws `Usage` with the fix. */
export async function confirm({ io, terminal }: Context, consequence: string, fix: string): Promise<void> {
  if (io.ask === null) throw usage(`this ${consequence}`, fix);
  if (await io.ask(inLine(`This ${consequence}. Continue?`))) return;
  terminal.err('nothing was changed');
  throw new Exit(EXIT.failed);
}
