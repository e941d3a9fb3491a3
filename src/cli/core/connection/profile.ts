import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { attempt } from '../../../base/attempt.ts';
import { BelayError } from '../../../base/error.ts';
import { Secret } from '../../../base/secret.ts';

/** The default control plane. `belay up` and `belay setup server` write it, with mode 0600. */
export interface Profile {
  readonly server: string;
  /** The profile never contains the token itself. */
  readonly tokenFile: string;
  /** Set if the server uses TLS. */
  readonly caFile?: string;
}

type Env = Readonly<Record<string, string | undefined>>;

const directory = (env: Env): string =>
  path.join(env['XDG_CONFIG_HOME'] || path.join(env['HOME'] || os.homedir(), '.config'), 'belay');
const file = (env: Env): string => path.join(directory(env), 'profile.json');

/** The default data directory of `belay up`. */
export const defaultDataDirectory = (env: Env): string =>
  path.join(env['XDG_DATA_HOME'] || path.join(env['HOME'] || os.homedir(), '.local/share'), 'belay');

/** Null if the profile is missing or unreadable. */
export function readProfile(env: Env = process.env): Profile | null {
  const stored = attempt<Partial<Profile> | null, null>(
    () => JSON.parse(readFileSync(file(env), 'utf8')),
    null,
  );
  const { server, tokenFile, caFile } = stored ?? {};
  if (typeof server !== 'string' || typeof tokenFile !== 'string') return null;
  return { server, tokenFile, ...(typeof caFile === 'string' ? { caFile } : {}) };
}

/** Replaces the profile atomically. */
export function writeProfile(profile: Profile, env: Env = process.env): void {
  mkdirSync(directory(env), { recursive: true, mode: 0o700 });
  const temporary = `${file(env)}.${process.pid}`;
  writeFileSync(temporary, `${JSON.stringify(profile, null, 2)}\n`, { mode: 0o600, flush: true });
  chmodSync(temporary, 0o600);
  renameSync(temporary, file(env));
}

/** Removes the profile if it still points at this server. */
export function removeProfile(server: string, env: Env = process.env): void {
  if (readProfile(env)?.server === server) rmSync(file(env), { force: true });
}

/** The token to use: `--token`, BELAY_TOKEN, or the profile's file. */
export function findToken(
  given: string | undefined,
  env: Env,
  profile: Profile | null,
): Secret<string> | null {
  const value = (given ?? env['BELAY_TOKEN'] ?? '').trim();
  if (value !== '') return new Secret(value);
  if (profile === null || !existsSync(profile.tokenFile)) return null;
  try {
    return new Secret(readFileSync(profile.tokenFile, 'utf8').trim());
  } catch (cause) {
    throw new BelayError('TokenUnreadable', `${profile.tokenFile} cannot be read`, {
      retry: 'never',
      fix: "get a token from the control plane's administrator and set BELAY_TOKEN",
      cause,
    });
  }
}
