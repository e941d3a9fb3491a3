/** The environment files of the systemd units. Pure. */
import { parseEnv } from 'node:util';
import { type BelayError, usage } from '../../../base/error.ts';

/** Option, with its dashes, to its values. */
export type Arguments = ReadonlyMap<string, readonly string[]>;

export function readArguments(file: string, variable: string): Arguments {
  const options = new Map<string, string[]>();
  let values: string[] = [];
  const words = parseEnv(file.replaceAll('\\\n', ''))[variable]?.match(/\S+/g) ?? [];
  for (const word of words) {
    const [, option, value] = /^(--[^=]+)(?:=(.*))?$/.exec(word) ?? [word, undefined, word];
    if (option !== undefined) {
      values = options.get(option) ?? [];
      options.set(option, values);
    }
    if (value !== undefined) values.push(value);
  }
  return options;
}

/** The units split this text at spaces. */
export function formatArguments(options: Arguments): string {
  return [...options]
    .flatMap(([option, values]) => {
      if (values.some((value) => !/^[^\s'"\\]+$/.test(value)))
        throw unwritable(option, 'be empty or contain spaces, quotes or backslashes');
      return values.length === 0 ? [option] : values.map((value) => `${option}=${value}`);
    })
    .join(' ');
}

/** Keeps the other lines. Null removes a variable. */
export function withVariables(file: string, variables: Readonly<Record<string, string | null>>): string {
  const kept = file
    .split(/(?<!\\)\n/)
    .filter((line) => line !== '' && !Object.hasOwn(variables, line.split('=')[0]?.trim() ?? ''));
  const added = Object.entries(variables).flatMap(([name, value]) => {
    if (value === null) return [];
    if (/['\n]/.test(value)) throw unwritable(name, 'contain single quotes or line breaks');
    return `${name}='${value}'`;
  });
  return `${[...kept, ...added].join('\n')}\n`;
}

const unwritable = (name: string, rule: string): BelayError =>
  usage(
    `in a systemd unit, the value of ${name} cannot ${rule}`,
    'choose another value; in a URL, percent-encode the character',
  );
