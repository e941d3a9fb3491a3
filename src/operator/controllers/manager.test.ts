import { expect, onTestFinished, test, vi } from 'vitest';
import { resourceOf } from '../../../test/support/operator.ts';
import { systemClock } from '../../system/clock.ts';
import { OPERATOR_ANNOTATION } from '../plan/ownership.ts';
import { Manager } from './manager.ts';
import type { Context } from './reader.ts';
import { Scope } from './scope.ts';

test('a database does not stay Healthy while the operator may not list its pods', async () => {
  const resource = {
    ...resourceOf(),
    metadata: { ...resourceOf().metadata, annotations: { [OPERATOR_ANNOTATION]: 'belay/belay-operator' } },
    status: { phase: 'Running', health: { state: 'Healthy', problems: [] } },
  };
  const refuse = () => {
    throw new Error('The operator may not list Pod');
  };
  const cache = {
    all: () => [resource],
    get: (kind: string) => (kind === 'MongoDB' ? resource : refuse()),
    related: refuse,
  };
  const election = { isLeader: true, identity: { name: 'belay/belay-operator' } };
  const context = { cache, election, log: { warn: vi.fn() }, sessions: new Map() } as unknown as Context;
  const saveStatus = vi.spyOn(Scope.prototype, 'saveStatus').mockResolvedValue(undefined as never);
  const event = vi.spyOn(Scope.prototype, 'event').mockResolvedValue();
  const manager = new Manager(context, { reconciles: { startTimer: () => () => 0 } } as never, systemClock);
  onTestFinished(async () => {
    await manager.close();
    for (const spy of [saveStatus, event]) spy.mockRestore();
  });
  manager.reconcileAll();
  await expect
    .poll(() => saveStatus.mock.lastCall?.[0], { timeout: 5_000 })
    .toMatchObject({
      phase: 'Pending',
      message: 'The operator may not list Pod',
      health: { state: 'Unknown' },
    });
});
