/** Secrets come from a file or standard input, because other users can read a command's arguments. */

import { usage } from '../../../base/error.ts';
import { parseSecret, type SecretForm } from '../../../model/input/secretText.ts';
import type { Io } from '../io.ts';
import { read } from './documents.ts';

/** `-` is standard input. */
export async function readSecretLine(
  file: string,
  { stdin }: Io,
  what: string,
  form: SecretForm = 'key',
): Promise<string> {
  if (file.includes('://'))
    throw usage(
      `expected the name of a file that contains the ${what}`,
      `put the ${what} into a file, or pass - and pipe it in`,
    );
  const secret = parseSecret(await read(file, stdin), form);
  if (secret.ok) return secret.value;
  throw usage(
    `${file === '-' ? 'standard input' : file} ${secret.error}`,
    `write only the ${what} to it, on one line`,
  );
}
