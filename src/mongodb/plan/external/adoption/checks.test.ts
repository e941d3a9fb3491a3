import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { outdatedAgents } from './checks.ts';

test('every agent that would get two keys must support them', () => {
  const input = new BackupFixture().scene();
  const all = input.all.map((view, i) => ({
    ...view,
    member: { ...view.member, host: `db${i}` },
    facts: view.facts && { ...view.facts, features: i === 2 ? [] : ['twoKeys'] },
  }));
  expect(outdatedAgents({ ...input, all }).map(({ detail }) => detail)).toEqual([
    'the agent on db2 cannot use a keyfile with two keys',
  ]);
});
