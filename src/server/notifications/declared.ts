/** Keeps the destinations of `--notifications-file` in the store, with the URLs of the files that it names. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import { equalValues } from '../../base/equal.ts';
import { asBelayError, BelayError } from '../../base/error.ts';
import { secret } from '../../base/secret.ts';
import { listAll } from '../../engine/listAll.ts';
import { isDnsLabel } from '../../model/index.ts';
import type { ApiDeps } from '../deps.ts';
import { reloadFiles } from '../reloadFiles.ts';
import {
  DESTINATION_KIND,
  DESTINATION_REQUEST,
  deleteDestination,
  type Settings,
  type StoredDestination,
  settingsOf,
  storeDestination,
} from './destinations.ts';
import { MAX_DESTINATIONS } from './limits.ts';

type Deps = Pick<ApiDeps, 'store' | 'secrets' | 'clock' | 'log' | 'audit'>;

const ENTRY = DESTINATION_REQUEST.omit({ url: true }).extend({
  urlFile: z.string({ error: 'is required: the file with the URL of the webhook' }).min(1),
  /** Names the URL's origin in reports, in place of the file. */
  urlSource: z.string().optional(),
});

const FILE = z
  .record(z.string().refine(isDnsLabel), ENTRY, { error: 'must map DNS labels to destinations' })
  .refine((all) => Object.keys(all).length <= MAX_DESTINATIONS, {
    error: `must have at most ${MAX_DESTINATIONS} destinations`,
  });

interface Declared {
  readonly name: string;
  /** Null if the settings have a problem. */
  readonly url: string | null;
  readonly settings: Settings;
}

const WARNING = 'the declared notification destinations stay as they are';

/**
 * Follows the files until the returned function is called. Without a file, no destination is declared. Throws `Usage` for an
 * invalid file, but not for a missing URL, which its destination reports.
 */
export async function declareDestinations(deps: Deps, file: string | undefined): Promise<() => void> {
  const read = async (): Promise<readonly Declared[]> => (file === undefined ? [] : readDeclared(file));
  let applied: readonly Declared[] | undefined;
  const apply = async (declared: readonly Declared[]): Promise<void> => {
    // Comparing with the store would undo the work of a control plane whose files were updated first.
    if (equalValues(declared, applied)) return;
    await storeDeclared(deps, declared);
    applied = declared;
  };
  // Another control plane may be writing the same destinations.
  await apply(await read()).catch((error) => deps.log.warn(WARNING, { reason: asBelayError(error).message }));
  return file === undefined && applied !== undefined ? () => {} : reloadFiles(deps, WARNING, read, apply);
}

async function readDeclared(file: string): Promise<readonly Declared[]> {
  const fail = (what: string): never => {
    throw new BelayError('Usage', `--notifications-file ${file}: ${what}`, {
      retry: 'never',
      fix: 'write one entry per destination, such as: oncall: {urlFile: webhook.url}',
    });
  };
  // A parser's message would quote the file, in which a URL may have been written by mistake.
  const document: unknown = await readFile(file, 'utf8')
    .then((text) => parse(text, { logLevel: 'error' }))
    .catch((error) => fail(error.syscall ? `cannot be read (${error.code})` : 'is not valid YAML'));
  const { data, error } = FILE.safeParse(document ?? {});
  if (data === undefined)
    return fail(error.issues.map((issue) => `${issue.path.join('.')} ${issue.message}`.trim()).join('; '));
  return Promise.all(Object.entries(data).map(([name, entry]) => withUrl(name, entry, path.dirname(file))));
}

async function withUrl(name: string, entry: z.output<typeof ENTRY>, directory: string): Promise<Declared> {
  const urlFile = path.resolve(directory, entry.urlFile);
  const unusable = (what: string): Declared => ({
    name,
    url: null,
    settings: { ...settingsOf(entry), declared: true, problem: `${entry.urlSource ?? urlFile} ${what}` },
  });
  try {
    const url = (await readFile(urlFile, 'utf8')).trim();
    if (!DESTINATION_REQUEST.shape.url.safeParse(url).success) return unusable('is not an http or https URL');
    return { name, url, settings: { ...settingsOf({ ...entry, url }), declared: true } };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return unusable(code === 'ENOENT' ? 'does not exist' : `cannot be read (${code})`);
  }
}

async function isStored(deps: Deps, { url, settings }: Declared, old: StoredDestination): Promise<boolean> {
  const { urlSecret, domain: _, ...stored } = old.spec;
  return equalValues(stored, settings) && ((await deps.secrets.get(urlSecret))?.reveal() ?? null) === url;
}

async function storeDeclared(deps: Deps, declared: readonly Declared[]): Promise<void> {
  const stored = await listAll(deps.store, DESTINATION_KIND);
  const audit = (action: string, name: string): Promise<unknown> =>
    deps.audit.record({
      api: 'rest',
      type: 'change',
      actor: null,
      address: 'local',
      action,
      target: `${DESTINATION_KIND}/${name}`,
    });
  for (const destination of declared) {
    const { name, url, settings } = destination;
    if (settings.problem !== undefined)
      deps.log.warn('notifications cannot be delivered', { destination: name, reason: settings.problem });
    const old = stored.find(({ metadata }) => metadata.name === name);
    if (old !== undefined && (await isStored(deps, destination, old))) continue;
    await storeDestination(deps, name, url === null ? null : secret(url), settings, old);
    await audit('declareNotificationDestination', name);
  }
  for (const old of stored) {
    if (!old.spec.declared || declared.some(({ name }) => name === old.metadata.name)) continue;
    await deleteDestination(deps, old);
    await audit('deleteNotificationDestination', old.metadata.name);
  }
}
