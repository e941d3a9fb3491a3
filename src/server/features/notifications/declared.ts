/** Keeps the destinations of `--notifications-file` in the store, with the URLs and routing keys of the files that it names. */

import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { parse } from 'yaml';
import { z } from 'zod';
import { SETTINGS } from '../../../api/notifications.ts';
import { equalValues } from '../../../base/equal.ts';
import { asBelayError, usage } from '../../../base/error.ts';
import { listAll } from '../../../engine/listAll.ts';
import { isDnsLabel } from '../../../model/index.ts';
import { decodeTextOrThrow } from '../../../model/input/encoding.ts';
import { readSecretFile } from '../../../security/secretFile.ts';
import { reloadFiles } from '../../core/reloadFiles.ts';
import type { ApiDeps } from '../../deps.ts';
import {
  type Credentials,
  DESTINATION_KIND,
  deleteDestination,
  hasCredentials,
  type StoredDestination,
  storeDestination,
} from './destinations.ts';
import { MAX_DESTINATIONS } from './limits.ts';
import {
  fieldProblems,
  formatOf,
  routingKeyProblem,
  type Settings,
  settingsOf,
  urlProblem,
} from './settings.ts';

type Deps = Pick<ApiDeps, 'store' | 'secrets' | 'clock' | 'log' | 'audit' | 'backgroundTasks'>;

const FIELDS = SETTINGS.extend({
  urlFile: z.string().min(1).optional(),
  routingKeyFile: z.string().min(1).optional(),
  /** `urlSource` and `routingKeySource` name the origin of the URL and of the key in reports, in place of the file. */
  urlSource: z.string().optional(),
  routingKeySource: z.string().optional(),
});
type Entry = z.output<typeof FIELDS>;

/** The entry before its files are read. */
const unread = (entry: Entry): Parameters<typeof settingsOf>[0] => ({
  ...entry,
  url: entry.urlFile && '',
  routingKey: entry.routingKeyFile && '',
});

const ENTRY = FIELDS.superRefine((entry, context) => {
  for (const { field, message } of fieldProblems(unread(entry), true))
    context.addIssue({ code: 'custom', path: [field], message });
});

const FILE = z
  .record(z.string().refine(isDnsLabel), ENTRY, { error: 'must map DNS labels to destinations' })
  .refine((all) => Object.keys(all).length <= MAX_DESTINATIONS, {
    error: `must have at most ${MAX_DESTINATIONS} destinations`,
  });

interface Declared {
  readonly name: string;
  readonly credentials: Credentials;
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
    throw usage(
      `--notifications-file ${file}: ${what}`,
      'write one entry per destination, such as: oncall: {urlFile: webhook.url}',
    );
  };
  // A parser's message would quote the file, in which a URL may have been written by mistake.
  const document: unknown = await readFile(file)
    .then((bytes) => parse(decodeTextOrThrow(bytes), { logLevel: 'error' }))
    .catch((error) => fail(error.syscall ? `cannot be read (${error.code})` : 'is not valid YAML'));
  const { data, error } = FILE.safeParse(document ?? {});
  if (data === undefined)
    return fail(error.issues.map((issue) => `${issue.path.join('.')} ${issue.message}`.trim()).join('; '));
  return Promise.all(
    Object.entries(data).map(([name, entry]) => withCredentials(name, entry, path.dirname(file))),
  );
}

async function withCredentials(name: string, entry: Entry, directory: string): Promise<Declared> {
  const problems: string[] = [];
  const read = async (
    field: 'url' | 'routingKey',
    problemOf: (text: string) => string | null,
  ): Promise<string | undefined> => {
    const given = entry[`${field}File`];
    if (given === undefined) return undefined;
    const file = path.resolve(directory, given);
    const source = entry[`${field}Source`] ?? file;
    const text = await readSecretFile(file, 'key');
    if (!text.ok) {
      problems.push(`${source} ${text.error}`);
      return undefined;
    }
    const expected = problemOf(text.value);
    if (expected !== null) problems.push(`${source} is not ${expected}`);
    return text.value;
  };
  const credentials = {
    url: await read('url', (url) => urlProblem(url, formatOf(unread(entry)))),
    routingKey: await read('routingKey', routingKeyProblem),
  };
  return problems.length === 0
    ? { name, credentials, settings: { ...settingsOf({ ...entry, ...credentials }), declared: true } }
    : {
        name,
        credentials: null,
        settings: { ...settingsOf(unread(entry)), declared: true, problem: problems.join('; ') },
      };
}

async function isStored(
  deps: Deps,
  { credentials, settings }: Declared,
  old: StoredDestination,
): Promise<boolean> {
  const { urlSecret: _, domain: __, ...stored } = old.spec;
  return equalValues(stored, settings) && (await hasCredentials(deps, old, credentials));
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
    const { name, credentials, settings } = destination;
    if (settings.problem !== undefined)
      deps.log.warn('notifications cannot be delivered', { destination: name, reason: settings.problem });
    const old = stored.find(({ metadata }) => metadata.name === name);
    if (old !== undefined && (await isStored(deps, destination, old))) continue;
    await storeDestination(deps, name, credentials, settings, old);
    await audit('declareNotificationDestination', name);
  }
  for (const old of stored) {
    if (!old.spec.declared || declared.some(({ name }) => name === old.metadata.name)) continue;
    await deleteDestination(deps, old);
    await audit('deleteNotificationDestination', old.metadata.name);
  }
}
