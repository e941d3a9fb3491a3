/** Each check of the judge fires on a wrong record, and stays quiet on a right one. */
import { describe, expect, test } from 'vitest';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import { Ledger } from './ledger.ts';
import { judgeWrite, type Period } from './protection.ts';

/** Write n is acknowledged at second 10 n. Write 3 is a transaction, and the outcome of write 4 is unknown. */
function ledgerOf(count: number): Ledger {
  const ledger = new Ledger();
  for (let id = 1; id <= count; id++) {
    const write = ledger.send(id === 3, id * 10 * SECOND - 5);
    if (id !== 4) write.ackedAt = id * 10 * SECOND;
  }
  return ledger;
}

describe('the ledger', () => {
  test.for([
    [[1, 2, 3, -3, 4, 5], undefined],
    [[1, 2, 3, -3, 5], undefined],
    [[1, 2, 3, -3], 'lacks 1 documents, from write 5'],
    [[1, 2, 3, -3, 5, 6], 'should not have 1 documents, from write 6'],
    [[1, 2, 3, 5], 'half a transaction'],
  ] as const)('compares %j with the time after write 5', ([found, difference]) => {
    const ledger = ledgerOf(6);
    expect(ledger.difference(found, ledger.at(55 * SECOND))).toEqual(
      difference && expect.stringContaining(difference),
    );
  });

  test('refuses a latest restore with a hole after the required writes', () => {
    const ledger = ledgerOf(7);
    const expected = [ledger.including(ledger.writes[0]!)];
    expect(ledger.difference([1, 2], expected)).toBeUndefined();
    expect(ledger.difference([1, 2, 3, -3, 6], expected)).toContain('skips 1 documents, from write 5');
  });

  test('keeps the histories before and after a restore apart', () => {
    const ledger = ledgerOf(7);
    expect(ledger.branch([1, 6, 7], 6)).toEqual([1]);
    expect(ledger.difference([1, 6], ledger.at(65 * SECOND))).toBeUndefined();
    expect(ledger.difference([1, 2, 6], ledger.at(65 * SECOND))).toContain('should not have');
    expect(ledger.difference([1, 2], ledger.at(25 * SECOND))).toBeUndefined();
  });

  test('allows only the first write after a restore in the replaced data too', () => {
    const ledger = ledgerOf(7);
    ledger.branch([1, 6, 7], 6);
    const replaced = [1, 2, 3, -3, 5];
    expect(ledger.difference([...replaced, 6], [ledger.through(0)])).toBeUndefined();
    expect(ledger.difference([...replaced, 6, 7], [ledger.through(0)])).toContain('should not have');
  });
});

describe('a write at minute 1', () => {
  const write = { id: 1, isTransaction: false, sentAt: MINUTE, ackedAt: MINUTE };
  const alert = [{ from: 3 * MINUTE, until: 5 * MINUTE }];
  const lateAlert = [{ from: 4.5 * MINUTE, until: 5 * MINUTE }];
  const cases: [string, object, Partial<Period>, typeof alert, string][] = [
    ['offered in time', { offeredAt: 1.5 * MINUTE }, {}, [], 'kept'],
    ['late without a fault', { offeredAt: 2.5 * MINUTE }, { faults: ['none'] }, alert, 'Protected or told'],
    ['delayed briefly by a fault', { offeredAt: 3 * MINUTE }, { faults: ['delay'] }, [], 'kept'],
    ['delayed with an alert', { offeredAt: 5 * MINUTE }, { faults: ['delay'] }, alert, 'kept'],
    [
      'delayed with a late alert',
      { offeredAt: 5 * MINUTE },
      { faults: ['delay'] },
      lateAlert,
      'Protected or told',
    ],
    ['in a hole after an outage', { passedAt: 2 * MINUTE }, { faults: ['delay'] }, alert, 'Recovers'],
    ['lost to damage with an alert', {}, { faults: ['loss'] }, alert, 'kept'],
    ['lost to damage silently', {}, { faults: ['loss'] }, [], 'Protected or told'],
    ['between a restore and its snapshot', { passedAt: 1.5 * MINUTE }, { rangeEndsAt: 0 }, [], 'kept'],
    [
      'in a hole before a restore',
      { passedAt: 2 * MINUTE },
      { rangeEndsAt: 1.5 * MINUTE },
      [],
      'Protected or told',
    ],
    ['announced by the plan', {}, { announcedFrom: 0 }, [], 'kept'],
  ];
  test.for(cases)('%s', ([, times, period, warnings, expected]) => {
    const periods = [{ from: 0, until: 6 * MINUTE, faults: [], ...period }];
    const verdict = judgeWrite({ ...write, ...times }, periods, warnings, 10 * MINUTE);
    expect(typeof verdict === 'string' ? verdict : verdict.broken).toBe(expected);
  });
});
