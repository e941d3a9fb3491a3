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

/** Returns the only line that is not blank. An error continues a sentence that names the file, and never quotes the secret. */
export function parseSecret(bytes: Uint8Array, form: SecretForm): Result<string, string> {
  const text = decodeText(bytes);
  if (!text.ok) return err('is not UTF-8 or UTF-16 text');
  const lines = text.value.split(/\r\n?|\n/).filter((line) => line.trim() !== '');
  const [line] = lines;
  if (line === undefined) return err('is empty');
  if (lines.length > 1) return err(`has ${lines.length} lines instead of one`);
  if (form === 'password') return ok(line);

  const secret = line.trim();
  if (form === 'token') return ok(secret);
  if (isQuoted(secret)) return err('has quotes around its value');
  const invisible = INVISIBLE.exec(secret)?.[0].codePointAt(0);
  if (invisible === undefined) return ok(secret);
  return err(`contains the invisible character U+${invisible.toString(16).toUpperCase().padStart(4, '0')}`);
}
