import { expect, test } from 'vitest';
import { riskWarning } from '../../model/kinds/risk.ts';
import { otherWarnings, withRiskProblems } from './risks.ts';

const RISK = { reason: 'ClaimTerminating', object: 'claim', message: 'it is being deleted', remedies: [] };
const FILLING = { code: 'DiskFilling', since: '1970-01-01T00:00:00Z', message: 'it fills' };
const REPEATED = { ...FILLING, code: 'DataAtRisk', subject: RISK.object, message: RISK.message };

test('the risks that the control plane repeats are not copied as warnings', () => {
  const warnings = [riskWarning('DataAtRisk', RISK), FILLING.message];
  expect(otherWarnings({ problems: [REPEATED, FILLING], warnings })).toEqual([FILLING.message]);
});

test('a risk is a problem for as long as the operator sees it, and keeps its start', () => {
  const risks = { DataAtRisk: [RISK], Placement: [] };
  const first = withRiskProblems([FILLING], risks, [], 60_000);
  expect(first).toMatchObject([
    { code: 'DataAtRisk', subject: 'claim', since: '1970-01-01T00:01:00Z' },
    FILLING,
  ]);
  expect(withRiskProblems([REPEATED, FILLING], risks, first, 120_000)).toEqual(first);
  const ended = { ...risks, DataAtRisk: [] };
  expect(withRiskProblems([REPEATED, FILLING], ended, first, 180_000)).toEqual([FILLING]);
});
