/** Reads the connection string and the files with which the control plane connects to another deployment. */

import { readFileSync, statSync } from 'node:fs';
import { usage } from '../../../base/error.ts';
import { KIB } from '../../../base/units.ts';
import { decodeTextOrThrow } from '../../../model/input/encoding.ts';
import type { Context } from '../../core/context.ts';

const MAX_FILE = 256 * KIB;

export function readFile(option: string, file: string | undefined): string | undefined {
  if (file === undefined) return undefined;
  try {
    const stats = statSync(file);
    if (stats.size > MAX_FILE || stats.isCharacterDevice()) throw new Error('it is not a small file');
    return decodeTextOrThrow(readFileSync(file));
  } catch (cause) {
    throw usage(
      `cannot read ${option} ${file}: ${(cause as Error).message}`,
      'give the path of a readable copy on this machine',
    );
  }
}

/** Never an argument, which other users of the machine could read. The prompt does not echo. */
export async function readUri({ io }: Context, variable: string): Promise<string> {
  const given = io.env[variable]?.trim();
  if (given) return given;
  const typed = await io.prompt?.('Connection string (not shown)', true).catch(() => '');
  if (typed) return typed;
  throw usage(
    'no connection string was given',
    `set ${variable}, such as mongodb://USER:PASSWORD@db1:27017,db2:27017/`,
  );
}
