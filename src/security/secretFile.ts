import { readFile } from 'node:fs/promises';
import { err, type Result } from '../base/result.ts';
import { parseSecret, type SecretForm } from '../model/input/secretText.ts';

/** Reads a file with one secret. An error omits the file's name, which may be a secret that was passed by mistake. */
export const readSecretFile = (file: string, form: SecretForm): Promise<Result<string, string>> =>
  readFile(file).then(
    (bytes) => parseSecret(bytes, form),
    ({ code }: NodeJS.ErrnoException) =>
      err(code === 'ENOENT' ? 'does not exist' : `cannot be read (${code})`),
  );
