/** Extracts the console blocks, YAML, links and commands of the documentation. */
import { execFileSync } from 'node:child_process';
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import type { Command, Option } from 'commander';

/** A command with its expected output. */
export interface ShownCommand {
  readonly line: number;
  readonly text: string;
  /** `# exit 10` behind a command; `any` when it depends on the machine. */
  readonly exit: number | 'any';
  /** `# repeat until …` behind a command: its output appears only after a while. */
  readonly repeat: boolean;
  readonly output: readonly string[];
}

interface Block {
  readonly language: string;
  readonly line: number;
  readonly lines: readonly string[];
}

/** Fenced blocks with their first line's number. */
export function blocksOf(markdown: string): readonly Block[] {
  const blocks: Block[] = [];
  let open: { language: string; line: number; lines: string[] } | null = null;
  for (const [index, line] of markdown.split('\n').entries()) {
    const fence = /^```(\S*)/.exec(line);
    if (fence === null) open?.lines.push(line);
    else if (open === null) open = { language: fence[1] ?? '', line: index + 2, lines: [] };
    else {
      blocks.push(open);
      open = null;
    }
  }
  return blocks;
}

/** Commands of all console blocks, in order. */
export function commandsOf(markdown: string): readonly ShownCommand[] {
  return blocksOf(markdown)
    .filter((block) => block.language === 'console' || block.language === 'sh')
    .flatMap(({ lines, line }) => commandsOfBlock(lines, line));
}

function commandsOfBlock(lines: readonly string[], first: number): readonly ShownCommand[] {
  const commands: (ShownCommand & { output: string[] })[] = [];
  for (const [index, line] of lines.entries()) {
    if (!line.startsWith('$ ')) {
      commands.at(-1)?.output.push(line);
      continue;
    }
    const [, text = '', exit = '0', repeat] =
      /^\$ (.*?)(?:\s+# (?=exit (?:\d|any)|repeat until)(?:exit (\d+|any),? ?)?(repeat until)?.*)?$/.exec(
        line,
      ) ?? [];
    commands.push({
      line: first + index,
      text,
      exit: exit === 'any' ? 'any' : Number(exit),
      repeat: repeat !== undefined,
      output: [],
    });
  }
  return commands;
}

/** Expected lines that no line of the real output is like. Numbers may differ, `…` stands for anything. */
export function missingLines(expected: readonly string[], real: string): readonly string[] {
  return expected.filter((line) => line.trim() !== '' && lineLike(line, real) === undefined);
}

function lineLike(expected: string, real: string): string | undefined {
  const pattern = new RegExp(`^${shape(expected).split('…').map(escaped).join('.*')}$`);
  return real.split('\n').find((line) => pattern.test(shape(line)));
}

/** A time or an oplog position. */
export const MOMENT: RegExp = /\d{4}-\d\d-\d\dT[\d:]{8}Z|\d{10}:\d+/g;

/** Pairs each moment in the expected lines with the one that the real output has in its place. */
export function realMoments(expected: readonly string[], real: string): readonly [string, string][] {
  return expected.flatMap((line) => {
    const printed = lineLike(line, real)?.match(MOMENT);
    return (line.match(MOMENT) ?? []).map((shown, i): [string, string] => [shown, printed?.[i] ?? shown]);
  });
}

const shape = (line: string): string =>
  line
    .replace(/\d+(\.\d+)?/g, '#')
    .replace(/\s+/g, ' ')
    .trim();
const escaped = (text: string): string => text.trim().replace(/[.*+?^${}()|[\]\\]/g, '\\$&');

/** YAML blocks that name a file in their first line, `# file: NAME`. */
export function filesOf(markdown: string): ReadonlyMap<string, string> {
  const files = new Map<string, string>();
  for (const { language, lines } of blocksOf(markdown)) {
    const name = language === 'yaml' ? /^# file: (\S+)$/.exec(lines[0] ?? '')?.[1] : undefined;
    if (name !== undefined) files.set(name, `${lines.join('\n')}\n`);
  }
  return files;
}

/** The broken links to files and anchors of this repository. */
export function brokenLinks(file: string): readonly string[] {
  const text = readFileSync(file, 'utf8').replace(/^```[\s\S]*?^```/gm, '');
  const targets = [...text.matchAll(/\]\(([^)\s]+)\)/g)].map((m) => m[1] as string);
  return targets.filter((target) => {
    if (/^[a-z]+:/.test(target)) return false;
    const [to = '', anchor] = target.split('#');
    const there = to === '' ? file : path.resolve(path.dirname(file), to);
    if (!existsSync(there)) return true;
    return anchor !== undefined && !anchorsOf(readFileSync(there, 'utf8')).includes(anchor);
  });
}

