import type { Command } from 'commander';
import { type AddSubcommand, examples, flag } from '../../core/options.ts';

export function lostHostCommand(host: Command, subcommand: AddSubcommand): void {
  examples(
    subcommand(
      host,
      'lost <name>',
      'declare a host lost and replace its members',
      async (c, o, [name = '']) =>
        (await import('./lostHost.ts')).declareLost(c, name, {
          undo: flag(o, 'undo'),
          yes: flag(o, 'yes'),
        }),
    )
      .option('--undo', 'use a host again after it has returned')
      .option('-y, --yes', 'do not ask for confirmation'),
    'belay host lost db3',
    'belay host lost db3 --undo',
  );
}
