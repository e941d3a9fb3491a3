import { readFile, realpath, stat } from 'node:fs/promises';
import { sep } from 'node:path';
import { BelayError } from '../../base/error.ts';
import { KIB } from '../../base/units.ts';

const MAX_SIZE = 512 * KIB;

/** Reads a file that an automation config names, only below `directory`. Follows the links of a Secret volume. */
export async function readCertificateFile(directory: string, path: string): Promise<string> {
  const refusal = (why: string): BelayError => new BelayError('InvalidCertificate', `${path} ${why}`);
  try {
    const file = await realpath(path);
    if (!file.startsWith((await realpath(directory)) + sep)) throw refusal(`is not below ${directory}`);
    const info = await stat(file);
    if (!info.isFile() || info.size > MAX_SIZE) throw refusal('is not a file of at most 512 KiB');
    return await readFile(file, 'utf8');
  } catch (error) {
    if (error instanceof BelayError) throw error;
    const { code } = error as NodeJS.ErrnoException;
    throw refusal(code === 'ENOENT' ? `is not mounted below ${directory}` : `cannot be read (${code})`);
  }
}
