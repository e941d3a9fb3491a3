/** Declares the `belay maintenance` subcommands. */
import { Option } from 'commander';
import { usage } from '../../../base/error.ts';
import type { CliCommand } from '../../core/command.ts';
import {
  flag,
  type Options,
  parseCount,
  parsePriority,
  parseTimeout,
  text,
  timeOption,
} from '../../core/options.ts';

const parseNames = (value: string, previous: string[]): string[] => [
  ...previous,
  ...value.split(',').filter((n) => n !== ''),
];

/** Adds the options that describe a task. */
function withTaskOptions(command: CliCommand, duration: string): CliCommand {
  return command
    .option(
      '--host, --hosts <hosts>',
      'hosts to lock, with all their nodes (comma-separated or repeated)',
      parseNames,
      [],
    )
    .option('--node, --nodes <names>', 'member names (orders-0) or topology node IDs', parseNames, [])
    .option('--topology <name>', 'topology of the nodes (default: the managed databases)')
    .addOption(
      new Option('--mode <mode>', 'availability mode, which limits how many nodes may be unavailable')
        .choices(['strong', 'weak', 'smart', 'force'])
        .default('strong'),
    )
    .option('--duration <duration>', 'time after which each lock expires', duration)
    .option('--priority <number>', 'task priority; lower numbers go first', parsePriority, 0)
    .option('--step-down', 'step down affected primaries before granting the lock')
    .option('--reason <text>', 'reason for the maintenance, shown to other users', '')
    .option('--name <name>', 'task name (default: generated)');
}

const WAIT_DEFAULT = '1h';

/** The timeout of --wait; null without --wait. */
function waitOf(o: Options): number | null {
  const limit = o['timeout'] as number | undefined;
  if (flag(o, 'wait')) return limit ?? parseTimeout(WAIT_DEFAULT);
  if (limit === undefined) return null;
  throw usage(
    '--timeout requires --wait',
    'add --wait, or remove --timeout to create the task and return immediately',
  );
}

/** Adds the options that select some of a task's locks. */
const selection = (command: CliCommand): CliCommand =>
  command
    .option('--host, --hosts <hosts>', 'only these hosts (default: all locks of the task)', parseNames, [])
    .option('--action <ids>', 'only these action IDs', parseNames, []);

const load = () => import('./commands.ts');

export function maintenanceCommands(program: CliCommand): void {
  const parent = program.command('maintenance').description('take hosts out of service safely');
  taskCommands(parent);
  lockCommands(parent);
  fleetCommands(parent);
  runCommand(parent);
}

function taskCommands(parent: CliCommand): void {
  withTaskOptions(parent.subcommand('create', 'request locks on hosts or nodes'), '30m')
    .option('--together', 'grant all locks together or none')
    .option('--in-flight <number>', 'maximum number of locks held at a time', parseCount)
    .option('--wait', 'wait until all locks are granted')
    .option('--timeout <duration>', `timeout for --wait (default: ${WAIT_DEFAULT})`, parseTimeout)
    .examples('belay maintenance create --host db6 --mode strong --duration 30m --reason "kernel update"')
    .addHelpText(
      'after',
      `
Exit codes: 0 task created, even if still pending; 2 usage error; 3 --wait timed out; 4 refused.
In scripts, use --wait, or check first with belay maintenance explain, which exits with 4 if a lock would be pending.`,
    )
    .run(async (c, o) => (await load()).create(c, o, waitOf(o)));
  parent
    .subcommand('list', 'list maintenance tasks')
    .option('--owner <name>', 'only tasks of this owner')
    .option('--all', "include the control plane's own locks and requests")
    .run(async (c, o) => (await load()).list(c, text(o, 'owner'), flag(o, 'all')));
  parent
    .subcommand('get <name>', "show a task's owner, locks and pending actions")
    .run(async (c, _, name) => (await load()).get(c, name));
  parent
    .subcommand('refresh <name>', "retry a task's pending actions")
    .run(async (c, _, name) => (await load()).refresh(c, name));
}

function lockCommands(parent: CliCommand): void {
  selection(
    parent
      .subcommand('extend <name>', "extend a task's locks")
      .requiredOption('--duration <duration>', 'new duration, counted from now; never shortens a lock'),
  )
    .addHelpText(
      'after',
      `
Exit codes: 0 locked for at least that long; 1 task or lock not found; 2 usage error;
4 refused: the task has another owner or holds no locks yet.`,
    )
    .run(async (c, o, name) => (await load()).extend(c, name, o));
  selection(parent.subcommand('complete <name>', "release a task's locks before they expire"))
    .addHelpText(
      'after',
      '\nExit codes: 0 released; 1 task or lock not found; 2 usage error; 4 the task holds no locks yet.',
    )
    .run(async (c, o, name) => (await load()).complete(c, name, o));
  parent
    .subcommand('drop <name>', 'delete a task and release its locks')
    .run(async (c, _, name) => (await load()).drop(c, name));
}

function fleetCommands(parent: CliCommand): void {
  parent
    .subcommand('nodes', 'list members and nodes with their state and locks')
    .option('--cluster <name>', 'only this topology or database (NAMESPACE/NAME)')
    .option('--by-host', 'list hosts instead, with pending tasks and warnings')
    .run(async (c, o) => (await load()).nodes(c, text(o, 'cluster'), flag(o, 'byHost')));
  withTaskOptions(
    parent.subcommand('explain', 'show which locks would be granted now, and why (dry run)'),
    '30m',
  )
    .option('--together', 'grant all locks together or none')
    .addHelpText(
      'after',
      '\nExit codes: 0 all locks would be granted; 2 usage error; 4 a lock would be pending or refused, or maintenance is switched off.',
    )
    .run(async (c, o) => (await load()).explain(c, o));
  parent
    .subcommand('switch <on|off>', 'enable or disable the granting of new locks')
    .run(async (c, _, to) => (await load()).switchGrants(c, to));
}

function runCommand(parent: CliCommand): void {
  withTaskOptions(
    parent.subcommand('run [command...]', 'lock each host in turn and run a command for it'),
    '1h',
  )
    .option('--all-hosts', 'select all hosts')
    .option('--in-flight <number>', 'maximum number of hosts at a time', parseCount, 1)
    .addOption(timeOption('--settle <duration>', 'delay between the command and the health check', '5s'))
    .option('--keep-going', 'continue with the remaining hosts if the command fails')
    .examples('belay maintenance run --all-hosts --in-flight 1 -- ssh {host} sudo reboot')
    .addHelpText(
      'after',
      '\nExit codes: 0 succeeded on all hosts; 1 failed on some (failed and skipped hosts are listed); 2 usage error; 4 refused; 130 interrupted.',
    )
    .run(async (c, o, ...command) => (await import('./run.ts')).run(c, command, o));
}
