import path from 'node:path';
import { rotateMasterKeyOf } from '../../../server/auth/masterKey.ts';
import { systemClock } from '../../../server/core/clock.ts';

/** `belay key rotate`: re-encrypts all secrets in one transaction, and keeps the old key file. */
export async function rotateKey(
  options: { readonly data: string; readonly store?: string; readonly masterKeyFile?: string },
  out: (text: string) => void,
): Promise<void> {
  const done = await rotateMasterKeyOf({
    dataDir: path.resolve(options.data),
    ...(options.store === undefined ? {} : { storeUrl: options.store }),
    ...(options.masterKeyFile === undefined ? {} : { keyFile: path.resolve(options.masterKeyFile) }),
    clock: systemClock,
  });
  out(
    `re-encrypted ${done.rows} secrets; the new key is in ${done.keyFile}, the old one in ${done.oldKeyFile}`,
  );
  out('if several control planes share this store, copy the new key to all of them before starting them');
}
