/** Lists the features' commands and builds the program from them. */

import { Command, Help } from 'commander';
import { CliCommand, COMMON } from './core/command.ts';
import { addScriptOptions } from './core/conventions.ts';
import { type Io, realIo } from './core/io.ts';
import { accessCommands, tokenCommands } from './features/access/definitions.ts';
import { backupCommands, restoreCommands } from './features/backups/definitions.ts';
import { certificateCommand } from './features/certificates/definitions.ts';
import { connectCommand, passwordCommand } from './features/connections/definitions.ts';
import {
  agentCommand,
  healthCommand,
  operatorCommand,
  podAgentCommand,
  serverCommand,
  upCommand,
} from './features/daemons/definitions.ts';
import { demoCommand } from './features/demo/definitions.ts';
import { doctorCommand } from './features/doctor/definitions.ts';
import { adoptCommands, migrateCommands } from './features/external/definitions.ts';
import { hostCommands } from './features/hosts/definitions.ts';
import { incidentCommands, silenceCommand } from './features/incidents/definitions.ts';
import { initCommand } from './features/init/definitions.ts';
import { installCommand } from './features/install/definitions.ts';
import { localCommands } from './features/local/definitions.ts';
import { lockOutCommands } from './features/lockOut/definitions.ts';
import { maintenanceCommands } from './features/maintenance/definitions.ts';
import { mcpCommand } from './features/mcp/definitions.ts';
import { notificationCommands } from './features/notifications/definitions.ts';
import { operationCommands } from './features/operations/definitions.ts';
import { planCommand } from './features/preview/definitions.ts';
import { apiKeyCommands } from './features/projects/definitions.ts';
import { queryCommands } from './features/queries/definitions.ts';
import { rehearseCommand } from './features/rehearsals/definitions.ts';
import {
  changeCommands,
  deleteCommand,
  readCommands,
  waitCommand,
} from './features/resources/definitions.ts';
import { selftestCommand } from './features/selftest/definitions.ts';
import { setupCommands } from './features/setup/definitions.ts';
import { siteCommands } from './features/sites/definitions.ts';
import { keyCommands, stateCommands } from './features/state/definitions.ts';

const DEFINITIONS: readonly ((program: CliCommand) => void)[] = [
  readCommands,
  incidentCommands,
  queryCommands,
  waitCommand,
  connectCommand,
  doctorCommand,
  initCommand,
  changeCommands,
  planCommand,
  deleteCommand,
  rehearseCommand,
  adoptCommands,
  migrateCommands,
  operationCommands,
  siteCommands,
  notificationCommands,
  silenceCommand,
  selftestCommand,
  backupCommands,
  restoreCommands,
  hostCommands,
  maintenanceCommands,
  stateCommands,
  keyCommands,
  certificateCommand,
  mcpCommand,
  tokenCommands,
  accessCommands,
  lockOutCommands,
  apiKeyCommands,
  passwordCommand,
  localCommands,
  installCommand,
  upCommand,
  healthCommand,
  demoCommand,
  serverCommand,
  agentCommand,
  podAgentCommand,
  operatorCommand,
  setupCommands,
];

type CommandGroups = Readonly<Record<string, readonly string[]>>;

/** The headings of `belay --help` and their commands, in the order shown. */
const HELP_GROUPS: CommandGroups = {
  'Get started': ['demo', 'up', 'init', 'console', 'explain', 'help'],
  'Create and change': ['plan', 'apply', 'edit', 'patch', 'delete', 'wait', 'convert'],
  Inspect: ['status', 'get', 'describe', 'events', 'logs', 'doctor'],
  'Connect and tune': ['connect', 'queries', 'current-ops', 'kill-op', 'compact', 'balancer'],
  'Back up and restore': ['backup', 'restore', 'resume-expiry', 'accept-data-loss', 'selftest'],
  'Restart, move and repair members': [
    'restart',
    'switchover',
    'replace',
    'resync',
    'move',
    'move-data',
    'suspend',
    'resume',
    'force-reconfig',
    'site',
    'operations',
    'cancel',
  ],
  'Upgrade and patch MongoDB': [
    'catalog',
    'install',
    'rehearse',
    'raise-fcv',
    'retry-patch',
    'skip-patch',
    'revert-patch',
    'override-windows',
  ],
  'Bring in an existing MongoDB': ['adopt', 'migrate', 'cutover', 'restart-migration'],
  Alerts: ['notifications', 'incidents', 'incident', 'silence'],
  'Credentials and access': [
    'access',
    'lock-out',
    'rotate',
    'reset-password',
    'certificate',
    'token',
    'api-key',
    'mcp',
    'audit',
  ],
  'Hosts and the control plane': ['setup', 'host', 'maintenance', 'state', 'key'],
  'Run a process': ['server', 'agent', 'operator', 'pod-agent', 'health'],
  'This program': ['version', 'completion'],
};

