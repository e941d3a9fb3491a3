/** `belay rehearse`. */

import type { ApiObject } from '../../../api/objects.ts';
import { usage } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import { isIncomplete, withQuotedFields } from '../../../model/display/rehearsalText.ts';
import { seriesOf } from '../../../model/mongodb/series.ts';
import { type Loose, textAt, valueAt } from '../../../model/schema/paths.ts';
import { type Context, databaseName, inform, structured, warn } from '../../core/context.ts';
import { readDocuments } from '../../core/display/reports.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { create, followJob, jobDocument, show, showResult } from '../../core/jobs.ts';
import { flag, type Options, text } from '../../core/options.ts';
import { planOf, showPlans } from '../preview/commands.ts';
import { rehearsalLines } from './display.ts';

/** The file may be a resource for Kubernetes, which the control plane does not accept. */
async function versionIn(context: Context, database: string, file: string): Promise<string> {
  const documents = await readDocuments(context, [file]);
  const document = documents.find(
    ({ value }) => textAt(value, 'kind') === 'MongoDB' && textAt(value, 'metadata', 'name') === database,
  )?.value;
  if (document === undefined)
    throw usage(`${file} has no MongoDB named ${database}`, 'check the name, or use --to VERSION');
  const namespace = textAt(document, 'metadata', 'namespace') ?? context.namespace;
  if (namespace !== context.namespace && textAt(document, 'apiVersion') === 'belay.dev/v1')
    throw usage(`${file} has ${database} in namespace ${namespace}`, `add -n ${namespace}`);
  const version = valueAt(document, ['spec', 'version']);
  if (typeof version !== 'string' || seriesOf(version) === undefined)
    throw usage(
      `${database} in ${file} has no valid spec.version`,
      'set it to a quoted version such as "8.0"',
    );
  inform(context, `rehearsing spec.version ${version}; the file's other fields are not rehearsed`);
  return version.replace(/-ent$/, '');
}

export async function changeOf(context: Context, database: string, options: Options): Promise<Loose> {
  const { collection } = options;
  const given = (name: string): readonly string[] => (options[name] as string[] | undefined) ?? [];
  const [keys, indexOptions, file] = [given('createIndex'), given('indexOptions'), text(options, 'filename')];
  if (indexOptions.length > 0 && keys.length === 0)
    throw usage('--index-options needs --create-index', 'add --create-index KEY');
  if (indexOptions.length > 1 && indexOptions.length !== keys.length)
    throw usage(
      `${indexOptions.length} --index-options do not match ${keys.length} --create-index`,
      "give them once for all new indexes, or for each in the same order, with '{}' for none",
    );
  // Dropping comes first, so that a new index can replace one with the same key.
  const indexes = [
    ...['Drop', 'Hide', 'Unhide'].flatMap((action) =>
      given(`${action.toLowerCase()}Index`).map((name) => ({ action, collection, name })),
    ),
    ...keys.map((key, at) => ({
      action: 'Create',
      collection,
      key: withQuotedFields(key),
      options: indexOptions[at] ?? indexOptions[0],
    })),
  ];
  if (indexes.length === 0) {
    if (collection !== undefined)
      throw usage('--collection needs an index', 'add --create-index, --hide-index or --drop-index');
    const version = file === undefined ? options['to'] : await versionIn(context, database, file);
    if (version === undefined)
      throw usage(
        'no change to rehearse',
        'add --to VERSION, -f FILE, --create-index, --hide-index or --drop-index',
      );
    return { version, ...(!flag(options, 'raiseFcv') && { raiseFCV: false }) };
  }
  if (collection === undefined) throw usage('an index needs --collection', 'add --collection DB.COLLECTION');
  if (!flag(options, 'raiseFcv')) throw usage('--no-raise-fcv is only for an upgrade', 'remove it');
  return { indexes };
}

export async function rehearse(context: Context, word: string, options: Options): Promise<void> {
  const database = databaseName(word);
  const { sampleFor: duration, rate: perSecond, limit, secondaries, host } = options;
  const document = jobDocument(context, 'Rehearsal', database, options, {
    ...(await changeOf(context, database, options)),
    sampling: { duration, perSecond, limit, secondaries },
    host,
  });
  const plan = await planOf(context, document);
  if (flag(options, 'plan')) return showPlans(context, [plan]);
  for (const { path, message } of plan.warnings) warn(context, `${path} ${message}`);
  const created = await create(context, document);
  if (!flag(options, 'wait')) return show(context, created, 'created');
  const ended = (await followJob(context, created, options['timeout'] as Millis)) as ApiObject<'Rehearsal'>;
  const { report: found, warnings = [] } = ended.status ?? {};
  if (structured(context) === null && context.output !== 'name' && found !== undefined)
    context.terminal.out([...rehearsalLines(ended, warnings), ''].join('\n'));
  await showResult(context, ended, 'Succeeded');
  if (found?.verdict === 'Regressions') throw new Exit(EXIT.changes);
  if (flag(options, 'strict') && isIncomplete(ended.status)) throw new Exit(EXIT.failed);
}
