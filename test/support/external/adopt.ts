/** Runs `belay adopt` as a user would. */
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import type { Stack } from '../stack.ts';

export interface Run {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

export async function adopt(stack: Stack, uri: string, ...args: readonly string[]): Promise<Run> {
  const { url, token } = stack.server;
  const child = stack.spawn(['adopt', ...args], {
    BELAY_ADOPT_URI: uri,
    BELAY_SERVER: url,
    BELAY_TOKEN: token,
  });
  const [out, err, [code]] = await Promise.all([
    text(child.stdout!),
    text(child.stderr!),
    once(child, 'close'),
  ]);
  return { code, out, err };
}

export const blockersOf = ({ err }: Run): readonly string[] =>
  [...err.matchAll(/^blocker (\w+):/gm)].map(([, code = '']) => code);