const anchorsOf = (markdown: string): readonly string[] =>
  [...markdown.matchAll(/^#+ (.*)$/gm)].map((m) =>
    (m[1] as string)
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\- ]/gu, '')
      .replaceAll(' ', '-'),
  );

/** `belay …` in running text, between backticks. */
export const inlineCommandsOf = (markdown: string): readonly string[] =>
  [...markdown.replace(/^```[\s\S]*?^```/gm, '').matchAll(/`(belay [^`]+)`/g)].map((m) =>
    (m[1] as string).replace(/\s+/g, ' '),
  );

/** Checks a `belay` command line against the declared subcommands and options. Null if it is valid. */
export function usageProblem(text: string, program: Command): string | null {
  const plain = text.replace(/\$\([^()]*\)|"[^"]*"|'[^']*'/g, 'X');
  const [, rest] = /(?:^|\s)belay (.*)$/.exec(plain) ?? [];
  const words = (rest ?? '').split(/\s*[|>]\s*/)[0]?.split(/\s+/) ?? [];
  if (words[0]?.startsWith('-')) return /^(--help|--version|-V|-h)$/.test(words[0]) ? null : words[0];
  let command = program;
  while (command.commands.length > 0 && words.length > 0) {
    const name = words.shift() as string;
    if (/^[A-Z]+$/.test(name)) return null;
    const found = command.commands.find((c) => c.name() === name);
    if (found === undefined && command.registeredArguments.length > 0)
      return argumentProblem(command, [name, ...words]);
    if (found === undefined) return `there is no ${command.name()} ${name}`;
    command = found;
  }
  return argumentProblem(command, words);
}

function argumentProblem(command: Command, words: readonly string[]): string | null {
  let given = 0;
  for (let i = 0; i < words.length; i++) {
    const word = words[i] as string;
    // The remaining arguments belong to another program.
    if (word === '--') break;
    if (word === '…') continue;
    if (!word.startsWith('-') || word === '-') {
      given++;
      continue;
    }
    if (word === '--help') continue;
    const option = optionOf(command, word);
    if (option === undefined) return `${command.name()} has no option ${word}`;
    if (!option.required && !option.optional) continue;
    i++;
    while (option.variadic && words[i + 1] !== undefined && !words[i + 1]?.startsWith('-')) i++;
  }
  const most = command.registeredArguments.some((a) => a.variadic)
    ? Infinity
    : command.registeredArguments.length;
  return given > most ? `${command.name()} takes ${most} arguments, not ${given}` : null;
}

/** Options before the subcommand apply to it too. */
function optionOf(command: Command, word: string): Option | undefined {
  for (let at: Command | null = command; at !== null; at = at.parent) {
    const found = at.options.find((o: Option) => o.long === word || o.short === word);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The repository's files. A source archive has no index, so its files are those that .gitignore does not name. */
export function trackedFiles(root: string): readonly string[] {
  if (existsSync(path.join(root, '.git')))
    return execFileSync('git', ['ls-files', '-z'], { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 })
      .split('\0')
      .filter((name) => name !== '' && existsSync(path.join(root, name)));
  const exclude = readFileSync(path.join(root, '.gitignore'), 'utf8')
    .trim()
    .split('\n')
    .map((line) => (line.startsWith('/') ? line.slice(1) : `**/${line}`).replace(/\/$/, ''));
  return globSync(['**/*', '**/.*', '.{ci,github}/**'], { cwd: root, exclude }).filter((name) =>
    statSync(path.join(root, name)).isFile(),
  );
}
