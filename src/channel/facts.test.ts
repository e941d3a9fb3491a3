import { expect, test } from 'vitest';
import { memberFacts } from '../../test/support/channel/facts.ts';
import { BackupFixture } from '../../test/support/plan/backups.ts';
import { readMemberFacts, readMemberItem, readStorageResult } from './facts.ts';

test('the PBM errors that Belay repairs are classified in reports and in replies', () => {
  const f = new BackupFixture();
  f.inventory = {
    ...f.inventory,
    nodes: [{ replicaSet: 'orders', host: 'db1:27017', ok: false, error: 'storage is not initialized' }],
    pitr: {
      enabled: true,
      running: false,
      ranges: [],
      error: 'streaming oplog: oplog has insufficient range',
    },
  };
  const facts = f.scene().all[0]!.facts!;
  for (const read of [readMemberFacts(facts), readMemberItem({ clusterUid: null, facts }).facts])
    expect(read.backup?.inventory).toMatchObject({
      nodes: [{ storageEmptied: true }],
      pitr: { needsBase: true },
    });
});

test("a newer agent's fields, and its values of unchecked fields, are passed on unchanged", () => {
  const process = { kind: 'running', pid: 1, since: 0, adopted: false, stopping: 'soon', added: 1 };
  const facts = { ...memberFacts('s'), process, added: [] };
  expect(JSON.stringify(readMemberFacts(facts))).toBe(JSON.stringify(facts));
  expect(() => readMemberFacts({ ...facts, process: { ...process, pid: '1' } })).toThrow(
    'member.process.pid',
  );
});

test('the texts that an earlier release stored get their codes in reports and replies', () => {
  const range = { start: 1, end: 2, endReason: 'a segment of the oplog archive is missing or damaged' };
  const message = 'b/rs/shop.orders.s2 is missing or damaged';
  const failed = { state: 'failed', message };
  const { backup, ...facts } = new BackupFixture().scene().all[0]!.facts!;
  const report = {
    ...facts,
    backup: {
      ...backup,
      archive: { location: '/backups', state: 'active', ranges: [range] },
      requests: [{ ...failed, id: 'r', startedAt: 0 }],
    },
    recoveries: [{ ...failed, requestId: 'r', kind: 'check', stage: 'files', doneBytes: 0, totalBytes: 0 }],
  };
  const [lost, unusable] = [{ endCode: 'SegmentLost' }, { cause: { code: 'BackupUnusable' } }];
  expect(readMemberFacts(report)).toMatchObject({
    backup: { archive: { ranges: [lost] }, requests: [unusable] },
    recoveries: [unusable],
  });
  const found = [{ prefix: '', backups: [], ranges: [], archiveRanges: { shop: [range] } }];
  expect(readStorageResult({ ok: true, found })).toMatchObject({
    found: [{ archiveRanges: { shop: [lost] } }],
  });
  expect(readStorageResult({ ok: false, code: 'BackupIncomplete', message })).toMatchObject(unusable);
});
