/** Lists backups and restores, and imports the backups of a storage. */

import type { ApiObject } from '../../../api/objects.ts';
import { belay } from '../../../base/commandLine.ts';
import { formatCount, MINUTE, type Millis } from '../../../base/units.ts';
import { parseDirectory } from '../../../protocol/backupDirectory.ts';
import { listAll } from '../../core/connection/client.ts';
import { type Context, inform, kindOf } from '../../core/context.ts';
import { flag, type Options, text } from '../../core/options.ts';
import { inLine } from '../../core/output.ts';
import { print } from '../resources/get.ts';

/** Above the server's limit for listing a storage. */
const SCAN_TIMEOUT: Millis = 5 * MINUTE;

type Job = ApiObject<'Backup' | 'Restore'>;

const STORAGE = 'namespaces/{ns}/backupstorages/{name}';

const scanOf = ({ namespace }: Context, storage: string) => ({
  params: { ns: namespace, name: storage },
  signal: AbortSignal.timeout(SCAN_TIMEOUT),
});

const sourceOf = ({ kind, status }: Job): string | undefined =>
  kind === 'Backup' ? status?.prefix : undefined;

/** The directories of databases that share a name, as those of two installations on one storage can. */
function ambiguousSources(backups: readonly Job[]): readonly string[] {
  const byName = Map.groupBy(
    backups,
    ({ metadata, spec }) => `${metadata.namespace}/${spec.mongodbResourceRef.name}`,
  );
  return [...byName.values()]
    .map((group) => [...new Set(group.flatMap((backup) => sourceOf(backup) ?? []))])
    .flatMap((sources) =>
      new Set(sources.map((each) => parseDirectory(each).first)).size > 1 ? sources : [],
    );
}

/** Oldest first. */
async function printJobs(
  context: Context,
  plural: string,
  jobs: readonly Job[],
  allNamespaces: boolean,
  none?: string,
): Promise<void> {
  const timeOf = (job: Job): number => Date.parse(job.status?.startedAt ?? job.metadata.creationTimestamp);
  const objects = jobs.toSorted((a, b) => timeOf(a) - timeOf(b));
  const sources = plural === 'backups' ? ambiguousSources(jobs) : [];
  if (sources.length > 0)
    inform(
      context,
      inLine(
        `these backups are of different databases with the same name; -o wide shows each one's source, and --source selects one of: ${sources.join(', ')}`,
      ),
    );
  await print(context, [{ kind: await kindOf(plural), objects }], { allNamespaces, none }, false);
}

async function list(
  context: Context,
  plural: 'backups' | 'restores',
  options: Options,
  database: string | undefined,
): Promise<void> {
  const storage = text(options, 'storage');
  const allNamespaces = flag(options, 'allNamespaces');
  const all: readonly Job[] =
    storage === undefined
      ? await listAll(context.client, plural, allNamespaces ? null : context.namespace)
      : (await context.client.call(`GET ${STORAGE}/contents`, scanOf(context, storage))).items;
  const source = text(options, 'source');
  const jobs = all
    .filter((job) => source === undefined || sourceOf(job) === source)
    .filter(({ spec }) => database === undefined || spec.mongodbResourceRef.name === database);
  const none = `no ${plural}${database ? ` of ${database}` : ''} found${storage ? ` on ${storage}` : ''}`;
  await printJobs(context, plural, jobs, allNamespaces, none);
  const unknown = jobs.filter(({ metadata }) => metadata.uid === undefined).length;
  if (unknown > 0)
    inform(
      context,
      `${formatCount(unknown, 'backup')} not imported yet; run: ${belay(context.namespace, 'backup', 'import', storage ?? '')}`,
    );
}

export const listBackups = (context: Context, options: Options, database?: string): Promise<void> =>
  list(context, 'backups', options, database);

export const listRestores = (context: Context, options: Options, database?: string): Promise<void> =>
  list(context, 'restores', options, database);

export async function importBackups(context: Context, options: Options, storage: string): Promise<void> {
  const query = {
    source: text(options, 'source'),
    originalNames: flag(options, 'originalNames') || undefined,
  };
  const { items } = await context.client.call(`POST ${STORAGE}/import`, {
    ...scanOf(context, storage),
    query,
  });
  await printJobs(context, 'backups', items, false, `no new backups found on ${storage}`);
}
