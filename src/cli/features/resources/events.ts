import { urlOf } from '../../../api/client.ts';
import type { ApiObject } from '../../../api/objects.ts';
import { hasCode, usage } from '../../../base/error.ts';
import { formatMoment } from '../../../base/units.ts';
import { occurrencesOf } from '../../../model/display/events.ts';
import { locate } from '../../core/connection/client.ts';
import { type Context, namespaceFor, printData, structured, targetOf } from '../../core/context.ts';
import { table, type Widths } from '../../core/output.ts';
import { periodOf } from '../../core/time.ts';
import type { GetOptions } from './get.ts';
import { rowsOf } from './rows.ts';

type Filter = Readonly<Record<'since' | 'until' | 'type' | 'reason', string | undefined>>;

interface EventOptions extends Filter, GetOptions {
  readonly limit: number;
}

/** `belay events [KIND NAME] [-w]`, oldest first. */
export async function events(
  context: Context,
  words: readonly string[],
  options: EventOptions,
): Promise<void> {
  const { terminal, client, output } = context;
  const source = await sourceOf(context, words, options);
  const rowsFor = (items: readonly ApiObject[]): ReturnType<typeof rowsOf> =>
    rowsOf('Event', items, output === 'wide', options.allNamespaces === true, context.now());
  const { since, until, type, reason, limit } = options;
  const filter = { ...periodOf(since, until, context.now()), type, reason };
  if (!options.watch) {
    const items = await itemsOf(context, source, words, filter, limit);
    if (structured(context)) await printData(context, items);
    else if (output === 'name') for (const item of items) terminal.out(nameOf(item));
    else if (items.length === 0)
      terminal.err(`no events${options.allNamespaces ? '' : ` in namespace ${context.namespace}`}`);
    else {
      const timed = (since ?? until) !== undefined;
      const shown = timed ? occurrencesOf(items).slice(-limit) : items;
      const { headings, rows } = rowsFor(shown);
      if (timed) {
        headings.unshift('TIME');
        for (const [i, { spec }] of shown.entries())
          rows[i]?.unshift(formatMoment(Date.parse(spec.lastTimestamp ?? '')));
      }
      terminal.out(table(headings, rows));
    }
    return;
  }
  const widths: Widths = [];
  let buffered: ApiObject[] | null = [];

  for await (const event of client.watch(urlOf(source.route, source), filter, context.io.interrupted())) {
    if (output === 'name') {
      if (event.type !== 'LISTED') terminal.out(nameOf(event.object));
    } else if (event.type === 'LISTED') {
      const shown = rowsFor(buffered ?? []);
      if (structured(context) === null && buffered !== null)
        terminal.out(table(shown.headings, shown.rows, { widths }));
      buffered = null;
    } else if (structured(context) !== null) terminal.out(JSON.stringify(event.object));
    else if (buffered !== null) buffered.push(event.object);
    else terminal.out(table(null, rowsFor([event.object]).rows, { widths }));
  }
}

/** Events outlast their object, such as a finished task. */
async function itemsOf(
  { client, namespace }: Context,
  { route, params }: Awaited<ReturnType<typeof sourceOf>>,
  words: readonly string[],
  filter: Filter,
  limit: number,
): Promise<readonly ApiObject<'Event'>[]> {
  try {
    return (await client.call(route, { params, query: { ...filter, limit } })).items as ApiObject<'Event'>[];
  } catch (failure) {
    if (!hasCode(failure, 'NotFound') || words.length === 0) throw failure;
    const { kind, name } = await targetOf(words);
    const { items: all } = await client.call('GET namespaces/{ns}/events', {
      params: { ns: kind.namespaced ? namespace : 'default' },
      query: { ...filter, limit: 1000 },
    });
    const about = all.filter(
      ({ spec: { regarding } }) => regarding.kind === kind.kind && regarding.name === name,
    );
    if (about.length === 0) throw failure;
    return about.slice(-limit);
  }
}

const nameOf = ({ metadata }: ApiObject): string => `events/${metadata.name}`;

async function sourceOf(context: Context, words: readonly string[], options: EventOptions) {
  if (words.length === 0) {
    const { list, params } = locate('events', options.allNamespaces ? null : context.namespace);
    return { route: `GET ${list}`, params } as const;
  }
  const { kind, name } = await targetOf(words);
  if (kind.kind === 'Secret' || kind.kind === 'Event')
    throw usage(`events are not recorded for ${kind.plural}`);
  const { object, params } = locate(kind.plural, namespaceFor(context, kind), name);
  return { route: `GET ${object}/events`, params } as const;
}
