/** Helpers for declaring subcommands. */
import { InvalidArgumentError, Option } from 'commander';
import { usage } from '../../base/error.ts';
import type { Millis } from '../../base/units.ts';
import { parseDuration } from '../../model/schema/quantity.ts';
import type { Context } from './context.ts';

/** A subcommand's options, merged with its parents'. */
export type Options = Readonly<Record<string, unknown>>;
/**
 * A subcommand's handler. `words` are the positional arguments; an optional one may be missing. Commander does not know the types
 * of the options. They are `never` here, so that the handler can pass them to a function that declares them.
 */
export type Action = (context: Context, options: never, ...words: string[]) => Promise<unknown>;

/** The options of a subcommand that waits for its result. */
export interface WaitOptions {
  readonly wait: boolean;
  readonly timeout: Millis;
}

/** A duration such as `90s` or `1h30m`, in milliseconds. A number without a unit means seconds. */
export function parseMillis(text: string): number {
  const duration = parseDuration(/^[\d.]+$/.test(text) ? `${text}s` : text);
  if (duration.ok) return duration.value;
  throw new InvalidArgumentError('Expected a duration such as 90s, 2m or 1h30m.');
}

/** A duration that fits Node's timers. */
export function parseTimeout(text: string): number {
  const millis = parseMillis(text);
  if (millis > 2 ** 31 - 1) throw new InvalidArgumentError('The maximum is 24 days.');
  return millis;
}

export function parseCount(text: string): number {
  if (/^[1-9]\d{0,3}$/.test(text) && Number(text) <= 1000) return Number(text);
  throw new InvalidArgumentError('Expected an integer from 1 to 1000.');
}

/** The server checks the range. */
export const numberOrText = (value: string): number | string => (/^\d+$/.test(value) ? Number(value) : value);

/** A maintenance priority. A lower number goes first. */
export function parsePriority(value: string): number {
  if (/^-?\d{1,3}$/.test(value) && Math.abs(Number(value)) <= 100) return Number(value);
  throw new InvalidArgumentError('Expected an integer from -100 (highest priority) to 100.');
}

/** A duration option. Its help shows the default as text. */
export const timeOption = (flags: string, description: string, byDefault: string): Option =>
  new Option(flags, description).argParser(parseTimeout).default(parseTimeout(byDefault), byDefault);

/** The parser of a repeatable option. */
export const collect = (value: string, previous: readonly string[] = []): string[] => [...previous, value];

export const text = (options: Options, name: string): string | undefined =>
  options[name] as string | undefined;
export const flag = (options: Options, name: string): boolean => options[name] === true;

export const fileOption = (): Option =>
  new Option('-f, --filename <file>', 'file, directory, or - for standard input (repeatable)')
    .argParser(collect)
    .default([], 'none');

export function files({ filename }: { readonly filename: readonly string[] }): readonly string[] {
  if (filename.length > 0) return filename;
  throw usage('no file specified', 'pass -f with a file, a directory, or - for standard input');
}
