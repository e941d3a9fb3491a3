/** Makes `belay help GROUP COMMAND` work, and makes help for an unknown subcommand a usage error. */
import type { Command } from 'commander';

const HELP_WORDS: ReadonlySet<string> = new Set(['help', '--help', '-h']);

/** Rewrites a command line that requests help, and returns any other unchanged. */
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
