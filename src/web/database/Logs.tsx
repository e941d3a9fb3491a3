import { Checkbox, Group, NativeSelect, TextInput } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { useQuery } from '@tanstack/react-query';
import { memo, type ReactNode, useState } from 'react';
import { useSearchParams } from 'wouter';
import { HOUR, MINUTE, type Millis } from '../../base/units.ts';
import { attributeLines, readableEntry } from '../../protocol/logEntry.ts';
import { at, call, queries, withoutEmpty } from '../api/client.ts';
import { inputTime, utc } from '../ui/format.ts';
import { Empty, Loaded, SmallButton } from '../ui/parts.tsx';
import { lastWindow, MISSING_LINES, type ReadLog, readWindow, type Window } from './logPeriod.ts';
import type { DatabaseProps } from './rights.ts';
import './queries.css';

const KEPT_LINES = 1000;
/** The search of a period pauses when it has this many. */
const ENOUGH_LINES = 300;
const KINDS: Readonly<Record<string, RegExp>> = {
  'All lines': /^/,
  'Without connections': /^(?!.*"c":"(NETWORK|ACCESS|CONNPOOL)")/,
  // The server warns of every client that has no certificate.
  'Warnings and errors': /"s":\s*"[WEF]"(?!.*"msg":"No SSL certificate provided by peer")/,
  'Slow queries': /"msg":"Slow query"(?!.*"appName":"(belay-agent|pbm(-agent)?)")/,
};
/** How far back each starts. */
const PERIODS: Readonly<Record<string, number>> = {
  'Latest lines': 0,
  'Last 15 minutes': 15 * MINUTE,
  'Last hour': HOUR,
  'Last 24 hours': 24 * HOUR,
  'Time range': HOUR,
};
const TONES: Readonly<Record<string, string>> = { W: 'warn', E: 'bad', F: 'bad' };

type Member = Record<'ns' | 'name' | 'member', string>;

interface Period {
  readonly since: Millis;
  readonly until: Millis | undefined;
  readonly filter: string;
  readonly kind: string;
}

interface Lines {
  /** Oldest first. */
  readonly lines: readonly { readonly id: number; readonly text: string }[];
  /** Further lines are read at once. */
  readonly more: boolean;
  /** Where the latest lines continue. */
  readonly cursor?: string;
  /** The part of a period that is left. */
  readonly earlier?: Window | undefined;
}

/** The filter matches the JSON, or an attribute as it is shown. */
function matches(text: string, filter: string, kind: string): boolean {
  const contains = (within = ''): boolean => within.toLowerCase().includes(filter.toLowerCase());
  return (
    KINDS[kind]!.test(text) &&
    (contains(text) || (filter.includes('=') && contains(readableEntry(text)?.details)))
  );
}

const numbered = (texts: readonly string[], first: number): Lines['lines'] =>
  texts.map((text, i) => ({ id: first + i, text }));

async function readLatest(read: ReadLog, { cursor, lines }: Lines): Promise<Lines> {
  const page = await read(cursor ? { cursor } : { tail: 200 });
  const added = numbered([...(page.gap ? [MISSING_LINES] : []), ...page.lines], (lines.at(-1)?.id ?? 0) + 1);
  return { ...page, lines: [...lines, ...added].slice(-KEPT_LINES) };
}

/** Reads a period from its end, until it has enough matching lines. */
async function readEarlier(
  read: ReadLog,
  { since, until, filter, kind }: Period,
  before: Lines,
): Promise<Lines> {
  if (!before.more) return before;
  const window = before.earlier ?? (await lastWindow(read, until));
  if (window.until < since) return { lines: [], more: false };
  const { lines: found, next } = await readWindow(read, since, window);
  const wanted = found.filter((text) => text === MISSING_LINES || matches(text, filter, kind));
  const lines = [...numbered(wanted, (before.lines[0]?.id ?? 0) - wanted.length), ...before.lines];
  const earlier = next.until < since ? undefined : next;
  return { lines, earlier, more: earlier !== undefined && lines.length < ENOUGH_LINES };
}

function readMore(params: Member, period: Period | undefined): Promise<Lines> {
  const before = queries.getQueryData<Lines>([params, period]) ?? { lines: [], more: true };
  const read: ReadLog = (query) =>
    call('GET namespaces/{ns}/mongodb/{name}/members/{member}/log', { params, query });
  return period ? readEarlier(read, period, before) : readLatest(read, before);
}

const epoch = (input: string): Millis | undefined =>
  Date.parse(`${input}Z`) >= 0 ? Date.parse(`${input}Z`) : undefined;

/** The value of a time input, in UTC. */
const moment = (input: string): string => input && `${input}Z`;

