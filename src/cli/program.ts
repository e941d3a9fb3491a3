/** Declares the subcommands. Each one's code is loaded when it runs, which keeps startup fast. */

import { Command, Help, Option } from 'commander';
import { BelayError } from '../base/error.ts';
import { type GlobalOptions, makeContext, OUTPUTS } from './core/context.ts';
import { type Io, realIo } from './core/io.ts';
import {
  type AddSubcommand,
  collect,
  examples,
  flag,
  type Options,
  parseCount,
  parsePriority,
  parseTimeout,
  text,
  timeOption,
} from './core/options.ts';
import { accessCommands, signInFlags } from './features/access/definitions.ts';
import { backupCommands, restoreCommands } from './features/backups/definitions.ts';
import { certificateCommand } from './features/certificates/definitions.ts';
import { passwordCommand } from './features/connections/definitions.ts';
import { operatorCommand } from './features/daemons/definitions.ts';
import { withNetworkFlags } from './features/daemons/networkFlags.ts';
import { definePodAgent } from './features/daemons/podAgent.ts';
import { withZeropsFlags } from './features/daemons/zeropsFlags.ts';
import { adoptCommand } from './features/external/adoptDefinition.ts';
import { addAdoptionCommands } from './features/external/definitions.ts';
import { drainCommand } from './features/hosts/definitions.ts';
import { lostHostCommand } from './features/hosts/lostDefinition.ts';
import { maintenanceCommands } from './features/maintenance/definitions.ts';
import { mcpCommand } from './features/mcp/definitions.ts';
import { notificationCommands } from './features/notifications/definitions.ts';
import { operationCommands } from './features/operations/definitions.ts';
import { apiKeyCommands } from './features/projects/definitions.ts';
import { inspectCommands } from './features/queries/definitions.ts';
import { rehearseCommand } from './features/rehearsals/definitions.ts';
import { selftestCommand } from './features/selftest/definitions.ts';
import { setupCommands } from './features/setup/definitions.ts';

const fileOption = (): Option =>
  new Option('-f, --filename <file>', 'file, directory, or - for standard input (repeatable)')
    .argParser(collect)
    .default([], 'none');

const JSONPATH = /^jsonpath(=|$)/;

function outputOption(): Option {
  const option = new Option('-o, --output <format>', 'output format, or jsonpath=TEMPLATE').choices([
    ...OUTPUTS,
  ]);
  const choose = option.parseArg;
  return option.argParser((value: string) => (JSONPATH.test(value) ? value : choose?.(value, value)));
}

const COMMON = 'Common options:';

/** As in kubectl, these options can also precede the subcommand. */
function withGlobals(command: Command): Command {
  return command
    .optionsGroup(COMMON)
    .option('-n, --namespace <name>', 'namespace (default: BELAY_NAMESPACE, or "default")')
    .addOption(outputOption())
    .option('--server <url>', 'control plane URL (default: BELAY_SERVER, or the one started by belay up)')
    .option('--token <token>', 'API token (prefer BELAY_TOKEN: flags are visible in the process list)')
    .option('--ca-file <file>', 'CA certificate to verify the control plane (default: BELAY_CA_FILE)')
    .option('--no-color', 'disable coloured output (or set NO_COLOR)')
    .option('-q, --quiet', 'suppress progress and warnings')
    .optionsGroup('Options:');
}

/** A subcommand's options override its parents'. `--no-color` applies in any position. */
function optionsOf(command: Command): Options {
  const own = command.opts() as Options;
  let inherited: Options = {};
  for (let at = command.parent; at !== null; at = at.parent)
    inherited = { ...(at.opts() as Options), ...inherited };
  return { ...inherited, ...own, color: own['color'] !== false && inherited['color'] !== false };
}

