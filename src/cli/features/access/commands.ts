/** `belay console` and `belay audit`. */

import { type Context, inform, printData, structured, targetOf } from '../../core/context.ts';
import { type Options, text } from '../../core/options.ts';
import { table } from '../../core/output.ts';
import { timestampOf } from '../../core/time.ts';

export async function consoleLink(context: Context): Promise<void> {
  const { client, terminal } = context;
  const link = await client.call('POST sign-in-links');
  const url = link.url ?? client.url + link.path;
  if (structured(context)) return printData(context, { url, expiresAt: link.expiresAt });
  inform(context, `single-use link, valid until ${link.expiresAt}`);
  terminal.out(url);
}

const COLUMNS = ['time', 'type', 'actor', 'action', 'namespace', 'target'] as const;
const WIDE_COLUMNS = ['id', 'api', 'credential', 'address'] as const;

/** Without -n or an object, covers every namespace that the caller administers. */
export async function audit(context: Context, options: Options, words: readonly string[]): Promise<void> {
  const { client, terminal } = context;
  const object = words.length === 0 ? undefined : await targetOf(words);
  const given = (option: string): string | undefined => {
    const value = text(options, option);
    return value === undefined ? undefined : timestampOf(option, value, context.now());
  };
  const page = await client.call('GET audit', {
    query: {
      namespace: (object?.kind.namespaced ?? 'namespace' in options) ? context.namespace : undefined,
      target: object && `${object.kind.kind}/${object.name}`,
      actor: text(options, 'actor'),
      type: text(options, 'type'),
      since: given('since'),
      until: given('until'),
      limit: String(options['limit']),
      continue: text(options, 'continue'),
    },
  });
  const columns = [...COLUMNS, ...(context.output === 'wide' ? WIDE_COLUMNS : []), 'detail'] as const;
  const headings = columns.map((column) => column.toUpperCase());
  const rows = page.items.map((record) => columns.map((column) => record[column] || '–'));
  if (structured(context)) await printData(context, page.items);
  else if (rows.length === 0) terminal.err('no audit records match');
  else terminal.out(table(headings, rows));
  if (page.continue !== null) inform(context, `for older records, add --continue ${page.continue}`);
}
