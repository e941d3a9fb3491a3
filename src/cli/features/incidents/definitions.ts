/** The definitions of `belay incidents`, `belay incident` and `belay silence`. */
import { Option } from 'commander';
import type { CliCommand } from '../../core/command.ts';
import { parseCount, text } from '../../core/options.ts';

const load = (): Promise<typeof import('./commands.ts')> => import('./commands.ts');

export function incidentCommands(program: CliCommand): void {
  program
    .subcommand('incidents [database]', 'list past and present incidents, newest first')
    .option('--since <time>', 'only those that lasted until this time or later, such as 12h')
    .option('--until <time>', 'only those that began before this time')
    .option('--open', 'only those that are not closed')
    .option('--limit <number>', 'maximum number of incidents', parseCount, 50)
    .option('-A, --all-namespaces', 'list the incidents of all namespaces')
    .examples('belay incidents --since 12h -A', 'belay incidents orders')
    .run(async (c, o, name) => (await load()).listIncidents(c, name, o));
  const group = program.command('incident').description('show or acknowledge an incident');
  group
    .subcommand('show <id>', 'show an incident with its timeline')
    .run(async (c, _, id) => (await load()).showIncident(c, id));
  group
    .subcommand('acknowledge <id>', 'stop the reminders of an incident until it becomes worse')
    .option('--note <text>', 'shown with the incident')
    .run(async (c, o, id) => (await load()).acknowledge(c, id, text(o, 'note')));
}

export function silenceCommand(program: CliCommand): void {
  program
    .subcommand('silence [database]', "stop a database's notifications for a time, or list all silences")
    .option('--for <duration>', 'from 1m to 30d')
    .option('--reason <text>', 'shown with the silence')
    .addOption(new Option('--end', 'end the silence now').conflicts(['for', 'reason']))
    .examples('belay silence orders --for 2h --reason "moving the rack"', 'belay silence orders --end')
    .run(async (c, o, name) => (await load()).silence(c, name, o));
}
