import { expect, test } from 'vitest';
import { flattenConfig } from '../../../src/model/mongodb/managedKeys.ts';
import { SERVER_OPTIONS } from '../../../src/model/mongodb/serverOptions.ts';
import { MONGODB_8 } from '../mongodb.ts';
import { mongodOptions } from './options.ts';

test('the long-lived fixture sets every storage option that can have another value', () => {
  const set = new Map(flattenConfig(mongodOptions(MONGODB_8)));
  expect([...SERVER_OPTIONS.keys()].filter((key) => key.startsWith('storage.') && !set.has(key))).toEqual([
    // It must be true.
    'storage.journal.enabled',
    // It excludes cacheSizeGB.
    'storage.wiredTiger.engineConfig.cacheSizePct',
  ]);
});
