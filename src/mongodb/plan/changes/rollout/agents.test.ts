/** The replacement of outdated agents, on a platform that deploys them. */
import { expect, test } from 'vitest';
import { desired, running, seen } from '../../../../../test/support/plan/fixtures.ts';
import { HOUR } from '../../../../base/units.ts';
import type { Desired } from '../../core/types.ts';
import { plan } from '../../plan.ts';
import { detailedPreview } from '../../preview/preview.ts';
import { status } from '../../status/status.ts';

const SINGLE = { members: desired().members.slice(0, 1) };

function outdated(change: Partial<Desired> = {}, last: 'SECONDARY' | null = 'SECONDARY') {
  const want = desired(change);
  const state = running(want);
  const healthy = seen(state, want, (['PRIMARY', 'SECONDARY', last] as const).slice(0, state.members.length));
  const observed = { ...healthy, hosts: healthy.hosts.map((host) => ({ ...host, hasOutdatedAgent: true })) };
  const next = plan(observed, want, state, 0);
  const shown = status({ desired: want, observed, state, plan: next, now: 0, warnings: [], before: null });
  return {
    next,
    steps: () =>
      detailedPreview(observed, want, state, 0).steps.map(({ verb, targets }) => `${verb} ${targets}`),
    problem: shown.problems?.find(({ code }) => code === 'AgentsOutdated'),
  };
}

test('the agents are replaced one at a time, and that of the primary after a stepdown', () => {
  expect(outdated().steps()).toEqual([
    'upgrade orders-2',
    'upgrade orders-1',
    'stepDown orders-0',
    'upgrade orders-0',
  ]);
});

test('the replacement waits for a window and for a silent member', () => {
  const windows = [{ cron: '0 12 * * *', timeZone: 'UTC', durationMillis: HOUR, text: 'noon' }];
  expect(outdated({ windows }).next).toMatchObject({ act: null, waits: [{ on: 'MaintenanceWindow' }] });
  expect(outdated({}, null).next.act).toBeNull();
});

test('a single member keeps its agent, until one command allows the interruption', () => {
  const { next, problem } = outdated(SINGLE);
  expect(next.converged).toBe(true);
  expect(problem?.remedies?.[0]?.command).toContain('{"spec":{"maintenance":{"interruption":"Allowed"}}}');
  expect(outdated({ ...SINGLE, interruption: true }).steps()).toEqual(['upgrade orders-0']);
});
