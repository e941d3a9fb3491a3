import { describe, expect, test } from 'vitest';
import { type Announced, unexplained } from './compare.ts';

const SAME = { kinds: ['logical', 'same'] } as const;
const KINDS = ['logical', 'snapshot', 'same', 'clone', 'undo', 'initialSync'] as const;

describe('a difference', () => {
  test.each([
    'cluster data queue.jobs documents',
    'cluster default write',
    'cluster new session',
    'cluster checkMetadataConsistency',
    'cluster defaultRWConcern defaultWriteConcern.w',
    'cluster parameter changeStreamOptions preAndPostImages.expireAfterSeconds',
    'cfg config.shards document <s0> tags',
    'cfg config.settings document chunksize value',
    'cfg config.collections document config.system.sessions key._id',
    's0 config.system.sessions index lsidTTLIndex',
    'rs admin.system.users document shop.legacy credentials.SCRAM-SHA-1.storedKey',
    'rs admin.system.users document admin.backup roles',
    'rs admin.system.version document featureCompatibilityVersion version',
    'rs config.unknownToday document 1 value',
    'rs replSetConfig settings.getLastErrorModes.multiDC.dc',
    'rs replSetConfig writeConcernMajorityJournalDefault',
    'rs-1 replSetConfig tags.dc',
    'rs-0 option storage.wiredTiger.engineConfig.journalCompressor',
    'rs-0 parameter authenticationMechanisms',
    'rs-0 oplog sizeMB',
    'rs-0 storage shop.carts block_compressor',
    's0-0 data shop.customers documents',
  ])('in %s fails after every kind of restore', (key) => {
    const [one, two] = [{ [key]: '1' }, { [key]: '2' }];
    expect(unexplained(one, one, { kinds: KINDS })).toEqual([]);
    expect(unexplained(one, two, { kinds: KINDS })).toEqual([`${key}: expected 1, found 2`]);
    expect(unexplained(one, {}, { kinds: KINDS })).toEqual([`${key}: expected 1, found none`]);
    expect(unexplained({}, two, { kinds: KINDS })).toEqual([`${key}: expected none, found 2`]);
  });

  test('that is allowed after one kind of restore fails after another', () => {
    const key = 'rs admin.system.users document admin.backup credentials.SCRAM-SHA-256.storedKey';
    expect(unexplained({ [key]: '1' }, { [key]: '2' }, { kinds: ['logical', 'clone'] })).toEqual([]);
    const port = 'rs-0 option net.port';
    expect(unexplained({ [port]: '1' }, { [port]: '2' }, { kinds: ['logical', 'clone'] })).toEqual([]);
    expect(unexplained({ [port]: '1' }, { [port]: '2' }, SAME)).toHaveLength(1);
  });

  test('that is allowed in one direction fails in the other', () => {
    const orphans = { 's0-0 orphans awaiting deletion shop.customers': '500' };
    expect(unexplained(orphans, {}, SAME)).toEqual([]);
    expect(unexplained({}, orphans, SAME)).toHaveLength(1);
  });
});

describe('an announced difference', () => {
  const key = 'rs-0 oplog sizeMB';
  const announced: Announced[] = [{ keys: /oplog sizeMB$/, become: '1000', namedAs: /oplog size/ }];
  const reports = { plan: 'the oplog size changes', result: 'the oplog size changed' };
  const compare = (was: string, is: string, told: Record<string, string>): string[] =>
    unexplained({ [key]: was }, { [key]: is }, { ...SAME, announced, reports: told });

  test('passes if the plan and the result name it', () => {
    expect(compare('1200', '1000', reports)).toEqual([]);
  });

  test('fails if one of them does not, or if there is no report', () => {
    expect(compare('1200', '1000', { ...reports, plan: '' })).toEqual([
      `${key}: was 1200, is 1000, and the plan lacks /oplog size/`,
    ]);
    expect(compare('1200', '1000', {})).toHaveLength(1);
  });

  test('fails with any other value, including that of the source', () => {
    expect(compare('1200', '990', reports)).toEqual([`${key}: expected 1000, found 990`]);
    expect(compare('1200', '1200', reports)).toEqual([`${key}: expected 1000, found 1200`]);
  });

  test('needs no mention if nothing changed', () => {
    expect(compare('1000', '1000', {})).toEqual([]);
  });

  test('takes only its own keys from another dump', () => {
    const become = { 'rs a': '2', 'rs new': '1', 'rs other': '2' };
    const comparison = { ...SAME, announced: [{ keys: /^rs (a|new)$/, become, namedAs: /size/ }], reports };
    expect(unexplained({ 'rs a': '1' }, { 'rs a': '2' }, comparison)).toEqual([
      'rs new: expected 1, found none',
    ]);
  });
});
