import { type Command, Option } from 'commander';
import { type AddSubcommand, examples, flag, timeOption } from '../../core/options.ts';

export function drainCommand(host: Command, subcommand: AddSubcommand): void {
  examples(
    subcommand(
      host,
      'drain <name>',
      'stop scheduling on a host and move its members',
      async (c, o, [name = '']) => {
        const { drain, undoDrain } = await import('./drain.ts');
        if (flag(o, 'undo')) return undoDrain(c, name);
        return drain(c, name, {
          plan: flag(o, 'plan'),
          yes: flag(o, 'yes'),
          timeoutMillis: o['timeout'] as number,
        });
      },
    )
      .option('--plan', 'show the moves and change nothing')
      .addOption(new Option('--undo', 'allow scheduling again and cancel the current move').conflicts('plan'))
      .option('-y, --yes', 'do not ask for confirmation')
      .addOption(timeOption('--timeout <duration>', 'time to wait for each move', '6h')),
    'belay host drain db3 --plan',
    'belay host drain db3 --yes',
  );
}
