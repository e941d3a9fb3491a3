/** The class with which features declare their commands. */

import { Command, InvalidArgumentError, Option } from 'commander';
import { usage } from '../../base/error.ts';
import { isLossKind, LOSS_KINDS, type LossKind } from '../../base/lossKinds.ts';
import { type GlobalOptions, makeContext, OUTPUTS } from './context.ts';
import { EXIT, Exit } from './exit.ts';
import type { Io } from './io.ts';
import { type Action, type Options, timeOption } from './options.ts';

/** Every start loads all definitions, so a definition imports its action only when it runs. */
export class CliCommand extends Command {
  readonly io: Io;
  /** On the program: only this command will run. The others get no options, which would take a third of the start. */
  only: string | undefined;
  #isUnused = false;

  constructor(name: string | undefined, io: Io) {
    super(name);
    this.io = io;
  }

  override createCommand(name?: string): CliCommand {
    const command = new CliCommand(name, this.io);
    command.#isUnused = this.#isUnused || (this.only !== undefined && name !== this.only);
    return command;
  }

  override addOption(option: Option): this {
    return this.#isUnused ? this : super.addOption(option);
  }

  /** Adds a subcommand that accepts the common options. */
  subcommand(spec: string, description: string): CliCommand {
    return this.command(spec).description(description).commonOptions();
  }

  /** Adds the common options. As in kubectl, they can also precede the subcommand. */
  commonOptions({ token = true } = {}): this {
    if (this.#isUnused) return this;
    this.optionsGroup(COMMON)
      .option('-n, --namespace <name>', 'namespace (default: BELAY_NAMESPACE, or "default")')
      .addOption(outputOption())
      .option('--server <url>', 'control plane URL (default: BELAY_SERVER, or the one started by belay up)');
    if (token)
      this.option('--token <token>', 'API token (prefer BELAY_TOKEN: flags are visible in the process list)');
    return this.option(
      '--ca-file <file>',
      'CA certificate to verify the control plane (default: BELAY_CA_FILE)',
    )
      .option('--no-color', 'disable coloured output (or set NO_COLOR)')
      .option('-q, --quiet', 'suppress progress and warnings')
      .optionsGroup('Options:');
  }

  /** Adds the options of `WaitOptions`. `what` completes "do not wait for". */
  waits(what: string, timeout: string): this {
    return this.option('--no-wait', `do not wait for ${what}`).addOption(
      timeOption('--timeout <duration>', 'maximum time to wait', timeout),
    );
  }

  /** Adds `--accept-loss`, for the kinds that the command can be refused for. */
  acceptsLosses(...kinds: readonly LossKind[]): this {
    const parse = (value: string, previous: readonly LossKind[] = []): readonly LossKind[] => {
      const words = value.split(',');
      if (words.every(isLossKind)) return [...previous, ...words];
      throw new InvalidArgumentError(`Expected a comma-separated list of ${LOSS_KINDS.join(', ')}.`);
    };
    return this.option(
      '--accept-loss <kinds>',
      `accept a loss that the command is not for: ${kinds.join(', ')}`,
      parse,
    );
  }

  /** Adds examples to the help. */
  examples(...lines: readonly string[]): this {
    return this.addHelpText('after', `\nExamples:\n${lines.map((line) => `  ${line}`).join('\n')}`);
  }

  /**
   * Sets the action of a subcommand, which receives a context built from the common options. With `--plan`, the
   * command exits with 10, unless the action ends with another code, such as that of `noChanges`.
   */
  run(action: Action): this {
    return this.action(async (...received: unknown[]) => {
      const options = optionsOf(this);
      const words = received
        .slice(0, -2)
        .flat()
        .filter((word) => word !== undefined) as string[];
      if (options['output'] === 'name') checkNameOutput(this);
      let context = makeContext(options as GlobalOptions, this.io);
      if (JSONPATH.test(context.output))
        context = (await import('./display/jsonpath.ts')).withJsonpath(
          context,
          context.output.replace(JSONPATH, ''),
        );
      await action(context, options as never, ...words);
      if (options['plan'] === true) throw new Exit(EXIT.changes);
    });
  }
}

export const COMMON = 'Common options:';

const JSONPATH = /^jsonpath(=|$)/;

function outputOption(): Option {
  const option = new Option('-o, --output <format>', 'output format, or jsonpath=TEMPLATE').choices([
    ...OUTPUTS,
  ]);
  const choose = option.parseArg;
  return option.argParser((value: string) => (JSONPATH.test(value) ? value : choose?.(value, value)));
}

/** A subcommand's options override its parents'. `--no-color` applies in any position. */
function optionsOf(command: Command): Options {
  const own = command.opts() as Options;
  let inherited: Options = {};
  for (let at = command.parent; at !== null; at = at.parent)
    inherited = { ...(at.opts() as Options), ...inherited };
  return { ...inherited, ...own, color: own['color'] !== false && inherited['color'] !== false };
}

/** The subcommands that do not support `-o name`. */
const WITHOUT_NAME_OUTPUT: ReadonlySet<string> = new Set([
  'status',
  'version',
  'doctor',
  'selftest',
  'adopt',
  'migrate',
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
  'access',
  'lock-out',
]);

/** Refuses `-o name` where it would be ignored. */
function checkNameOutput(command: Command): void {
  const parent = command.parent?.parent === null ? '' : `${command.parent?.name()} `;
  const name = `${parent}${command.name()}`;
  if (!WITHOUT_NAME_OUTPUT.has(name)) return;
  throw usage(`belay ${name} does not support -o name`, 'use -o json or -o yaml, or omit -o');
}

const HELP_WORDS: ReadonlySet<string> = new Set(['help', '--help', '-h']);

/** Words that people try as commands, and what to do instead. */
const NO_COMMANDS: ReadonlyMap<string, string> = new Map([
  [
    'upgrade',
    'change spec.version with belay edit mongodb NAME; to upgrade Belay itself, install the new package',
  ],
  ['scale', 'change spec.members with belay edit mongodb NAME'],
  ['create', 'write a file with belay init, and apply it with belay apply -f FILE'],
  ['list', 'use belay get mongodb'],
]);

/** Refuses a word of `NO_COMMANDS` with its advice. Commander would suggest a similar spelling, such as `migrate` for `upgrade`. */
export function refuseTriedWord(word = ''): void {
  const advice = NO_COMMANDS.get(word);
  if (advice !== undefined) throw usage(`unknown command ${word}`, advice);
}

/** Rewrites a request for help, so that `belay help GROUP COMMAND` works, and an unknown subcommand is a usage error. */
export function helpWords(program: Command, argv: readonly string[]): readonly string[] {
  if (!argv.some((word) => HELP_WORDS.has(word))) return argv;
  const path: string[] = [];
  let command = program;
  for (let at = 0; at < argv.length; at++) {
    const word = argv[at] ?? '';
    const option = command.options.find((o) => o.long === word || o.short === word);
    if (option?.required === true) at++;
    if (HELP_WORDS.has(word) || word.startsWith('-') || option !== undefined) continue;
    const child = command.commands.find((c) => c.name() === word || c.aliases().includes(word));
    // Commander would print the parent's help.
    if (child === undefined) return [...path, ...argv.slice(at).filter((w) => !HELP_WORDS.has(w))];
    path.push(word);
    command = child;
    if (command.commands.length === 0) break;
  }
  return argv[0] === 'help' && path.length > 1 ? [...path, '--help'] : argv;
}
