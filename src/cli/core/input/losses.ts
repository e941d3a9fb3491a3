/** Shows what a request loses, and gets the user's consent. `--yes` confirms only what the request is for. */
import { describeLosses, kindsOf, refusedAmong, refuseLosses } from '../../../base/losses.ts';
import type { Loss, LossKind } from '../../../base/lossKinds.ts';
import { type Context, warn } from '../context.ts';
import { confirm } from './confirm.ts';

/** The options of a command that can lose something. */
export interface LossOptions {
  readonly yes?: boolean | undefined;
  readonly acceptLoss?: readonly LossKind[] | undefined;
}

/** The value of the query parameter `acceptLoss`. */
export const acceptLossQuery = (kinds: readonly LossKind[] = []): string | undefined =>
  [...new Set(kinds)].join(',') || undefined;

export const canAsk = ({ io }: Context, { yes }: LossOptions): boolean => !yes && io.ask !== null;

/** Asks about the refused losses, and refuses them in a script or with `--yes`. Returns the kinds that the request may accept. */
export async function askAboutRefused(
  context: Context,
  losses: readonly Loss[] = [],
  options: LossOptions = {},
): Promise<readonly LossKind[]> {
  const refused = refusedAmong(losses);
  if (!canAsk(context, options)) refuseLosses(losses);
  else if (refused.length > 0)
    await confirm(context, `loses ${describeLosses(refused)} (${kindsOf(refused).join(', ')})`, '');
  return [...(options.acceptLoss ?? []), ...kindsOf(refused)];
}

/** Asks about the losses that the request is for, unless it has `--yes`. */
export async function confirmPurpose(
  context: Context,
  losses: readonly Loss[] = [],
  { yes }: LossOptions = {},
  fix = 'add --yes to confirm',
): Promise<void> {
  const intended = losses.filter((loss) => loss.intended);
  if (!yes && intended.length > 0)
    await confirm(context, `permanently loses ${describeLosses(intended)}`, fix);
}

/** The command's name says that these go. */
const isObvious = ({ kind, intended }: Loss): boolean => intended && (kind === 'data' || kind === 'backups');

/** `subject` precedes "loses". */
export function warnOfLosses(context: Context, losses: readonly Loss[] = [], subject = 'this'): void {
  for (const loss of losses) if (!isObvious(loss)) warn(context, `${subject} loses ${loss.description}`);
}
