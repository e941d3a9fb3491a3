/** Creates an organisation and its API key from the files of a mounted Secret. */

import path from 'node:path';
import { equalValues } from '../../base/equal.ts';
import { usage } from '../../base/error.ts';
import { readSecretFile } from '../../security/secretFile.ts';
import { isId } from '../core/records.ts';
import { reloadFiles } from '../core/reloadFiles.ts';
import type { ApiDeps } from '../deps.ts';
import { keyDigest } from '../features/projects/digest.ts';
import {
  createOrganization,
  isPublicKey,
  listKeys,
  readKey,
  revokeKey,
  saveKey,
} from '../features/projects/keys.ts';

type KeyFiles = Readonly<Record<'orgId' | 'orgName' | 'publicKey' | 'privateKey', string>>;

/** Stores the key now and whenever its files change, until the returned function is called. */
export async function bootstrapKey(deps: ApiDeps, directory: string): Promise<() => void> {
  let applied = await readFiles(directory);
  await storeKey(deps, applied);
  const apply = async (files: KeyFiles): Promise<void> => {
    // Comparing with the store would undo the work of a control plane whose files were updated first.
    if (equalValues(files, applied)) return;
    await storeKey(deps, files);
    applied = files;
    deps.log.info('reloaded the bootstrap API key', { publicKey: files.publicKey });
  };
  return reloadFiles(deps, 'the previous bootstrap API key stays in use', () => readFiles(directory), apply);
}

async function readFiles(directory: string): Promise<KeyFiles> {
  const read = (name: string) => readSecretFile(path.join(directory, name), 'token');
  const required = async (
    name: string,
    isValid: (text: string) => boolean,
    form: string,
  ): Promise<string> => {
    const fail = (what: string): never => {
      throw usage(
        `--ops-manager-bootstrap: ${path.join(directory, name)} ${what}`,
        `write ${form} to that file`,
      );
    };
    const text = await read(name);
    if (!text.ok) return fail(text.error);
    return isValid(text.value) ? text.value : fail('is not valid');
  };
  const orgId = await required('orgId', isId, '24 lower-case hexadecimal digits');
  const publicKey = await required('publicKey', isPublicKey, '4 to 64 letters, digits, dots or dashes');
  const privateKey = await required(
    'privateKey',
    (text) => text.length >= 16,
    'at least 16 random characters',
  );
  const orgName = await read('orgName');
  return { orgId, publicKey, privateKey, orgName: orgName.ok ? orgName.value : 'default' };
}

/** Revokes the previous bootstrap key. */
async function storeKey(deps: ApiDeps, { orgId, orgName, publicKey, privateKey }: KeyFiles): Promise<void> {
  await createOrganization(deps.store, { id: orgId, name: orgName });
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
