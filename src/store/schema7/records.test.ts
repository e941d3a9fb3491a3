import { expect, test } from 'vitest';
import type { StoredObject } from '../../engine/store.ts';
import { RECORD_SCHEMA, recordInSchema7 } from './records.ts';

const object = (kind: string, status: unknown): StoredObject =>
  ({ kind, metadata: { uid: kind, annotations: {} }, spec: {}, status }) as StoredObject;

const record = {
  secrets: { keyFile: 'key' },
  database: object('MongoDB', null),
  state: { nextMemberIndex: 3, members: [], replicaSets: [{ name: 'orders' }] },
  related: [object('Backup', { rangeEndReason: 'a shard was added' })],
};

test("an earlier release's record is rewritten like its store", () => {
  expect(recordInSchema7(record)).toMatchObject({
    secrets: record.secrets,
    database: { metadata: { uid: 'MongoDB' }, status: null },
    state: { nextMemberIndex: { orders: 3 } },
    related: [{ status: { rangeEndCode: 'ShardAdded' } }],
  });
});

test('a record of this release is not rewritten', () => {
  const current = { ...record, schema: RECORD_SCHEMA };
  expect(recordInSchema7(current)).toBe(current);
});