export function buildProgram(version: string, io: Io = realIo()): Command {
  const program = new Command('belay');
  withGlobals(program)
    .description('Deploy and manage MongoDB databases from declarative YAML.')
    .version(version, '-V, --version')
    .showSuggestionAfterError(true)
    .showHelpAfterError(`(${TOP_HINT})`)
    .enablePositionalOptions()
    .configureOutput({ writeOut: io.out, writeErr: io.err })
    .configureHelp({ helpWidth: 100, ...HELP })
    .addHelpCommand(
      new Command('help').argument('[command]').description('show help for a command').helpGroup('Inspect:'),
    )
    .addHelpText('after', FOOTER)
    .exitOverride();
  const subcommand: AddSubcommand = (parent, spec, description, action) => {
    const command = withGlobals(parent.command(spec).description(description));
    command.action(async (...received: unknown[]) => {
      const options = optionsOf(command);
      const words = received
        .slice(0, -2)
        .flat()
        .filter((word) => word !== undefined) as string[];
      if (options['output'] === 'name') checkNameOutput(command);
      let context = makeContext(options as GlobalOptions, io);
      if (JSONPATH.test(context.output))
        context = (await import('./core/display/jsonpath.ts')).withJsonpath(
          context,
          context.output.replace(JSONPATH, ''),
        );
      await action(context, options, words);
    });
    return command;
  };
  program.commandsGroup('Inspect:');
  readCommands(program, subcommand);
  program.commandsGroup('Change:');
  changeCommands(program, subcommand);
  rehearseCommand(program, subcommand);
  addAdoptionCommands(adoptCommand(program, subcommand), subcommand);
  program.commandsGroup('Operate:');
  operationCommands(program, subcommand);
  notificationCommands(program, subcommand);
  selftestCommand(program, subcommand);
  program.commandsGroup('Backups:');
  backupCommands(program, subcommand);
  restoreCommands(program, subcommand);
  program.commandsGroup('Maintenance:');
  maintenanceCommands(program, subcommand);
  program.commandsGroup('Access control:');
  credentialCommands(program, subcommand, io);
  apiKeyCommands(program, subcommand);
  passwordCommand(program, subcommand);
  program.commandsGroup('Local commands:');
  localCommands(program, subcommand, io);
  program.commandsGroup('Run:');
  daemonCommands(program, io);
  operatorCommand(program);
  setupCommands(program, io);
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

/** The subcommands that do not support `-o name`. */
const WITHOUT_NAME_OUTPUT: ReadonlySet<string> = new Set([
  'version',
  'doctor',
  'selftest',
  'adopt',
  'connect',
  'queries',
  'current-ops',
  'kill-op',
  'host token',
  'host drain',
  'host lost',
  'certificate issue',
  'token create',
  'console',
  'audit',
]);

/** Refuses `-o name` where it would be ignored. */
function checkNameOutput(command: Command): void {
  const parent = command.parent?.parent === null ? '' : `${command.parent?.name()} `;
  const name = `${parent}${command.name()}`;
  if (!WITHOUT_NAME_OUTPUT.has(name)) return;
  throw new BelayError('Usage', `belay ${name} does not support -o name`, {
    retry: 'never',
    fix: 'use -o json or -o yaml, or omit -o',
  });
}

/** Lists a subcommand's own options first. The top-level help has the common options only in its footer. */
const HELP: Partial<Help> = {
  visibleOptions(command) {
    const all = Help.prototype.visibleOptions.call(this, command);
    return command.parent === null ? all.filter((option) => option.helpGroupHeading !== COMMON) : all;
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
All commands accept -n NAMESPACE, -o table|wide|json|yaml|name|jsonpath=TEMPLATE, --server URL, --token TOKEN,
--ca-file FILE, --no-color and -q, before or after the command.
To get started: belay demo   or   belay up`;

function readCommands(program: Command, subcommand: AddSubcommand): void {
  examples(
    subcommand(program, 'get <kind> [names...]', 'list objects, or get them by name', async (c, o, words) =>
      (await import('./features/resources/get.ts')).get(c, words, {
        watch: flag(o, 'watch'),
        allNamespaces: flag(o, 'allNamespaces'),
        selector: text(o, 'selector'),
      }),
    )
      .option('-w, --watch', 'watch for changes')
      .option('-A, --all-namespaces', 'list objects in all namespaces')
      .option('-l, --selector <labels>', 'label selector: a=b,c!=d,e in (x,y)'),
    'belay get mongodb -o wide',
    'belay get mongodb orders -w',
    'belay get mongodb/orders -o yaml',
    "belay get mongodb orders -o jsonpath='{.status.primary}'",
    'belay get all -A',
  );
  subcommand(
    program,
    'describe <kind> [name]',
    'show the details of an object and suggested next steps',
    async (c, _, words) => (await import('./features/resources/describe.ts')).describe(c, words),
  );
  subcommand(program, 'events [kind] [name]', 'list events, oldest first', async (c, o, words) =>
    (await import('./features/resources/events.ts')).events(c, words, {
      limit: o['limit'] as number,
      watch: flag(o, 'watch'),
      allNamespaces: flag(o, 'allNamespaces'),
    }),
  )
    .option('--limit <number>', 'maximum number of events', parseCount, 100)
    .option('-w, --watch', 'watch for new events')
    .option('-A, --all-namespaces', 'list events in all namespaces');
  inspectCommands(program, subcommand);
  examples(
    subcommand(
      program,
      'wait <kind> [names...]',
      'wait for a condition, phase or deletion',
      async (c, o, words) =>
        (await import('./features/resources/wait.ts')).waitFor(
          c,
          words,
          text(o, 'for'),
          o['timeout'] as number,
        ),
    )
      .option(
        '--for <condition>',
        'Ready, condition=NAME[=False], phase=NAME or delete; for an operation, backup, restore or drill, a state (default: Succeeded)',
      )
      .addOption(timeOption('--timeout <duration>', 'maximum time to wait', '2m')),
    'belay wait mongodb orders --for Ready --timeout 5m',
    'belay wait mongodb orders --for delete',
    'belay wait operation orders-restart-x7k2 --timeout 10m',
  );
  examples(
    subcommand(
      program,
      'connect <name> [shellArguments...]',
      'open mongosh, or print the connection string',
      async (c, o, [name = '', ...shellArguments]) =>
        (await import('./features/connections/connect.ts')).connect(c, name, {
          shellArguments,
          print: flag(o, 'print'),
          public: flag(o, 'public'),
          certificate: text(o, 'certificate'),
          user: text(o, 'user'),
        }),
    )
      .option('--print', 'print the connection string only')
      .option('--public', 'use the addresses for external clients')
      .option('--certificate <file>', 'PEM file with the client key and certificate')
      .option('--user <name>', 'MongoDBUser or system user; the connection string includes its password'),
    'belay connect orders --user orders-app',
    'belay connect orders --user orders-app --print',
    "belay connect orders --user orders-app -- --eval 'db.hello().primary'",
  );
  subcommand(program, 'doctor', 'check the installation for problems', async (c, o) =>
    (await import('./features/doctor/commands.ts')).doctor(c, { binDir: text(o, 'binDir') }),
  ).option('--bin-dir <dir>', 'directory of MongoDB binaries');
}

function changeCommands(program: Command, subcommand: AddSubcommand): void {
  examples(
    subcommand(program, 'apply', 'create or update objects from files', async (c, o) => {
      const { apply, WAIT_DEFAULT } = await import('./features/resources/apply.ts');
      const timeout = o['timeout'] as number | undefined;
      const waitMillis = flag(o, 'wait') ? (timeout ?? WAIT_DEFAULT) : null;
      await apply(c, { files: files(o), dryRun: flag(o, 'dryRun'), yes: flag(o, 'yes'), waitMillis });
    })
      .addOption(fileOption())
      .option('-y, --yes', 'skip the confirmation prompt for a Restore, or for a change that deletes backups')
      .option('--dry-run', 'validate on the server without saving')
      .option(
        '--wait',
        'wait until objects are Ready, backups and restores have finished, and maintenance tasks are granted',
      )
      .option('--timeout <duration>', 'timeout for --wait, per object (default: 5m)', parseTimeout),
    'belay apply -f orders.yaml --wait',
    'belay apply -f clusters/ --dry-run',
  );
  examples(
    subcommand(program, 'edit <kind> [name]', 'change an object in your editor', async (c, o, words) =>
      (await import('./features/resources/edit.ts')).edit(c, words, { yes: flag(o, 'yes') }),
    ).option('-y, --yes', 'skip the confirmation prompt for a disruptive change'),
    'belay edit mongodb orders',
  );
  subcommand(program, 'plan', 'preview the steps that apply would run', async (c, o) =>
    (await import('./features/preview/commands.ts')).plan(c, files(o)),
  )
    .addOption(fileOption())
    .addHelpText('after', '\nExit codes: 0 no changes; 10 changes planned; 4 refused.');
  examples(
    subcommand(
      program,
      'delete [kind] [names...]',
      "delete objects, including a database's data",
      async (c, o, words) =>
        (await import('./features/resources/delete.ts')).remove(c, words, {
          keepVolumes: flag(o, 'keepVolumes'),
          keepBackups: flag(o, 'keepBackups'),
          yes: flag(o, 'yes'),
          wait: o['wait'] !== false,
          timeoutMillis: o['timeout'] as number,
          files: o['filename'] as readonly string[],
        }),
    )
      .addOption(fileOption())
      .option('--keep-backups', 'leave the backups on their storage')
      .option('--keep-volumes', 'remove the processes but keep data and credentials')
      .option('-y, --yes', 'skip the confirmation prompt')
      .option('--no-wait', 'do not wait for the deletion to finish')
      .addOption(timeOption('--timeout <duration>', 'maximum time to wait', '5m')),
    'belay delete mongodb orders --keep-volumes',
    'belay delete -f orders.yaml --yes',
  );
}

function credentialCommands(program: Command, subcommand: AddSubcommand, io: Io): void {
  const host = program.command('host').description('add, drain and give up hosts');
  subcommand(host, 'token [name]', 'create a single-use join token for an agent', async (c, o, [name]) =>
    (await import('./features/access/tokens.ts')).hostToken(c, name, o['ttl'] as number, flag(o, 'setup')),
  )
    .option('--setup', 'print a command that installs the agent as a systemd service')
    .addOption(timeOption('--ttl <duration>', 'token lifetime', '1h'));
  drainCommand(host, subcommand);
  lostHostCommand(host, subcommand);
  certificateCommand(program, subcommand);
  mcpCommand(program, subcommand);
  const token = program.command('token').description('manage API tokens');
  subcommand(token, 'create <name>', 'create an API token', async (c, o, [name = '']) =>
    (await import('./features/access/tokens.ts')).createToken(
      c,
      name,
      String(o['role']),
      o['ttl'] as number | undefined,
      { namespaces: text(o, 'namespaces'), namespace: text(o, 'namespace') },
    ),
  )
    .addOption(
      new Option('--role <role>', 'role of the token')
        .choices(['admin', 'operator', 'viewer'])
        .default('viewer'),
    )
    .option('--namespaces <a,b>', 'limit the role to these namespaces (default: the whole installation)')
    .option('--ttl <duration>', 'token lifetime (default: no expiry)', parseTimeout);
  subcommand(token, 'list', 'list API tokens, without their values', async (c, o) =>
    (await import('./features/access/tokens.ts')).listTokens(c, flag(o, 'sessions')),
  ).option('--sessions', 'list browser sessions instead');
  subcommand(token, 'revoke <id>', 'revoke an API token or a browser session', async (c, _, [id = '']) =>
    (await import('./features/access/tokens.ts')).revokeToken(c, id),
  );
  accessCommands(program, subcommand);
  stateCommands(program, io);
  const key = program.command('key').description('manage the master key that encrypts secrets');
  key
    .command('rotate')
    .description('re-encrypt all secrets with a new master key (the control plane must be stopped)')
    .requiredOption('--data <dir>', 'data directory of the control plane')
    .addOption(storeOption())
    .option('--master-key-file <file>', 'key file to replace (default: DATA/master.key)')
    .action(async (o: { data: string; store?: string; masterKeyFile?: string }) =>
      (await import('./features/state/key.ts')).rotateKey(withStore(o, io), (line) => io.out(`${line}\n`)),
    );
}

function localCommands(program: Command, subcommand: AddSubcommand, io: Io): void {
  examples(
    subcommand(
      program,
      'explain [field]',
      'show the documentation of a kind or field',
      async (c, _, [what]) => (await import('./features/local/commands.ts')).explainKind(c, what),
    ),
    'belay explain',
    'belay explain mongodb.spec.members',
  );
  subcommand(program, 'catalog', 'list the preferred Percona Server for MongoDB builds', async (c) =>
    (await import('./features/local/commands.ts')).catalog(c),
  );
  subcommand(program, 'convert', 'convert MongoDB operator resources to belay.dev/v1', async (c, o) =>
    (await import('./features/local/commands.ts')).convert(c, files(o)),
  ).addOption(fileOption());
  subcommand(program, 'version', 'print the client and control plane versions', async (c) =>
    (await import('./features/local/version.ts')).version(c),
  );
  examples(
    program
      .command('completion <shell>')
      .description('print a completion script for bash, zsh or fish')
      .action(async (shell: string) =>
        io.out((await import('./features/local/completion.ts')).completionScript(shell)),
      ),
    'bash: source <(belay completion bash)',
    'zsh:  source <(belay completion zsh)',
    'fish: belay completion fish | source',
  );
  program
    .command('complete', { hidden: true })
    .allowUnknownOption()
    .helpOption(false)
    .argument('[words...]')
    .action(async (words: string[]) => {
      const found = await (await import('./features/local/completion.ts')).candidates(program, words, io);
      if (found.length > 0) io.out(`${found.join('\n')}\n`);
    });
}

const storeOption = (): Option =>
  new Option(
    '--store <url>',
    'sqlite:PATH or postgres://… (default: SQLite in the data directory); prefer BELAY_STORE: flags are visible in the process list',
  );

const listen = (command: Command): Command =>
  signInFlags(command)
    .option('--listen <host:port>', 'listen address of the API', '127.0.0.1:7717')
    .option('--agent-listen <host:port>', 'listen address for agents (mutual TLS)', '127.0.0.1:7718')
    .option(
      '--maintenance-listen <host:port>',
      'listen address of the YDB-compatible gRPC maintenance API (for ydbops)',
    )
    .option('--maintenance-compat', 'match YDB CMS behaviour on the gRPC endpoint')
    .option(
      '--maintenance-scope <scope...>',
      'the nodes that gRPC clients see: mongodb, mongodb/NAMESPACE/NAME or topology/NAME; prefix TOKEN_NAME= to set it for one token',
    )
    .option('--maintenance-topology <name>', 'the topology that gRPC clients without a scope see')
    .option('--maintenance-step-down', 'step a primary down before granting its lock to a gRPC client')
    .option(
      '--maintenance-legacy-names',
      'show gRPC clients Host names and all databases, as Belay 0.1.0 did',
    )
    .option('--maintenance-tenants', 'show managed databases to gRPC clients as tenants, not storage nodes')
    .option(
      '--maintenance-max-unavailable <limit>',
      'limit on unavailable members and routers of all databases: 5, 10% or 5,10% (default: none)',
    )
    .option(
      '--maintenance-priority <number>',
      "priority of the control plane's own lock requests, from -100 (highest) to 100 (default: 100)",
      parsePriority,
    )
    .addOption(storeOption());

/** Falls back to BELAY_STORE, which keeps the password out of the process list. */
function withStore<T extends { readonly store?: string }>(options: T, io: Io): T {
  const store = options.store ?? (io.env['BELAY_STORE'] || undefined);
  return store === undefined ? options : { ...options, store };
}

function stateCommands(program: Command, io: Io): void {
  const state = program.command('state').description('back up and restore the control plane');
  const command = (name: 'backup' | 'restore', description: string): Command =>
    state
      .command(name)
      .description(description)
      .argument('<file>', `the backup file, or - for standard ${name === 'backup' ? 'output' : 'input'}`)
      .requiredOption('--data <dir>', 'data directory of the control plane')
      .addOption(storeOption())
      .action(async (file, o) =>
        (await import('./features/state/commands.ts'))[name](file, withStore(o, io), io),
      );
  command(
    'backup',
    'copy the store to a new file, without the master key; the control plane can keep running',
  );
  command('restore', 'restore a backup into an empty store and pause its databases')
    .option('--master-key-file <file>', 'the master key of the backup (default: DATA/master.key)')
    .option(
      '--replace',
      'move the SQLite store in the data directory aside; the control plane must be stopped',
    );
  state
    .command('adopt')
    .description('accept a store that went back in time, and pause its databases')
    .requiredOption('--data <dir>', 'data directory of the control plane')
    .addOption(storeOption())
    .option('--force', 'adopt the store even if no rollback has been detected')
    .action(async (o) => (await import('./features/state/commands.ts')).adopt(withStore(o, io), io));
}

const withInstallFlags = (command: Command): Command =>
  command
    .option(
      '--install-sources <list>',
      'ordered sources for missing software, or none (default: BELAY_INSTALL_SOURCES, or mirror,conda,vendor,go,npm)',
    )
    .option(
      '--install-mirror <url|dir>',
      'location of release archives and their SHA256SUMS file (default: BELAY_INSTALL_MIRROR)',
    );

function daemonCommands(program: Command, io: Io): void {
  withInstallFlags(program.command('install'))
    .description(
      'install a MongoDB version, Percona Backup for MongoDB, restic or the MCP server on this machine',
    )
    .argument('<version>', 'an exact version such as 8.0.23, a series such as 8.0, pbm, restic or mcp')
    .option('--archive <file>', 'install from this release archive')
    .option('--mongodb <series>', 'with pbm: choose the release for this MongoDB series (default: 8.0)')
    .action(async (version, o) => (await import('./features/install/commands.ts')).install(version, o, io));
  listen(
    withInstallFlags(withNetworkFlags(program.command('up'))).description(
      'run a control plane and an agent on this machine',
    ),
  )
    .option('--data <dir>', 'data directory (default: ~/.local/share/belay)')
    .option('--bin-dir <dir>', 'directory that contains VERSION/bin/mongod or mongod')
    .option('--simulate', 'run the simulator instead of MongoDB')
    .option('--address <name>', 'hostname that members on this machine advertise', 'localhost')
    .option('--no-color', 'disable coloured output')
    .action(async (o) => (await import('./features/daemons/up.ts')).up(withStore(o, io), io));
  withInstallFlags(program.command('demo'))
    .description('run a temporary control plane and replica set')
    .option('-f, --filename <file>', 'document to apply')
    .option('--once', 'exit after a test write and read')
    .option('--simulate', 'run the simulator instead of MongoDB')
    .option('--no-color', 'disable coloured output')
    .action(async (o) => (await import('./features/demo/commands.ts')).demo(o, io));
  withZeropsFlags(listen(withInstallFlags(program.command('server')).description('run the control plane')))
    .requiredOption('--data <dir>', 'data directory for the store, CA and master key')
    .option('--master-key-file <file>', 'master key file (default: DATA/master.key, created on first start)')
    .option('--tls', 'serve the API over TLS with a certificate from the control-plane CA')
    .option(
      '--tls-cert-file <file>',
      'serve the API over TLS with this PEM certificate chain, reloaded when it changes',
    )
    .option('--tls-key-file <file>', 'private key for --tls-cert-file')
    .option(
      '--tls-san <name...>',
      'more host names or IP addresses for the certificate of --tls, such as a load balancer',
    )
    .option(
      '--ops-manager-bootstrap <dir>',
      'create an Ops Manager API key from the files orgId, publicKey and privateKey',
    )
    .option('--notifications-file <file>', 'YAML file that declares notification destinations')
    .option('--metrics-token-file <file>', 'file with a bearer token that can read only /api/v1/metrics')
    .option(
      '--public-url <url...>',
      'URLs that agents use to reach this control plane (default: the listen address)',
    )
    .action(async (o) => (await import('./features/daemons/processes.ts')).server(withStore(o, io)));
  withInstallFlags(withNetworkFlags(program.command('agent')))
    .description('run the agent on a host')
    .requiredOption('--data <dir>', "data directory for members, volumes and the agent's certificate")
    .option('--server <url...>', 'agent endpoints of the control planes (required on first start)')
    .option('--join-token <token>', 'single-use token for the first start (prefer BELAY_JOIN_TOKEN)')
    .option('--ca-fingerprint <sha256>', 'fingerprint of the control-plane CA, printed with the join token')
    .option('--name <name>', 'name of the Host object (default: the hostname)')
    .option('--address <name>', 'hostname that members on this host advertise (default: the hostname)')
    .option('--bin-dir <dir>', 'directory that contains VERSION/bin/mongod or mongod')
    .option('--label <key=value>', 'label to set on this host', collect, [])
    .action(async (o) => (await import('./features/daemons/processes.ts')).agent(o));
  definePodAgent(withInstallFlags(program.command('pod-agent')));
}

function files(options: Options): readonly string[] {
  const given = options['filename'] as readonly string[];
  if (given.length > 0) return given;
  throw new BelayError('Usage', 'no file specified', {
    retry: 'never',
    fix: 'pass -f with a file, a directory, or - for standard input',
  });
}
