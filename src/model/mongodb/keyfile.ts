/** The content of a MongoDB keyfile: one key, or a YAML list of two. Messages never quote it. */
import { parse } from 'yaml';
import { err, ok, type Result } from '../../base/result.ts';

const KEY = /^[A-Za-z0-9+/=]{6,1024}$/;
const MAX_KEYS = 2;
const MAX_LENGTH = 16_384;

export type Keys = readonly [string, ...string[]];

/** The keys without whitespace, which mongod ignores. Each is a password of the user `__system`. */
export function parseKeyfile(text: string): Result<Keys, string> {
  const [first, ...others] =
    text.length > MAX_LENGTH ? [] : itemsOf(text).map((key) => key.replace(/\s/g, ''));
  if (first === undefined || ![first, ...others].every((key) => KEY.test(key)))
    return err('is not a keyfile: a key has 6 to 1024 base64 characters');
  return others.length < MAX_KEYS ? ok([first, ...others]) : err(`has more than ${MAX_KEYS} keys`);
}

function itemsOf(text: string): readonly string[] {
  // Agents read the keyfile for every login, and the usual one needs no YAML parser.
  if (KEY.test(text)) return [text];
  try {
    const items: unknown[] = [parse(text, { schema: 'failsafe', logLevel: 'error' })].flat();
    return items.every((item) => typeof item === 'string') ? items : [];
  } catch {
    return [];
  }
}

export const renderKeyfile = (keys: readonly string[]): string =>
  keys.length === 1 ? keys.join('') : keys.map((key) => `- "${key}"\n`).join('');
