/** Shell completion. The scripts call `belay complete`, so that object names are completed too. */
import type { Command, Option } from 'commander';
import type { ApiObject } from '../../../api/objects.ts';
import { usage } from '../../../base/error.ts';
import { KIND_NAMES } from '../../../model/kinds/kindNames.ts';
import { locate } from '../../core/connection/client.ts';
import { type Context, kindOf, makeContext, namespaceFor } from '../../core/context.ts';
import { statusOf } from '../../core/display/status.ts';
import type { Io } from '../../core/io.ts';

const SCRIPTS: Readonly<Record<string, string>> = {
  bash: `_belay() {
  local IFS=$'\\n'
  COMPREPLY=($(compgen -W "$(belay complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _belay belay`,
  zsh: `#compdef belay
_belay() {
  local -a found
  found=(\${(f)"$(belay complete -- "\${words[@]:1:$((CURRENT-1))}" 2>/dev/null)"})
  compadd -a found
}
compdef _belay belay`,
  fish: `complete -c belay -f -a '(belay complete -- (commandline -opc)[2..] (commandline -ct) 2>/dev/null)'`,
};

/** Throws `Usage` for an unsupported shell. */
export function completionScript(shell: string): string {
  const script = SCRIPTS[shell];
  if (script !== undefined) return `${script}\n`;
  throw usage(`completion is not available for ${shell}`, `shells: ${Object.keys(SCRIPTS).join(', ')}`);
}

/** The subcommands that take a kind, then names. */
const KIND_COMMANDS = new Set(['get', 'describe', 'wait', 'delete', 'events']);

/** The subcommands that take a name, with its kind. */
const NAME_COMMANDS: Readonly<Record<string, string>> = {
  connect: 'mongodb',
  logs: 'mongodb',
  restart: 'mongodb',
  replace: 'mongodb',
  move: 'mongodb',
  users: 'mongodb',
  tls: 'mongodb',
  'raise-fcv': 'mongodb',
  'resume-expiry': 'mongodb',
  'accept-data-loss': 'mongodb',
  'retry-patch': 'mongodb',
  'skip-patch': 'mongodb',
  'revert-patch': 'mongodb',
  suspend: 'mongodb',
  resume: 'mongodb',
  on: 'mongodb',
  off: 'mongodb',
  operations: 'mongodb',
  cancel: 'operations',
  'backup create': 'mongodb',
  'backup list': 'mongodb',
  'backup drill': 'mongodb',
  'backup describe': 'backups',
  'backup cancel': 'backups',
  'backup delete': 'backups',
  'backup import': 'backupstorages',
  'restore create': 'mongodb',
  'restore clone': 'mongodb',
  'restore list': 'mongodb',
  'restore describe': 'restores',
};
/** The subcommands that take a member after the name. */
const MEMBER_COMMANDS = new Set(['logs', 'replace', 'resync', 'move']);

/** The completions of the last word. */
export async function candidates(
  program: Command,
  line: readonly string[],
  io: Io,
): Promise<readonly string[]> {
  const words = line[0] === '--' ? line.slice(1) : line;
  const last = words.at(-1) ?? '';
  const matching = (all: readonly string[]): readonly string[] => all.filter((word) => word.startsWith(last));
  const { command, options, positional } = parseLine(program, words.slice(0, -1));
  if (command === null) return [];
  const lastOption = options.at(-1);
  if (lastOption !== undefined && lastOption.value === undefined)
    return matching(valuesOf(lastOption.option));
  if (last.startsWith('-')) return matching(optionsOf(command));
  const below = command.commands.filter((c) => c.name() !== 'complete');
  if (below.length > 0) return positional.length === 0 ? matching(below.map((c) => c.name())) : [];
  if (command.name() === 'completion') return positional.length === 0 ? matching(Object.keys(SCRIPTS)) : [];
  const given = (name: string): string | undefined =>
    options.find((o) => o.option.attributeName() === name)?.value;
  const source: Source = () => makeContext({ namespace: given('namespace'), server: given('server') }, io);
  const named = NAME_COMMANDS[`${command.parent?.name()} ${command.name()}`] ?? NAME_COMMANDS[command.name()];
  if (named !== undefined)
    return positional.length === 0
      ? matching(await names(named, source))
      : MEMBER_COMMANDS.has(command.name()) && positional.length === 1
        ? matching(await members(positional[0] ?? '', source))
        : [];
  if (!KIND_COMMANDS.has(command.name())) return [];
  const [kind] = positional;
  if (kind !== undefined) return matching(await names(kind, source));
  const slash = last.indexOf('/');
  if (slash < 0) return matching(await kinds());
  const word = last.slice(0, slash);
  return matching((await names(word, source)).map((name) => `${word}/${name}`));
}

interface ParsedLine {
  readonly command: Command | null;
  readonly options: readonly { readonly option: Option; readonly value: string | undefined }[];
  readonly positional: readonly string[];
}

/** Splits a command line into its subcommand, options and positional arguments. */
function parseLine(program: Command, words: readonly string[]): ParsedLine {
  let command = program;
  const options: { option: Option; value: string | undefined }[] = [];
  const positional: string[] = [];
  for (let at = 0; at < words.length; at++) {
    const word = words[at] ?? '';
    const [flag = '', inline] = word.split('=', 2);
    const option = word.startsWith('-')
      ? command.options.find((o) => o.long === flag || o.short === flag)
      : undefined;
    if (option !== undefined && (option.required || option.optional)) {
      const value = inline ?? words[++at];
      options.push({ option, value });
    } else if (!word.startsWith('-')) {
      const below = command.commands.find((c) => c.name() === word || c.aliases().includes(word));
      if (below !== undefined && positional.length === 0) command = below;
      else if (command === program) return { command: null, options, positional };
      else positional.push(word);
    }
  }
  return { command, options, positional };
}

const optionsOf = (command: Command): readonly string[] =>
  command.options.flatMap((o) => (o.long === undefined || o.long === null ? [] : [o.long])).concat('--help');

/** Common values of `--for`. */
const GOALS = ['Ready', 'condition=Ready', 'phase=Suspended', 'delete'];

const valuesOf = (option: Option): readonly string[] =>
  option.argChoices ?? (option.attributeName() === 'for' ? GOALS : []);

async function kinds(): Promise<readonly string[]> {
  return [...Object.values(KIND_NAMES).map((kind) => kind.plural), 'secrets', 'all'];
}

/** Throws for an invalid --server. */
type Source = () => Context;

/** A slow control plane must not block the shell. */
const LIST_TIMEOUT_MILLIS = 800;

const names = async (kindName: string, source: Source): Promise<readonly string[]> =>
  (await listObjects(kindName, source)).map((object) => object.metadata.name);

async function members(cluster: string, source: Source): Promise<readonly string[]> {
  const object = (await listObjects('mongodb', source)).find((o) => o.metadata.name === cluster);
  return object === undefined ? [] : (statusOf(object).members ?? []).map((m) => m.name);
}

async function listObjects(kindName: string, source: Source): Promise<readonly ApiObject[]> {
  try {
    const context = source();
    const kind = await kindOf(kindName);
    const { list: path, params } = locate(kind.plural, namespaceFor(context, kind));
    const signal = AbortSignal.timeout(LIST_TIMEOUT_MILLIS);
    const list = await context.client.call(`GET ${path}`, { params, query: { limit: 200 }, signal });
    return list.items;
  } catch {
    return [];
  }
}
