/** Finds the regular expressions that MongoDB accepted before 6.1, and refuses since it uses PCRE2. Pure. */
import { BSONRegExp } from 'mongodb';

const CLASS_TOKENS = /\\Q.*?(?:\\E|$)|\\[pP]\{.*?\}|\\.|\[:\^?[a-z]+:\]|./gsu;
const SET_OF_CHARACTERS = /^(\\[dDhHsSvVwWpP]|\[:)/;
/** The operators and keywords whose text is a pattern. */
const PATTERN_FIELDS = ['$regex', 'regex', 'pattern'];

/** Whether a character class has a range that begins with a set, as in `[\w-.]`. */
export function hasInvalidRange(pattern: string): boolean {
  const tokens = pattern.match(CLASS_TOKENS) ?? [];
  let firstOfClass: number | undefined;
  for (const [at, token] of tokens.entries()) {
    if (firstOfClass === undefined) {
      if (token === '[') firstOfClass = at + (tokens[at + 1] === '^' ? 2 : 1);
    } else if (token === ']' && at > firstOfClass) firstOfClass = undefined;
    else if (SET_OF_CHARACTERS.test(token) && tokens[at + 1] === '-' && tokens[at + 2] !== ']') return true;
  }
  return false;
}

/** The patterns in a validator or a pipeline. `field` is the name under which the value stands. */
export function patternsIn(value: unknown, field = ''): string[] {
  if (value instanceof BSONRegExp) return [value.pattern];
  if (typeof value === 'string') return PATTERN_FIELDS.includes(field) ? [value] : [];
  if (Array.isArray(value)) return value.flatMap((item) => patternsIn(item));
  if (!(value instanceof Map)) return [];
  const keys = field === 'patternProperties' ? [...value.keys()] : [];
  return [...keys, ...[...value].flatMap(([name, nested]) => patternsIn(nested, name))];
}
