/** What scripts can expect of every command. These rules apply to the whole program, so a new command needs no code for them. */

import { type Command, Option } from 'commander';
import { COMMON } from './command.ts';
import type { Io } from './io.ts';
import { inBlock } from './output.ts';

/** These run until they are stopped, or print for a shell or a container runtime. */
const NOT_FOR_SCRIPTS: ReadonlySet<string> = new Set([
  'up',
  'demo',
  'server',
  'agent',
  'pod-agent',
  'operator',
  'health',
  'completion',
  'complete',
]);

/** The commands that do something themselves, and then end. */
export function scriptable(program: Command): readonly Command[] {
  const withAction = (command: Command): readonly Command[] => [
    ...(command.commands.length === 0 || command.registeredArguments.length > 0 ? [command] : []),
    ...command.commands.flatMap(withAction),
  ];
  return program.commands.filter((command) => !NOT_FOR_SCRIPTS.has(command.name())).flatMap(withAction);
}

/** Adds `--yes` and `-o json` to each command that lacks them. */
export function addScriptOptions(program: Command): void {
  const yes = (): Option =>
    new Option('-y, --yes', 'skip confirmation prompts; a command without one ignores it');
  program.addOption(yes().helpGroup(COMMON));
  for (const command of scriptable(program)) {
    const lacks = (flag: string): boolean => !command.options.some(({ long }) => long === flag);
    if (lacks('--yes')) command.addOption(yes().helpGroup(COMMON).hideHelp());
    if (lacks('--output'))
      command.addOption(
        new Option('-o, --output <format>', 'output format').choices(['table', 'json']).helpGroup(COMMON),
      );
  }
}

/** Reads the words itself, because the format is also needed for a command line that cannot be parsed. */
export function wantsJson(argv: readonly string[]): boolean {
  const own = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv;
  return own.some(
    (word, at) =>
      /^(-o|--output)=?json$/.test(word) || (/^(-o|--output)$/.test(word) && own[at + 1] === 'json'),
  );
}

/** How `JSON.stringify` begins an object or a list. */
const JSON_START = /^(\{["\n}]|\[[\n\]])/;

/**
 * Keeps standard output to JSON: any other text goes to standard error. If a command has printed only text, `finish`
 * prints that text as `{"message": TEXT}`.
 */
export function jsonOnly(io: Io): { readonly io: Io; readonly finish: () => void } {
  let message = '';
  let hasData = false;
  const out = (text: string): void => {
    const isData = JSON_START.test(text);
    hasData ||= isData;
    if (!hasData) message += text;
    (isData ? io.out : io.err)(text);
  };
  const finish = (): void => {
    if (!hasData && message !== '')
      io.out(`${inBlock(JSON.stringify({ message: message.trimEnd() }, null, 2))}\n`);
  };
  return { io: { ...io, out }, finish };
}
