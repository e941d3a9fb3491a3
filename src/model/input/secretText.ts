/** The contents of a file with one secret, as editors, shells and Windows save it. */
import { err, ok, type Result } from '../../base/result.ts';
import { decodeText } from './encoding.ts';

/**
 * What may belong to the secret.
 * - `key`: a URL, or a key that a program has generated. Neither surrounding space nor quotes belong to it.
 * - `token`: a text that the user has chosen and that clients send. Quotes belong to it, surrounding space does not.
 * - `password`: the whole line belongs to it.
 */
export type SecretForm = 'key' | 'token' | 'password';

const QUOTED = /^["'`‘“„«].*["'`’”“»]$/;
const INVISIBLE = /[\p{Cc}\p{Cf}]/u;

export const isQuoted = (text: string): boolean => QUOTED.test(text);

export type SecretLines = readonly [string, ...string[]];

/** Returns the lines that are not blank. An error continues a sentence that names the file, and never quotes a secret. */
export function parseSecrets(bytes: Uint8Array, form: SecretForm, most: number): Result<SecretLines, string> {
  const text = decodeText(bytes);
  if (!text.ok) return err('is not UTF-8, nor UTF-16 with a byte order mark');
  const lines = text.value.split(/\r\n?|\n/).filter((line) => line.trim() !== '');
  if (lines.length > most) return err(`has ${lines.length} lines instead of one`);
  const secrets: string[] = [];
  for (const line of lines) {
    const secret = parseLine(line, form);
    if (!secret.ok) return secret;
    secrets.push(secret.value);
  }
  const [first, ...others] = secrets;
  return first === undefined ? err('is empty') : ok([first, ...others]);
}

export function parseSecret(bytes: Uint8Array, form: SecretForm): Result<string, string> {
  const secrets = parseSecrets(bytes, form, 1);
  return secrets.ok ? ok(secrets.value[0]) : secrets;
}

function parseLine(line: string, form: SecretForm): Result<string, string> {
  if (form === 'password') return ok(line);

  const secret = line.trim();
  if (form === 'token') return ok(secret);
  if (isQuoted(secret)) return err('has quotes around its value');
  const invisible = INVISIBLE.exec(secret)?.[0].codePointAt(0);
  if (invisible === undefined) return ok(secret);
  return err(`contains the invisible character U+${invisible.toString(16).toUpperCase().padStart(4, '0')}`);
}