export function Logs({ database: { metadata, status } }: DatabaseProps): ReactNode {
  const names =
    status?.members?.filter(({ hostName }) => hostName !== undefined).map(({ name }) => name) ?? [];
  const [params, setParams] = useSearchParams();
  const [primary] = useState(status?.primary);
  const member = names.find((name) => name === (params.get('member') ?? primary)) ?? names[0];
  // The address has all filters, so that a reload keeps them. A remedy links to the lines around a crash.
  const change = (values: Readonly<Record<string, string>>): void =>
    setParams(withoutEmpty({ ...Object.fromEntries(params), ...values }), { replace: true });
  const choice = (name: string, choices: object): string | undefined =>
    Object.keys(choices).find((each) => each === params.get(name));
  const linked = (name: string): string => {
    const time = Date.parse(params.get(name) ?? '');
    return Number.isNaN(time) ? '' : inputTime(time);
  };
  const typed = params.get('filter') ?? '';
  const [filter] = useDebouncedValue(typed, 200);
  const kind = choice('kind', KINDS) ?? 'All lines';
  const [from, to] = [linked('since'), linked('until')];
  const period = choice('period', PERIODS) ?? (from === '' ? 'Latest lines' : 'Time range');
  const [follow, setFollow] = useState(true);
  const isLatest = PERIODS[period] === 0;
  const log = { ...at(metadata).params, member: member ?? '' };
  const range = isLatest ? undefined : { since: epoch(from) ?? 0, until: epoch(to), filter, kind };
  const tail = useQuery({
    queryKey: [log, range],
    queryFn: () => readMore(log, range),
    enabled: member !== undefined,
    structuralSharing: false,
    refetchOnWindowFocus: isLatest && follow,
    refetchInterval: ({ state: { data, error } }) =>
      isLatest ? follow && (data?.more && !error ? 100 : 1000) : data?.more === true && (error ? 1000 : 10),
  });
  const showEarlier = (earlier: Window): unknown =>
    queries.setQueryData<Lines>([log, range], { lines: [], more: true, earlier });
  if (member === undefined) return <Empty title="No member has started yet" />;
  return (
    <div className="card stack">
      <Group gap="sm">
        <NativeSelect
          aria-label="Member"
          data={names}
          value={member}
          onChange={(event) => change({ member: event.target.value })}
        />
        <NativeSelect
          aria-label="Period"
          data={Object.keys(PERIODS)}
          value={period}
          onChange={({ target: { value } }) =>
            change({ period: value, since: moment(inputTime(Date.now() - PERIODS[value]!)), until: '' })
          }
        />
        <NativeSelect
          aria-label="Kind of lines"
          data={Object.keys(KINDS)}
          value={kind}
          onChange={(event) => change({ kind: event.target.value })}
        />
        <TextInput
          type="search"
          flex="1 1 180px"
          aria-label="Filter"
          placeholder={isLatest ? 'Filter recent lines' : 'Search this period'}
          value={typed}
          onChange={(event) => change({ filter: event.target.value })}
        />
        {isLatest && (
          <Checkbox label="Follow" checked={follow} onChange={(event) => setFollow(event.target.checked)} />
        )}
      </Group>
      {period === 'Time range' && (
        <Group gap="sm">
          <TextInput
            type="datetime-local"
            step={1}
            label="From (UTC)"
            defaultValue={from}
            onChange={(event) => change({ period, since: moment(event.target.value) })}
          />
          <TextInput
            type="datetime-local"
            step={1}
            label="To (UTC)"
            defaultValue={to}
            onChange={(event) => change({ period, until: moment(event.target.value) })}
          />
        </Group>
      )}
      <Loaded query={tail}>
        {({ lines, more, earlier }) => {
          const shown = isLatest ? lines.filter(({ text }) => matches(text, filter, kind)) : lines;
          const reached = earlier && `${utc(earlier.until)} UTC`;
          if (shown.length === 0 && more && reached)
            return <Empty title="No line matches so far">The search has gone back to {reached}.</Empty>;
          if (shown.length === 0)
            return <Empty title={isLatest ? 'No recent line matches' : 'No line in this period matches'} />;
          return (
            <>
              {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it */}
              <div className="log" role="log" aria-live="off" aria-label={`Log of ${member}`} tabIndex={0}>
                <div>
                  {shown.map(({ id, text }) => (
                    <Line key={id} text={text} />
                  ))}
                </div>
              </div>
              <div className="muted small">
                Times are UTC. Select a line to see all its attributes.
                {more && reached && ` The search has gone back to ${reached}.`}
              </div>
              {!more && earlier && (
                <div className="spread">
                  <span className="muted small">These lines go back to {reached}.</span>
                  <SmallButton onClick={() => showEarlier(earlier)}>Earlier lines</SmallButton>
                </div>
              )}
            </>
          );
        }}
      </Loaded>
    </div>
  );
}

/** The log is anchored at its end, so an entry that opens pushes its own summary upwards. */
const revealSummary = (attributes: HTMLElement | null): void =>
  attributes?.previousElementSibling?.scrollIntoView({ block: 'nearest' });

const Line = memo(({ text }: { text: string }): ReactNode => {
  const [open, setOpen] = useState(false);
  const entry = readableEntry(text);
  if (entry === null) return <p>{text}</p>;
  const { time, severity, component, message, details } = entry;
  return (
    <details data-tone={TONES[severity]} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        {time.slice(5)} {severity} <span className="component">{component}</span> <b>{message}</b> {details}
      </summary>
      {open && <pre ref={revealSummary}>{attributeLines(text) || 'No attributes.'}</pre>}
    </details>
  );
});
