/** Creates an organisation and its API key from the files of a mounted Secret. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { BelayError } from '../../base/error.ts';
import type { ApiDeps } from '../deps.ts';
import { keyDigest } from './digest.ts';
import { createOrganization, isPublicKey, listKeys, readKey, revokeKey, saveKey } from './keys.ts';
import { isId } from './records.ts';

/** Revokes the previous bootstrap key. */
export async function bootstrapKey(deps: ApiDeps, directory: string): Promise<void> {
  const read = (name: string): Promise<string> =>
    readFile(path.join(directory, name), 'utf8').then((text) => text.trim());
  const required = async (
    name: string,
    isValid: (text: string) => boolean,
    form: string,
  ): Promise<string> => {
    const fail = (what: string): never => {
      throw new BelayError('Usage', `--ops-manager-bootstrap: ${path.join(directory, name)} ${what}`, {
        retry: 'never',
        fix: `write ${form} to that file`,
      });
    };
    const text = await read(name).catch(({ code }: NodeJS.ErrnoException) =>
      fail(`cannot be read (${code})`),
    );
    return isValid(text) ? text : fail('is not valid');
  };
  const orgId = await required('orgId', isId, '24 lower-case hexadecimal digits');
  const publicKey = await required('publicKey', isPublicKey, '4 to 64 letters, digits, dots or dashes');
  const privateKey = await required(
    'privateKey',
    (text) => text.length >= 16,
    'at least 16 random characters',
  );
  await createOrganization(deps.store, {
    id: orgId,
    name: (await read('orgName').catch(() => '')) || 'default',
  });
  const stored = await readKey(deps, publicKey);
  const unchanged =
    stored?.key.orgId === orgId && stored.digest.reveal() === keyDigest(publicKey, privateKey);
  const key = { publicKey, description: 'bootstrap', orgId, namespaces: null, readOnly: false };
  if (!unchanged) await saveKey(deps, { ...key, bootstrap: true }, privateKey);
  for (const other of await listKeys(deps.store))
    if (other.bootstrap && other.publicKey !== publicKey) await revokeKey(deps, other.publicKey);
  if (!unchanged)
    await deps.audit.record({
      api: 'ops-manager',
      type: 'change',
      actor: null,
      address: 'local',
      action: 'bootstrapApiKey',
      target: `ApiKey/${publicKey}`,
    });
}
