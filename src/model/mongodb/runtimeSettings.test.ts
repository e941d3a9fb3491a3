import { expect, test } from 'vitest';
import type { Loose } from '../schema/paths.ts';
import { settingsChange } from './runtimeSettings.ts';

const CACHE = 'storage.wiredTiger.engineConfig';

test.each<[Loose, Loose, readonly string[]]>([
  [{}, { 'operationProfiling.slowOpThresholdMs': 5, setParameter: { cursorTimeoutMillis: 1 } }, []],
  [{ 'net.maxIncomingConnections': 9 }, { net: { maxIncomingConnections: 9 }, 'systemLog.verbosity': 1 }, []],
  [{}, { 'replication.oplogSizeMB': 2000 }, []],
  [{}, { 'net.maxIncomingConnections': 9, 'systemLog.verbosity': 1 }, ['net.maxIncomingConnections']],
  [{}, { 'setParameter.maxSessions': 9 }, ['setParameter.maxSessions']],
  [{}, { 'setParameter.constructor': 9 }, ['setParameter.constructor']],
  [{}, { 'operationProfiling.filter': '{}' }, ['operationProfiling.filter']],
  [{}, { [`${CACHE}.cacheSizePct`]: 0.1 }, [`${CACHE}.cacheSizePct`]],
  // Its default differs between release series.
  [{ 'setParameter.internalQueryFrameworkControl': 'x' }, {}, ['setParameter.internalQueryFrameworkControl']],
  [
    { 'setParameter.logLevel': 1 },
    { 'setParameter.logLevel': 1, 'systemLog.verbosity': 2 },
    ['systemLog.verbosity'],
  ],
])('%j → %j restarts for %j', (before, after, restart) => {
  expect(settingsChange(before, after, '8.0.23').restart).toEqual(restart);
});

test('a parameter that only a later series can set at run time restarts an earlier one', () => {
  const restarts = (version: string) =>
    settingsChange({}, { 'setParameter.oplogBatchDelayMillis': 1 }, version).restart;
  expect([restarts('8.0.32-14').length, restarts('8.3.7').length]).toEqual([1, 0]);
});

test('a removed option gets its default, unless another option now sets the same thing', () => {
  const before = {
    'setParameter.cursorTimeoutMillis': 1,
    'setParameter.logComponentVerbosity': '{verbosity: 1, query: 2}',
  };
  expect(settingsChange(before, { 'systemLog.verbosity': 3 }, '8.0.23').settings).toMatchObject([
    { name: 'cursorTimeoutMillis', value: 600_000 },
    { kind: 'verbosity', name: 'query', value: -1 },
    { kind: 'verbosity', name: '', value: 3 },
  ]);
});

test('a new interval of checkpoints needs a restart only on MongoDB 6.0', () => {
  const restarts = (version: string) =>
    settingsChange({}, { 'storage.syncPeriodSecs': 5 }, version).restart.length;
  expect(['6.0.16', '7.0.34'].map(restarts)).toEqual([1, 0]);
});
