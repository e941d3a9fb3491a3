/** `belay adopt finish`, `abort` and `resume`. */
import type { Command } from 'commander';
import { type AddSubcommand, examples, flag, timeOption } from '../../core/options.ts';

export function addAdoptionCommands(adopt: Command, subcommand: AddSubcommand): void {
  const add = (name: 'finish' | 'abort' | 'resume', description: string): Command =>
    subcommand(adopt, `${name} <name>`, description, async (context, options, [database = '']) =>
      (await import('./adoption.ts'))[name](context, database, {
        wait: options['wait'] !== false,
        plan: flag(options, 'plan'),
        yes: flag(options, 'yes'),
        timeoutMillis: options['timeout'] as number,
      }),
    )
      .option('--no-wait', 'do not wait for the operation to finish')
      .option('--plan', 'show the steps without running them')
      .addOption(timeOption('--timeout <duration>', 'maximum time to wait', '6h'));
  examples(
    add('finish', 'remove the last old member and replace the old key').option('-y, --yes', 'do not ask'),
    'belay adopt finish orders',
  );
  examples(
    add('abort', "give the replica set back to its old members, and delete Belay's"),
    'belay adopt abort orders',
  );
  examples(
    add('resume', 'continue after another tool has changed the members, or instead of an abort'),
    'belay adopt resume orders',
  );
}
