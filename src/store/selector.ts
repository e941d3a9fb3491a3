import { invalidSelector } from './errors.ts';

/** Says whether an object with these labels is meant. */
export type Matcher = (labels: Readonly<Record<string, string>>) => boolean;

const LABEL = '[A-Za-z0-9](?:[A-Za-z0-9._/-]*[A-Za-z0-9])?';
const VALUE = '(?:[A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9])?)?';
const EQUALITY = new RegExp(`^(${LABEL})\\s*(==|=|!=)\\s*(${VALUE})$`);
const SET = new RegExp(`^(${LABEL})\\s+(in|notin)\\s*\\(([^()]*)\\)$`);
const EXISTS = new RegExp(`^(!?)\\s*(${LABEL})$`);
const WHOLE_VALUE = new RegExp(`^${VALUE}$`);

/**
 * Kubernetes' label selectors, equality and sets; all parts must hold. As there, `a!=b` and `a notin (b)` also
 * match objects without the label. An empty text matches everything. `InvalidSelector` (never).
 */
export function parseSelector(text: string | undefined): Matcher {
  const requirements = splitParts(text ?? '').map((part) => parseRequirement(text ?? '', part));
  return (labels) => requirements.every((holds) => holds(labels));
}

/** Splits at commas outside of parentheses. */
function splitParts(text: string): string[] {
  if (text.trim() === '') return [];
  return text.split(/,(?![^(]*\))/).map((part) => part.trim());
}

function parseRequirement(text: string, part: string): Matcher {
  const [, label = '', operator, list = ''] = SET.exec(part) ?? EQUALITY.exec(part) ?? [];
  if (operator !== undefined) {
    const values = list.split(',').map((value) => value.trim());
    const wrong = values.find((value) => !WHOLE_VALUE.test(value));
    if (wrong !== undefined) throw invalidSelector(text, `'${wrong}' is not a valid label value`);
    const negated = operator === 'notin' || operator === '!=';
    return (labels) => values.some((value) => value === labels[label]) !== negated;
  }
  const [, not, name] = EXISTS.exec(part) ?? [];
  if (name === undefined) throw invalidSelector(text, `cannot parse '${part}'`);
  return (labels) => Object.hasOwn(labels, name) !== (not === '!');
}
