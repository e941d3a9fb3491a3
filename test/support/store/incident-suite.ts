import { expect, test } from 'vitest';
import type { IncidentQuery, IncidentRecord } from '../../../src/engine/incidents.ts';
import type { Bench } from './bench.ts';

export const OPEN = { endedAt: null, tracked: {} } as const;

/** A closed incident of shop/orders that lasted a minute. */
export const incident = (
  id: string,
  startedAt: number,
  fields: Partial<IncidentRecord> = {},
): IncidentRecord => ({
  id,
  namespace: 'shop',
  database: 'orders',
  uid: 'u1',
  category: 'Availability',
  startedAt,
  endedAt: startedAt + 60_000,
  worsenedAt: startedAt,
  worst: { type: 'NotWritable', impact: 'writes stopped', cause: 'orders has no majority' },
  types: ['NotWritable'],
  tracked: null,
  timeline: [
    {
      at: startedAt,
      source: 'event',
      type: 'Normal',
      reason: 'PrimaryElected',
      message: 'orders-1 is primary',
    },
  ],
  ...fields,
});

export function incidentTests(at: Bench): void {
  const ids = async (query: Partial<IncidentQuery> = {}): Promise<string> =>
    (await at.store.incidents({ limit: 99, ...query })).map(({ id }) => id).join('');

  test('incidents are filtered and paged, newest first', async () => {
    const other = { namespace: 'bank', database: 'ledger', category: 'Backup' };
    await at.store.commit({
      incidents: [incident('a', 1, OPEN), incident('b', 5), incident('c', 5, other), incident('d', 9)],
    });
    expect(await ids({ limit: 2 })).toBe('dc');
    expect(await ids({ after: { startedAt: 5, id: 'c' } })).toBe('ba');
    expect(await ids({ open: true, limit: Number.MAX_SAFE_INTEGER })).toBe('a');
    expect(await ids({ since: 60_006 })).toBe('da');
    expect(await ids({ until: 5 })).toBe('a');
    expect(await ids({ namespaces: [] })).toBe('');
    for (const query of [{ namespaces: ['bank'] }, { database: 'ledger' }, { category: 'Backup' }])
      expect(await ids(query)).toBe('c');
  });

  test('replacing an incident keeps its acknowledgement', async () => {
    const value = { at: 2, by: 'eve' };
    await at.store.commit({ incidents: [incident('a', 1, OPEN)] });
    await at.store.commit({ acknowledge: { id: 'a', value } });
    await at.store.commit({ incidents: [incident('a', 1)] });
    expect(await at.store.incidents({ id: 'a', limit: 1 })).toEqual([
      { ...incident('a', 1), acknowledgement: value },
    ]);
  });

  test('closed incidents are limited per database and in all, and open ones stay', async () => {
    await at.store.commit({ incidents: [incident('x', 0, OPEN), incident('y', 1, { database: 'quiet' })] });
    await at.store.commit({ incidents: [...'abcde'].map((id, i) => incident(id, 2 + i)) });
    expect(await ids()).toBe('edcyx');
    for (const _ of [1, 2])
      await at.store.commit({
        incidents: [...'0123456789'].map((id, i) => incident(id, 10 + i, { database: id })),
      });
    expect(await ids()).toBe('98765x');
  });
}
