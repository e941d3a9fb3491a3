import { Checkbox, Group, NativeSelect, TextInput } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { memo, type ReactNode, useState } from 'react';
import { useSearchParams } from 'wouter';
import { get, objectPath, queries, withQuery } from '../api/client.ts';
import { utc } from '../ui/format.ts';
import { Empty, Loaded } from '../ui/parts.tsx';
import type { DatabaseProps } from './rights.ts';

const KEPT_LINES = 1000;
const PROBLEM = /"s":\s*"[WEF]"/;

interface Tail {
  readonly cursor: string;
  readonly more: boolean;
  readonly lines: readonly { readonly id: number; readonly text: string }[];
}

async function readMore(path: string): Promise<Tail> {
  const { cursor, lines = [] } = queries.getQueryData<Tail>([path]) ?? {};
  const page = await get<{ lines: string[]; cursor: string; more: boolean; gap: boolean }>(
    withQuery(path, cursor ? { cursor } : { tail: '200' }),
  );
  const first = (lines.at(-1)?.id ?? 0) + 1;
  const added = [...(page.gap ? ['Some lines are missing here.'] : []), ...page.lines].map((text, i) => ({
    id: first + i,
    text,
  }));
  return { ...page, lines: [...lines, ...added].slice(-KEPT_LINES) };
}

export function Logs({ database: { metadata, status } }: DatabaseProps): ReactNode {
  const names =
    status?.members.filter(({ hostName }) => hostName !== undefined).map(({ name }) => name) ?? [];
  const [params, setParams] = useSearchParams();
  const [primary] = useState(status?.primary);
  const member = names.find((name) => name === (params.get('member') ?? primary)) ?? names[0];
  const [filter, setFilter] = useState('');
  const [problemsOnly, setProblemsOnly] = useState(false);
  const [follow, setFollow] = useState(true);
  const path = `${objectPath('mongodb', metadata)}/members/${member}/log`;
  const tail = useQuery({
    queryKey: [path],
    queryFn: () => readMore(path),
    enabled: member !== undefined,
    structuralSharing: false,
    refetchOnWindowFocus: follow,
    refetchInterval: ({ state }) => follow && (state.data?.more && !state.error ? 100 : 1000),
  });
  if (member === undefined) return <Empty title="No member has started yet" />;
  const matches = ({ text }: { text: string }): boolean =>
    text.toLowerCase().includes(filter.toLowerCase()) && (!problemsOnly || PROBLEM.test(text));
  return (
    <div className="card stack">
      <Group gap="sm">
        <NativeSelect
          aria-label="Member"
          data={names}
          value={member}
          onChange={(event) => setParams({ member: event.target.value }, { replace: true })}
        />
        <TextInput
          type="search"
          flex="1 1 180px"
          aria-label="Filter"
          placeholder="Filter recent lines"
          value={filter}
          onChange={(event) => setFilter(event.target.value)}
        />
        <Checkbox
          label="Warnings and errors"
          checked={problemsOnly}
          onChange={(event) => setProblemsOnly(event.target.checked)}
        />
        <Checkbox label="Follow" checked={follow} onChange={(event) => setFollow(event.target.checked)} />
      </Group>
      <Loaded query={tail}>
        {({ lines }) =>
          lines.some(matches) ? (
            // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
            <div className="log" role="log" aria-live="off" aria-label={`Log of ${member}`} tabIndex={0}>
              <div>
                {lines.filter(matches).map(({ id, text }) => (
                  <Line key={id} text={text} />
                ))}
              </div>
            </div>
          ) : (
            <Empty title="No recent line matches" />
          )
        }
      </Loaded>
    </div>
  );
}

const Line = memo(({ text }: { text: string }): ReactNode => {
  try {
    const { t, s, c, ctx, msg, attr } = JSON.parse(text);
    // The attributes are cut from the text, because parsing rounds 64-bit integers.
    const attributes = attr === undefined ? '' : text.slice(text.indexOf('"attr":') + '"attr":'.length, -1);
    return (
      <p data-tone={PROBLEM.test(text) ? (s === 'W' ? 'warn' : 'bad') : undefined}>
        {`${utc(t.$date).slice(5)} ${s} ${String(c).padEnd(8)} `}
        <b>{String(msg)}</b>
        {` [${ctx}] ${attributes}`}
      </p>
    );
  } catch {
    return <p>{text}</p>;
  }
});
