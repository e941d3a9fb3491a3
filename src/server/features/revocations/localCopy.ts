/** A copy of the revocations in the data directory, which outlasts a store that is damaged, replaced or rolled back. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { asBelayError } from '../../../base/error.ts';
import { REVOCATION_KIND, type Revocation, revokedSince } from '../../../base/revocations.ts';
import { parseRevocations } from '../../../model/kinds/revocation.ts';
import { atomicWriteFile } from '../../../security/files.ts';
import type { ApiDeps } from '../../deps.ts';
import { applyRevocations } from './olderState.ts';

const fileOf = (dataDir: string, installation: string): string =>
  join(dataDir, `revocations-${installation}.json`);

/** Empty if the file is missing or damaged. */
export const readLocalCopy = (dataDir: string, installation: string): Promise<readonly Revocation[]> =>
  readFile(fileOf(dataDir, installation), 'utf8').then(parseRevocations, () => []);

/** Revokes again whatever the store has lost. It changes nothing in a store that has not gone back in time. */
export async function applyLocalCopy(
  { store, log, installation }: Pick<ApiDeps, 'store' | 'log'> & { readonly installation: string },
  dataDir: string,
): Promise<void> {
  for (const { kind, name } of await applyRevocations(store, await readLocalCopy(dataDir, installation)))
    log.warn('the store had lost a revocation', { kind, name });
}

/** Adds each revocation to the file, also those of other control planes. The result waits for the last write. */
export function keepLocalCopy(
  { informer, log, installation }: Pick<ApiDeps, 'informer' | 'log'> & { readonly installation: string },
  dataDir: string,
): () => Promise<void> {
  let writing = Promise.resolve();
  let isQueued = false;
  async function write(): Promise<void> {
    isQueued = false;
    const copied = await readLocalCopy(dataDir, installation);
    const stored = informer.all(REVOCATION_KIND).map(({ spec }) => spec);
    if (revokedSince(stored, copied).length === 0) return;
    const all = revokedSince([...copied, ...stored], []);
    await atomicWriteFile(fileOf(dataDir, installation), JSON.stringify(all), 0o600);
  }
  const stop = informer.onChange(({ after }) => {
    if (after?.kind !== REVOCATION_KIND || isQueued) return;
    isQueued = true;
    writing = writing
      .then(write)
      .catch((failure) => log.warn('cannot copy the revocations', { error: asBelayError(failure).message }));
  });
  return () => {
    stop();
    return writing;
  };
}
