import { Timestamp } from 'mongodb';
import { expect, test } from 'vitest';
import { type Chunk, rangesOf } from '../../../../backup/pbm/metadata.ts';
import { Redactor } from '../../../../base/redact.ts';
import { secret } from '../../../../base/secret.ts';
import { errorText, transferArguments } from './cli.ts';

test('a restore is confirmed with --yes only where PBM has the flag', () => {
  const job = {
    kind: 'restore',
    backup: 'b',
    time: 1_500,
    namespaces: ['a.*', 'b.c'],
    remap: { to: 'from', same: 'same' },
  } as const;
  const args = [
    'restore',
    '--base-snapshot=b',
    '--time=1970-01-01T00:00:01',
    '--ns=a.*,b.c',
    '--replset-remapping=to=from',
  ];
  expect(transferArguments(job, '2.9.1')).toEqual(args);
  expect(transferArguments(job, '2.16.0')).toEqual([...args, '--yes']);
});

test('errors are read from either output', () => {
  expect(errorText('{"Error":"connect to mongodb"}\n', '')).toBe('connect to mongodb');
  expect(errorText('Waiting..', 'Error: one\ntwo\nUsage:\n  pbm')).toBe('one\ntwo');
});

test.each([
  'connect mongodb://backup:HIDDEN@host/',
  'applying {"o":{"credentials":{"SCRAM-SHA-256":{"salt":"HIDDEN"}}}}',
  'op: [{"Key":"salt","Value":"HIDDEN"},{"Key":"storedKey","Value":"HIDDEN"}]',
  String.raw`"{\"serverKey\":\"HIDDEN\"}"`,
  'secret-access-key: HIDDEN',
  'known/HIDDEN and known%2FHIDDEN',
])('A12.5 %s is redacted', (line) => {
  const text = new Redactor().add({ login: [secret('known/HIDDEN')] }).text(`${line}\nnext line`);
  expect(text).not.toContain('HIDDEN');
  expect(text).toContain('next line');
});

test('a range ends at a gap on any replica set, even one within a second', () => {
  const chunk = (rs: string, from: number, to: number, i = 1): Chunk => ({
    rs,
    start_ts: new Timestamp({ t: from, i }),
    end_ts: new Timestamp({ t: to, i: 1 }),
  });
  const chunks = [
    chunk('a', 5, 9, 2),
    chunk('a', 1, 3),
    chunk('a', 3, 5),
    chunk('b', 2, 8),
    chunk('b', 3, 4),
  ];
  expect(rangesOf(chunks)).toEqual([
    { start: 2_000, end: 5_000 },
    { start: 5_000, end: 8_000 },
  ]);
  expect(
    rangesOf(chunks, { replicaSets: ['a', 'c'].map((name) => ({ name, configServer: false })) }),
  ).toEqual([]);
});

test.each([
  'op: {"Timestamp":{"T":5,"I":1},"Namespace":"shop.cards","Object":[{"Key":"n","Value":"HIDDEN"}]} | merr <nil>: applyOps: (BadValue) HIDDEN',
  'apply txn: {\n "Timestamp": {\n  "T": 5\n },\n "Namespace": "shop.cards",\n "Object": [\n  "HIDDEN"\n ]\n}: HIDDEN',
  'E11000 duplicate key error collection: shop.cards index: n_1 dup key: { n: "} HIDDEN" }',
  'unknown oplog command name x on shop.cards: {{5 1} 2 c [{x HIDDEN}]}',
])('errors keep the namespace and lose the document: %s', (error) => {
  for (const text of [new Redactor().message(error), new Redactor().log(`${error}\n`)]) {
    expect(text).toContain('shop.cards');
    expect(text).not.toContain('HIDDEN');
  }
});
