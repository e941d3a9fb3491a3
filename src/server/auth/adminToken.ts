/** The admin token in the data directory, with which whoever runs the control plane always has access. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { atomicWriteFile } from '../../security/files.ts';
import type { Tokens } from '../../security/tokens.ts';

/** Writes an admin token to an owner-only file, and returns its path. A revoked, disabled or lost token is recreated. */
export async function ensureAdminToken(dataDir: string, tokens: Tokens): Promise<string> {
  const file = join(dataDir, 'admin.token');
  const isValid = await readFile(file, 'utf8')
    .then((token) => tokens.verifyApiToken(token.trim()))
    .then(
      () => true,
      () => false,
    );
  if (isValid) return file;
  const made = await tokens.createApiToken({ name: 'first admin', role: 'admin', validFor: null });
  await atomicWriteFile(file, `${made.token.reveal()}\n`, 0o600);
  return file;
}
