/** Secrets come from a file or standard input, because other users can read a command's arguments. */

import { usage } from '../../../base/error.ts';
import { parseSecrets, type SecretForm, type SecretLines } from '../../../model/input/secretText.ts';
import type { Io } from '../io.ts';
import { read } from './documents.ts';

/** `-` is standard input. */
export async function readSecretLines(
  file: string,
  { stdin }: Io,
  what: string,
  form: SecretForm = 'key',
  most = 1,
): Promise<SecretLines> {
  if (file.includes('://'))
    throw usage(
      `expected the name of a file that contains the ${what}`,
      `put the ${what} into a file, or pass - and pipe it in`,
    );
  const secrets = parseSecrets(await read(file, stdin), form, most);
  if (secrets.ok) return secrets.value;
  throw usage(
    `${file === '-' ? 'standard input' : file} ${secrets.error}`,
    `write only the ${what} to it, on one line${most > 1 ? ' or one line each' : ''}`,
  );
}
