import type { ApiObject } from '../../../api/objects.ts';
import { usage } from '../../../base/error.ts';
import { formatList } from '../../../base/units.ts';
import { getObject, listAll, locate, objectPath } from '../../core/connection/client.ts';
import {
  type ApiKind,
  type Context,
  kindOf,
  namespaceFor,
  printData,
  structured,
  targetsOf,
} from '../../core/context.ts';
import { asText, inLine, painter, table, type Widths } from '../../core/output.ts';
import { rowsOf } from './rows.ts';

export interface GetOptions {
  readonly watch?: boolean;
  readonly allNamespaces?: boolean;
  readonly selector?: string | undefined;
  /** Replaces the message for an empty list. */
  readonly none?: string | undefined;
}

/** Kinds that `belay get all` shows. */
const ALL = ['mongodb', 'mongodbusers'];

interface Found {
  readonly kind: ApiKind;
  readonly objects: readonly ApiObject[];
}

/** `belay get KIND [NAME…] [-w]`, `KIND/NAME…`, `KIND,KIND` or `all`. */
export async function get(context: Context, words: readonly string[], options: GetOptions): Promise<void> {
  const [first = '', ...names] = words;
  const kindNames = first.toLowerCase() === 'all' ? ALL : first.split(',');
  if (kindNames.length > 1) {
    if (names.length > 0 || options.watch || first.includes('/'))
      throw usage('multiple kinds can only be listed', 'specify one kind');
    const found: Found[] = [];
    for (const name of kindNames) found.push(await listObjects(context, await kindOf(name), options));
    return print(context, found, options, false);
  }
  const target = await targetsOf(words);
  if (options.watch) return watch(context, target, options);
  if (target.names.length === 0) {
    await print(context, [await listObjects(context, target.kind, options)], options, false);
    return target.kind.kind === 'MongoDBUser' ? noteUndeclared(context, options) : undefined;
  }
  const objects: ApiObject[] = [];
  for (const name of target.names)
    objects.push(
      await getObject(context.client, target.kind.plural, namespaceFor(context, target.kind), name),
    );
  return print(context, [{ kind: target.kind, objects }], options, objects.length === 1);
}

async function listObjects(context: Context, kind: ApiKind, options: GetOptions): Promise<Found> {
  const namespace = options.allNamespaces ? null : namespaceFor(context, kind);
  // The list of secrets has no pages or labels.
  if (kind.kind === 'Secret') {
    const { list, params } = locate(kind.plural, namespace);
    return { kind, objects: (await context.client.call(`GET ${list}`, { params })).items };
  }
  const objects = await listAll(context.client, kind.plural, namespace, options.selector);
  return { kind, objects: kind.kind === 'Operation' ? objects.toSorted(byAge) : objects };
}

/** A table of MongoDBUsers would otherwise look like a list of all users. */
async function noteUndeclared(context: Context, { allNamespaces }: GetOptions): Promise<void> {
  if (structured(context) || context.output === 'name' || context.quiet) return;
  for (const { metadata, status } of await listAll(
    context.client,
    'mongodb',
    allNamespaces ? null : context.namespace,
  ))
    if (status?.undeclaredUsers !== undefined)
      context.terminal.err(
        inLine(
          `${metadata.name} also has users that no MongoDBUser declares: ${formatList(status.undeclaredUsers)}`,
        ),
      );
}

/** Oldest first. */
const byAge = ({ metadata: a }: ApiObject, { metadata: b }: ApiObject): number =>
  a.creationTimestamp.localeCompare(b.creationTimestamp) || a.name.localeCompare(b.name);

export async function print(
  context: Context,
  found: readonly Found[],
  options: GetOptions,
  single: boolean,
): Promise<void> {
  const { terminal, output } = context;
  const objects = found.flatMap((f) => f.objects);
  if (structured(context)) {
    const kind = found.length === 1 ? `${found[0]?.kind.kind}List` : 'List';
    const value = single ? objects[0] : { apiVersion: 'belay.dev/v1', kind, items: objects };
    return printData(context, value);
  }
  if (output === 'name') {
    for (const { kind, objects } of found)
      for (const o of objects) terminal.out(`${kind.plural}/${o.metadata.name}`);
    return;
  }
  if (objects.length === 0) {
    const where =
      options.allNamespaces || found.every((f) => !f.kind.namespaced)
        ? ''
        : ` in namespace ${context.namespace}`;
    terminal.err(options.none ?? `no ${found.map((f) => f.kind.plural).join(', ')} found${where}`);
    return;
  }
  const paint = await painter(terminal);
  const tables = found
    .filter((f) => f.objects.length > 0)
    .map(({ kind, objects }) => rowsFor(context, kind, objects, options))
    .map(({ headings, rows }) => table(headings, rows, { paint }));
  terminal.outRaw(tables.join('\n\n'));
}

function rowsFor(
  { output, now }: Context,
  { kind, namespaced }: ApiKind,
  objects: readonly ApiObject[],
  { allNamespaces = false }: GetOptions,
): ReturnType<typeof rowsOf> {
  return rowsOf(kind, objects, output === 'wide', allNamespaces && namespaced, now());
}

/** Prints a row for each visible change, until Ctrl-C. Columns only grow. */
async function watch(
  context: Context,
  { kind, names }: { readonly kind: ApiKind; readonly names: readonly string[] },
  options: GetOptions,
): Promise<void> {
  const { client, terminal, output, io } = context;
  const path = objectPath(kind.plural, options.allNamespaces ? null : namespaceFor(context, kind));
  const query = {
    labelSelector: options.selector,
    fieldSelector: names.length === 1 ? `metadata.name=${names[0]}` : undefined,
  };
  const printer = await rowPrinter(context, kind, options);
  for await (const event of client.watch(path, query, io.interrupted())) {
    if (event.type === 'LISTED') {
      printer.flush();
      continue;
    }
    const { type, object } = event;
    if (names.length > 0 && !names.includes(object.metadata.name)) continue;
    const format = structured(context);
    if (format !== null) {
      // One object per line, for streaming.
      const change = { type, object };
      terminal.out(format === 'json' ? JSON.stringify(change) : `---\n${await asText(change, format)}`);
    } else if (output === 'name') terminal.out(`${kind.plural}/${object.metadata.name}`);
    else printer.add(type, object);
  }
}

async function rowPrinter(context: Context, kind: ApiKind, options: GetOptions) {
  const { terminal } = context;
  const paint = await painter(terminal);
  const widths: Widths = [];
  const shown = new Map<string, string>();
  let buffered: string[][] | null = [];
  const head = rowsFor(context, kind, [], options).headings;
  return {
    add: (type: string, object: ApiObject): void => {
      const [row = []] = rowsFor(context, kind, [object], options).rows;
      const key = `${object.metadata.namespace}/${object.metadata.name}`;
      // A row that differs only in its age is not printed again.
      const content = row.filter((_, at) => head[at] !== 'AGE' && head[at] !== 'LAST SEEN').join('\0');
      if (type !== 'DELETED' && shown.get(key) === content) return;
      if (type === 'DELETED') shown.delete(key);
      else shown.set(key, content);
      const line = type === 'DELETED' ? [...row, 'deleted'] : row;
      if (buffered === null) terminal.outRaw(table(null, [line], { widths, paint }));
      else buffered.push(line);
    },
    /** Prints the initial list as one table. */
    flush: (): void => {
      if (buffered === null) return;
      terminal.outRaw(table(head, buffered, { widths, paint }));
      buffered = null;
    },
  };
}
