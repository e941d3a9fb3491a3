import type { Millis } from '../../../base/units.ts';
import type { Context } from '../../core/context.ts';
import { type Options, text } from '../../core/options.ts';
import { timeOf } from '../../core/time.ts';

/** The values of --since and --until. */
export function periodOf(context: Context, options: Options): Record<'since' | 'until', Millis | undefined> {
  const given = (option: string): Millis | undefined => {
    const value = text(options, option);
    return value === undefined ? undefined : timeOf(option, value, context.now());
  };
  return { since: given('since'), until: given('until') };
}
