/** Reads the end of a server's log. Pure. */
import { parseJson } from '../../../base/attempt.ts';

/** The end of the log file and of standard output. */
export interface Tail {
  readonly log: string;
  readonly output: string;
}

export interface LogLine {
  readonly t?: { readonly $date?: string };
  readonly c?: string;
  readonly id?: number;
  readonly s: string;
  readonly msg: string;
  readonly attr?: Record<string, unknown>;
}

/** The report of a fatal signal begins with an empty message. */
export const isError = ({ s, attr }: LogLine): boolean =>
  (s === 'E' || s === 'F') && attr?.['message'] !== '\n';

/** The entries of the server's last run. */
export function logLines(text: string): readonly LogLine[] {
  return sinceLastStart(text.split('\n')).flatMap((line) => {
    const parsed = parseJson(line) as Partial<LogLine> | null | undefined;
    return typeof parsed?.s === 'string' && typeof parsed.msg === 'string' ? [parsed as LogLine] : [];
  });
}

/** An old run's errors explain nothing about this one: log id 20698 marks every start in an appended log, 4615611 too. */
function sinceLastStart(lines: readonly string[]): readonly string[] {
  const start = lines.findLastIndex((line) => /"id":(20698|4615611),/.test(line));
  return start < 0 ? lines : lines.slice(start);
}

/** The message and its error, without the other attributes, which can hold documents. */
export function sentence({ msg, attr = {} }: LogLine): string {
  if (msg === '{str}') return textOf(attr['str']);
  const detail = ['error', 'message', 'reason', 'expr']
    .map((key) => textOf(attr[key]))
    .find((text) => text !== '');
  return detail === undefined ? msg : `${msg}: ${detail}`;
}

/** The text of a string, a server status or a WiredTiger message, without WiredTiger's time and thread prefix. */
function textOf(value: unknown): string {
  if (typeof value === 'string') return value.replace(/^\[.*\[ERROR\]: /, '');
  const { errmsg, msg, error_str: cause } = (value ?? {}) as Record<string, unknown>;
  return [errmsg, msg, cause].filter((part) => typeof part === 'string').join(': ');
}