/** The commands that `belay` without arguments shows. */
const FIRST_COMMANDS: CommandGroups = {
  'Get started': ['demo', 'up', 'init'],
  'Create and change databases': ['plan', 'apply', 'connect'],
  'See how they are': ['status', 'describe', 'console'],
  'Protect and repair them': ['backup', 'restore', 'restart'],
};

/** One paragraph for each heading, with the names and descriptions of its commands. */
function commandGroups(groups: CommandGroups, commands: readonly Command[]): readonly string[] {
  const width = Math.max(...Object.values(groups).flatMap((names) => names.map((name) => name.length)));
  const line = (name: string): string => {
    const command = commands.find((each) => each.name() === name);
    return `  ${name.padEnd(width)}  ${command?.summary() || command?.description()}`;
  };
  return Object.entries(groups).map(([heading, names]) => [`${heading}:`, ...names.map(line)].join('\n'));
}

export function shortHelp(program: Command): string {
  const hint = 'belay --help lists all commands, and belay COMMAND --help explains one.';
  return `${[program.description(), ...commandGroups(FIRST_COMMANDS, program.commands), hint].join('\n\n')}\n`;
}

const helpCommand = (): Command =>
  new Command('help').argument('[command]').description('show help for a command');

/** These read the options of other commands. */
const NEED_ALL = ['help', 'complete', 'setup'];

interface Run {
  /** Commander prints the help and the usage errors here. */
  readonly helpIo?: Io;
  readonly firstWord?: string | undefined;
}

export function buildProgram(
  version: string,
  io: Io = realIo(),
  { helpIo = io, firstWord = '' }: Run = {},
): Command {
  const program = new CliCommand('belay', io)
    .commonOptions()
    .description('Deploy and manage MongoDB databases from declarative YAML.')
    .version(version, '-V, --version')
    .showSuggestionAfterError(true)
    .showHelpAfterError(`(${TOP_HINT})`)
    .enablePositionalOptions()
    .configureOutput({ writeOut: helpIo.out, writeErr: helpIo.err })
    .configureHelp({ helpWidth: 100, ...HELP })
    .addHelpCommand(helpCommand())
    .addHelpText('after', FOOTER)
    .exitOverride();
  if (/^[a-z]/.test(firstWord) && !NEED_ALL.includes(firstWord)) program.only = firstWord;
  for (const define of DEFINITIONS) define(program);
  addScriptOptions(program);
  for (const group of program.commands) addHelpHints(group);
  return program;
}

/** After a usage error, names the help that lists the group's subcommands or the subcommand's options. */
function addHelpHints(group: Command): void {
  const parent = `belay ${group.name()}`;
  group.showHelpAfterError(
    `(${group.commands.length > 0 ? `${parent} --help lists the commands` : TOP_HINT})`,
  );
  for (const child of group.commands)
    child.showHelpAfterError(
      `(${parent} ${child.name()} --help lists its options, ${parent} --help lists the commands)`,
    );
}
const TOP_HINT = 'belay --help lists the commands';

/**
 * The top-level help lists the commands by name in `HELP_GROUPS`, and has the common options only in its footer.
 * A subcommand's help lists its own options first.
 */
const HELP: Partial<Help> = {
  formatHelp(command, helper) {
    if (command.parent !== null) return Help.prototype.formatHelp.call(this, command, helper);
    const commands = helper.visibleCommands(command);
    const usage = `Usage: ${helper.commandUsage(command)}`;
    return `${[usage, command.description(), ...commandGroups(HELP_GROUPS, commands)].join('\n\n')}\n`;
  },
  groupItems(unsorted, visible, getGroup) {
    const groups = Help.prototype.groupItems.call(
      this,
      unsorted as never,
      visible as never,
      getGroup as never,
    );
    const common = groups.get(COMMON);
    if (common !== undefined && groups.delete(COMMON)) groups.set(COMMON, common);
    return groups as never;
  },
};

const FOOTER = `
All commands accept -n NAMESPACE, -o table|wide|json|yaml|name|jsonpath=TEMPLATE, --server URL,
--token TOKEN, --ca-file FILE, --no-color, -q and --yes, before or after the command.
belay COMMAND --help explains a command, and belay --version prints the version.`;
