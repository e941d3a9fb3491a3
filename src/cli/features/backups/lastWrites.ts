/** Waits until a backup of a deleted database has the end of its archive, so that `--time latest` misses no write. */

import type { ApiObject } from '../../../api/objects.ts';
import { BelayError } from '../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { getObject } from '../../core/connection/client.ts';
import type { Context } from '../../core/context.ts';

/** The server's limit for listing a database's directory. */
const LISTING_LIMIT: Millis = 5 * MINUTE;

export async function withLastWrites(
  { client, io, quiet, terminal }: Context,
  namespace: string,
  name: string,
): Promise<ApiObject<'Backup'>> {
  for (let waited = 0; ; waited += SECOND) {
    const backup = await getObject(client, 'backups', namespace, name);
    const { lastWritesPending, state, source, storage, latest } = backup.status ?? {};
    if (!lastWritesPending || state === 'Missing') return backup;
    const cause = `the last writes to ${source?.name} are known after its deletion has finished and BackupStorage ${storage} has been checked`;
    const fix = `to restore without them, ${latest ? `pass --position ${latest.position} instead of` : 'omit'} --time`;
    if (waited >= LISTING_LIMIT) throw new BelayError('Refused', cause, { retry: 'later', fix });
    if (waited === 0 && !quiet) terminal.err(`waiting: ${cause}; ${fix}`);
    await io.sleep(SECOND, new AbortController().signal);
  }
}
