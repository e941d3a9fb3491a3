/** The verbs of maintenance tasks and their options. */
import { type Command, Option } from 'commander';
import { BelayError } from '../../base/error.ts';
import type { Wanted, Which } from '../commands/maintenance.ts';
import {
  examples,
  flag,
  type MakeVerb,
  type Options,
  parseCount,
  parsePriority,
  parseTimeout,
  text,
  timeOption,
} from './options.ts';

const parseNames = (value: string, previous: string[]): string[] => [
  ...previous,
  ...value.split(',').filter((n) => n !== ''),
];

/** What a task is about and how much it may cost. */
function wanting(command: Command, duration: string): Command {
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

const wantedOf = (o: Options): Wanted => ({
  hosts: o['hosts'] as readonly string[],
  nodes: o['nodes'] as readonly string[],
  topology: text(o, 'topology'),
  mode: String(o['mode']),
  duration: String(o['duration']),
  priority: o['priority'] as number,
  reason: String(o['reason']),
  name: text(o, 'name'),
  together: flag(o, 'together'),
  maxInFlight: (o['inFlight'] as number | undefined) ?? 0,
  stepDown: flag(o, 'stepDown'),
});

const WAIT_DEFAULT = '1h';

/** How long to wait until all is granted; null: not at all. A time limit for no wait would be ignored. */
function waitOf(o: Options): number | null {
  const limit = o['timeout'] as number | undefined;
  if (flag(o, 'wait')) return limit ?? parseTimeout(WAIT_DEFAULT);
  if (limit === undefined) return null;
  throw new BelayError('Usage', '--timeout requires --wait', {
    retry: 'never',
    fix: 'add --wait, or remove --timeout to create the task and return immediately',
  });
}

/** Parts of what a task holds. */
const which = (command: Command): Command =>
  command
    .option('--host, --hosts <hosts>', 'only these hosts (default: all locks of the task)', parseNames, [])
    .option('--action <ids>', 'only these action IDs', parseNames, []);

const whichOf = (o: Options): Which => ({
  hosts: o['hosts'] as readonly string[],
  actions: o['action'] as readonly string[],
});

const verbs = () => import('../commands/maintenance.ts');

/** Adds them below the program. */
export function maintenanceVerbs(program: Command, verb: MakeVerb): void {
  const parent = program.command('maintenance').description('take hosts out of service safely');
  taskVerbs(parent, verb);
  heldVerbs(parent, verb);
  fleetVerbs(parent, verb);
  runVerb(parent, verb);
}

/** Asking for hosts, and looking whether they are granted. */
function taskVerbs(parent: Command, verb: MakeVerb): void {
  examples(
    wanting(
      verb(parent, 'create', 'request locks on hosts or nodes', async (c, o) =>
        (await verbs()).create(c, wantedOf(o), waitOf(o)),
      ),
      '30m',
    )
      .option('--together', 'grant all locks together or none')
      .option('--in-flight <number>', 'maximum number of locks held at a time', parseCount)
      .option('--wait', 'wait until all locks are granted')
      .addOption(
        new Option('--timeout <duration>', `timeout for --wait (default: ${WAIT_DEFAULT})`).argParser(
          parseTimeout,
        ),
      ),
    'belay maintenance create --host db6 --mode strong --duration 30m --reason "kernel update"',
  ).addHelpText(
    'after',
    `
Exit codes: 0 task created, even if still pending; 2 usage error; 3 --wait timed out; 4 refused.
In scripts, use --wait, or check first with belay maintenance explain, which exits with 4 if a lock would be pending.`,
  );
  verb(parent, 'list', 'list maintenance tasks', async (c, o) =>
    (await verbs()).list(c, text(o, 'owner'), flag(o, 'all')),
  )
    .option('--owner <name>', 'only tasks of this owner')
    .option('--all', "include the control plane's own locks and requests");
  verb(parent, 'get <name>', "show a task's owner, locks and pending actions", async (c, _, [name = '']) =>
    (await verbs()).get(c, name),
  );
  verb(parent, 'refresh <name>', "retry a task's pending actions", async (c, _, [name = '']) =>
    (await verbs()).refresh(c, name),
  );
}

/** What becomes of what a task holds. */
function heldVerbs(parent: Command, verb: MakeVerb): void {
  which(
    verb(parent, 'extend <name>', "extend a task's locks", async (c, o, [name = '']) =>
      (await verbs()).extend(c, name, String(o['duration']), whichOf(o)),
    ).requiredOption('--duration <duration>', 'new duration, counted from now; never shortens a lock'),
  ).addHelpText(
    'after',
    `
Exit codes: 0 locked for at least that long; 1 task or lock not found; 2 usage error;
4 refused: the task has another owner or holds no locks yet.`,
  );
  which(
    verb(parent, 'complete <name>', "release a task's locks before they expire", async (c, o, [name = '']) =>
      (await verbs()).complete(c, name, whichOf(o)),
    ),
  ).addHelpText(
    'after',
    '\nExit codes: 0 released; 1 task or lock not found; 2 usage error; 4 the task holds no locks yet.',
  );
  verb(parent, 'drop <name>', 'delete a task and release its locks', async (c, _, [name = '']) =>
    (await verbs()).drop(c, name),
  );
}

/** What is about all machines rather than one task. */
function fleetVerbs(parent: Command, verb: MakeVerb): void {
  verb(parent, 'nodes', 'list members and nodes with their state and locks', async (c, o) =>
    (await verbs()).nodes(c, text(o, 'cluster'), flag(o, 'byHost')),
  )
    .option('--cluster <name>', 'only this topology or database (NAMESPACE/NAME)')
    .option('--by-host', 'list hosts instead, with pending tasks and warnings');
  wanting(
    verb(parent, 'explain', 'show which locks would be granted now, and why (dry run)', async (c, o) =>
      (await verbs()).explain(c, wantedOf(o)),
    ),
    '30m',
  )
    .option('--together', 'grant all locks together or none')
    .addHelpText(
      'after',
      '\nExit codes: 0 all locks would be granted; 2 usage error; 4 a lock would be pending or refused, or maintenance is switched off.',
    );
  verb(parent, 'switch <on|off>', 'enable or disable the granting of new locks', async (c, _, [to = '']) =>
    (await verbs()).switchGrants(c, to),
  );
}

function runVerb(parent: Command, verb: MakeVerb): void {
  examples(
    wanting(
      verb(
        parent,
        'run [command...]',
        'lock each host in turn and run a command for it',
        async (c, o, command) =>
          (await import('../commands/maintenanceRun.ts')).run(c, wantedOf(o), {
            command,
            allHosts: flag(o, 'allHosts'),
            settleMillis: o['settle'] as number,
            keepGoing: flag(o, 'keepGoing'),
          }),
      ),
      '1h',
    )
      .option('--all-hosts', 'select all hosts')
      .option('--in-flight <number>', 'maximum number of hosts at a time', parseCount, 1)
      .addOption(timeOption('--settle <duration>', 'delay between the command and the health check', '5s'))
      .option('--keep-going', 'continue with the remaining hosts if the command fails'),
    'belay maintenance run --all-hosts --in-flight 1 -- ssh {host} sudo reboot',
  ).addHelpText(
    'after',
    '\nExit codes: 0 succeeded on all hosts; 1 failed on some (failed and skipped hosts are listed); 2 usage error; 4 refused; 130 interrupted.',
  );
}
