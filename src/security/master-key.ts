import { randomUUID } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { link, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { BelayError, permanent } from '../base/error.ts';
import { directoriesAbove, LOCAL_DISK } from '../system/durable.ts';
import { atomicWriteFile } from './files.ts';
import { generateMasterKeyText, type MasterKey, parseMasterKey } from './seal.ts';
import { readSecretFile } from './secretFile.ts';

/** Name of the systemd credential (`LoadCredential=belay-master-key:…`). */
const CREDENTIAL_NAME = 'belay-master-key';
/**
 * Name of the environment variable. It is taken out of the environment once read, so no child inherits it; the
 * system still shows it to the same user and root in /proc, so a file or credential is the better place.
 */
const MASTER_KEY_VARIABLE = 'BELAY_MASTER_KEY';

export interface MasterKeySources {
  /** A key file; must be readable by its owner only. */
  readonly file?: string;
  /** Make the file when there is none. Only for a store that has no key yet (`hasMasterKey`): a new key would not open it. */
  readonly create?: boolean;
  /** `process.env` of the caller. The variable is deleted from it. */
  readonly environment: Record<string, string | undefined>;
}

/**
 * Finds the master key: systemd credential first, then the environment, then the file.
 * `MasterKeyMissing`, `MasterKeyUnsafe`, `MasterKeyInvalid` (never).
 */
export async function loadMasterKey(sources: MasterKeySources): Promise<MasterKey> {
  const { environment, file } = sources;
  const variable = environment[MASTER_KEY_VARIABLE];
  delete environment[MASTER_KEY_VARIABLE];
  const folder = environment['CREDENTIALS_DIRECTORY'];
  const credential = folder === undefined ? undefined : join(folder, CREDENTIAL_NAME);
  if (credential !== undefined && existsSync(credential)) return keyIn(credential);
  if (variable !== undefined && variable !== '') return parseMasterKey(variable);
  if (file === undefined) throw missing(`no key file, no ${MASTER_KEY_VARIABLE}, no systemd credential`);
  if (sources.create === true) await createKeyFile(file);
  return await readKeyFile(file);
}

/** Reads a key file. `MasterKeyMissing`, `MasterKeyUnsafe`, `MasterKeyInvalid` (never). */
export async function readKeyFile(file: string): Promise<MasterKey> {
  if (!existsSync(file)) throw missing(`${file} does not exist`);
  const mode = statSync(file).mode & 0o777;
  if ((mode & 0o077) !== 0) {
    throw permanent(
      'MasterKeyUnsafe',
      `${file} has mode ${mode.toString(8)}: other users can read the master key`,
      `Run: chmod 600 ${file} (and rotate the key if other users may have read it)`,
    );
  }
  return keyIn(file);
}

async function keyIn(file: string): Promise<MasterKey> {
  const text = await readSecretFile(file, 'key');
  if (text.ok) return parseMasterKey(text.value);
  throw permanent(
    'MasterKeyInvalid',
    `the master key cannot be used: ${file} ${text.error}`,
    'Check that this user can read the file, and that it contains only the key',
  );
}

/** Makes a new key file (0600) unless there is one; of two processes that try at once, one makes it and both use it. */
export async function createKeyFile(file: string): Promise<void> {
  if (existsSync(file)) return;
  const fresh = `${file}.${randomUUID()}.new`;
  await atomicWriteFile(fresh, generateMasterKeyText().reveal(), 0o600);
  try {
    // A link, unlike a rename, never replaces what another process made meanwhile.
    await link(fresh, file);
    await LOCAL_DISK.flushDirectories(directoriesAbove(file));
  } catch (failure) {
    if ((failure as { code?: string }).code !== 'EEXIST') throw failure;
  } finally {
    await rm(fresh, { force: true });
  }
}

const missing = (why: string): BelayError =>
  new BelayError('MasterKeyMissing', `the master key was not found: ${why}`, {
    retry: 'never',
    // Another key would open nothing, so making one is the way out for an empty store only.
    fix:
      'An existing store requires the key it was encrypted with. Restore the key file or copy it from ' +
      `another control plane (mode 600), or provide it through ${MASTER_KEY_VARIABLE} or ` +
      `LoadCredential=${CREDENTIAL_NAME}. For a new store only, generate a key: openssl rand -hex 32`,
  });
