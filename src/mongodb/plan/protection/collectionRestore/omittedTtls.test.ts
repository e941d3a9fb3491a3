import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { ref, requested } from '../../../../../test/support/plan/fixtures.ts';
import { MINUTE } from '../../../../base/units.ts';
import type { TtlProgress } from '../../../../protocol/recovery.ts';
import type { Step, StepOutcome } from '../../core/decisions.ts';
import type { EndedOperation } from '../../core/operations/types.ts';
import { operationWait } from '../../operations.ts';
import { applyOutcome, startStep } from '../../steps.ts';

const REQUEST = requested({ ...ref, type: 'ResumeExpiry', restore: 'back' });
const NONE: TtlProgress = { total: 0, set: 0, kept: 0, gone: 0, refused: 0, examples: [] };

class Fixture extends BackupFixture {
  override observed: BackupFixture['observed'] = { requests: [REQUEST] };

  answer(outcome: StepOutcome): void {
    const step = this.steps().find(({ kind }) => kind === 'setTtls') as Step;
    expect(step).toMatchObject({ restore: 'back', operation: REQUEST.uid });
    this.state = applyOutcome(startStep(this.state, step, 'id', this.now), step, 'id', outcome, this.now);
  }

  report(progress: Partial<TtlProgress>): void {
    this.answer({ kind: 'done', result: { ttls: { ...NONE, ...progress } } });
  }

  get result(): EndedOperation | undefined {
    return this.scene().state.ended.at(-1);
  }
}

test('the step is repeated until every TTL is handled, however long that takes', () => {
  const f = new Fixture();
  for (const set of [1, 2]) {
    f.report({ total: 9, set });
    f.now += 20 * MINUTE;
    expect(f.result).toBeUndefined();
  }
  f.report({ total: 9, set: 5, kept: 1, gone: 3, examples: ['shop.a'] });
  expect(f.result).toMatchObject({
    state: 'Succeeded',
    message: expect.stringMatching(/set 5 of 9 TTLs.*not set: shop\.a and 2 more in admin\./),
  });
});

test.each([
  ['a restore without a record', {}, 'has no TTL of restore back'],
  ['a TTL that MongoDB refuses', { total: 1, refused: 1, examples: ['shop.a (no)'] }, 'shop.a (no)'],
])('%s fails the operation', (_, progress, message) => {
  const f = new Fixture();
  f.report(progress);
  expect(f.result).toMatchObject({ state: 'Failed', message: expect.stringContaining(message) });
});

test('without progress, the operation fails with the last error', () => {
  const f = new Fixture();
  f.answer({ kind: 'failed', code: 'Timeout', message: 'still building', retry: 'later' });
  f.now += 30 * MINUTE;
  expect(f.result).toMatchObject({ state: 'Failed', message: expect.stringContaining('still building') });
});

test('the operation waits for its restore', () => {
  const f = new Fixture();
  const restore = { uid: 'r', name: 'back', source: null, time: null, namespaces: ['a.b'], restoreAs: 'a.c' };
  f.observed = {};
  const scene = f.scene();
  const observed = { ...scene.observed, collectionRestores: [restore] };
  expect(operationWait({ ...scene, observed }, REQUEST)).toBe('restore back has not ended');
});
