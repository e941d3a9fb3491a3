import { expect, test } from 'vitest';
import type { MemberFacts } from '../../../../../protocol/facts.ts';
import { FEATURES } from '../../../../../protocol/features.ts';
import { replayOrderWarnings } from './agents.ts';

const member = (version: string, features?: readonly string[]) => ({
  facts: { backup: { agent: 'running', version }, features } as unknown as MemberFacts,
});

test.each([
  [[member('2.16.0')], 1],
  [[member('2.11.0', FEATURES), member('2.9.1')], 1],
  [[member('2.10.0')], 0],
  [[member('2.16.0', FEATURES), { facts: null }], 0],
])('warns only if an older agent may restore with a PBM that lists files unordered (%#)', (all, count) => {
  expect(replayOrderWarnings(all)).toHaveLength(count);
});
