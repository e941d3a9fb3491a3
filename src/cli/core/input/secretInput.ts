/** Secrets come from a file or standard input, because other users can read a command's arguments. */

import { usage } from '../../../base/error.ts';
import type { Io } from '../io.ts';
import { read } from './documents.ts';

/** One line, without its line ending. `-` is standard input. */
export async function readSecretLine(file: string, { stdin }: Io, what: string): Promise<string> {
  if (file.includes('://'))
    throw usage(
      `expected the name of a file that contains the ${what}`,
      `put the ${what} into a file, or pass - and pipe it in`,
    );
  const text = new TextDecoder().decode(await read(file, stdin)).replace(/\r?\n$/, '');
  if (/^.+$/.test(text)) return text;
  throw usage(`${file === '-' ? 'standard input' : file} must contain the ${what} on one line`);
}
