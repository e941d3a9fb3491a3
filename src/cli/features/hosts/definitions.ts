import { Option } from 'commander';
import type { CliCommand } from '../../core/command.ts';
import { flag, parseMillis, timeOption } from '../../core/options.ts';

export function hostCommands(program: CliCommand): void {
  const host = program.command('host').description('add, drain and give up hosts');
  host
    .subcommand('token [name]', 'create a single-use join token for an agent')
    .option('--setup', 'print a command that installs the agent as a systemd service')
    .addOption(timeOption('--ttl <duration>', 'token lifetime', '1h').argParser(parseMillis))
    .run(async (c, o, name) => (await import('./commands.ts')).hostToken(c, name, o));
  host
    .subcommand('drain <name>', 'stop scheduling on a host and move its members')
    .option('--plan', 'show the moves and change nothing')
    .addOption(new Option('--undo', 'allow scheduling again and cancel the current move').conflicts('plan'))
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(timeOption('--timeout <duration>', 'time to wait for each move', '6h'))
    .examples('belay host drain db3 --plan', 'belay host drain db3 --yes')
    .run(async (c, o, name) => {
      const { drain, undoDrain } = await import('./drain.ts');
      return flag(o, 'undo') ? undoDrain(c, name) : drain(c, name, o);
    });
  host
    .subcommand('lost <name>', 'declare a host lost and replace its members')
    .option('--undo', 'use a host again after it has returned')
    .option('-y, --yes', 'do not ask for confirmation')
    .examples('belay host lost db3', 'belay host lost db3 --undo')
    .run(async (c, o, name) => (await import('./commands.ts')).declareLost(c, name, o));
}
