import { expect, test } from 'vitest';
import { effectiveSettings, OWN_PBM } from '../../../../../test/support/plan/effectiveSettings.ts';
import { desired, observed, running } from '../../../../../test/support/plan/fixtures.ts';
import { GIB } from '../../../../base/units.ts';
import type { EffectiveSettings } from '../../../../protocol/effectiveSettings.ts';
import { NEW_ADOPTION } from '../../core/activity/adoption.ts';
import type { Cluster } from '../../core/cluster.ts';
import type { Desired, State } from '../../core/types.ts';
import { endedBackups } from '../adoption/checks.ts';
import { adoptionFindings, settingsDifferences } from './comparison.ts';

const adoption = { seeds: ['old0:27017'], keyFileSecretRef: { name: 'key', key: 'keyfile' } };

function cluster(
  state: Partial<NonNullable<State['adoption']>>,
  spec: Partial<Desired> = {},
  settings: Readonly<Record<string, EffectiveSettings>> = {},
): Cluster {
  return {
    desired: desired({ adoption, ...spec }),
    state: { ...running(desired()), adoption: { ...NEW_ADOPTION, ...state } },
    observed: observed({ adoption: { via: null, members: [], settings } }),
  };
}

test('every setting of every new member is compared with the record', () => {
  const record = effectiveSettings({
    options: { 'replication.oplogSizeMB': 5000, 'setParameter.notablescan': true },
    parameters: {
      'setParameter.a': 1,
      'setParameter.removed': 1,
      'setParameter.tcmallocMaxPerCPUCacheSize': 1,
    },
    replicated: { defaultWriteConcern: '{"w":1}' },
    cacheBytes: GIB,
  });
  const allowed = {
    ...record,
    options: { ...record.options, 'replication.oplogSizeMB': 6000 },
    parameters: {
      'setParameter.a': 1,
      'setParameter.added': 1,
      'setParameter.tcmallocMaxPerCPUCacheSize': 2,
    },
    cacheBytes: 2 * GIB,
  };
  const lost = effectiveSettings({ parameters: { 'setParameter.a': 2 } });
  const found = { 'orders-0': allowed, 'orders-1': lost };
  expect(settingsDifferences(cluster({ stage: 'AwaitingFinish', record }, {}, found))).toEqual([
    'defaultWriteConcern was {"w":1}, and is now the default on orders-1',
    'replication.oplogSizeMB was 5000, and is now 990 on orders-1',
    'setParameter.a was 1, and is now 2 on orders-1',
    'setParameter.notablescan was true, and is now the default on orders-1',
    'the WiredTiger cache was 1 GiB, and is now 256 MiB on orders-1',
    'the settings of orders-2 could not be read',
  ]);
});

test('a document that was not printed by discovery is compared with the record', () => {
  const options = {
    'replication.oplogSizeMB': 5000,
    'storage.oplogMinRetentionHours': 72,
    'setParameter.transactionLifetimeLimitSeconds': 600,
  };
  const mongodConfig = { replication: { oplogSizeMB: 6000 }, storage: { oplogMinRetentionHours: 1 } };
  expect(
    adoptionFindings(cluster({ record: effectiveSettings({ options }) }, { mongodConfig })),
  ).toMatchObject([
    { message: 'storage.oplogMinRetentionHours: 72 becomes 1' },
    {
      message: expect.stringMatching(
        /Seconds: 600 is not carried over, so transactions are aborted after 60 s/,
      ),
    },
  ]);
  expect(adoptionFindings(cluster({ dataBytes: 1 }))).toMatchObject([{ code: 'SettingsUnknown' }]);
});

test("a takeover that would end the replica set's only backups needs an explicit choice", () => {
  const record = effectiveSettings({ pbm: OWN_PBM });
  const backup = { storage: 'main', schedules: [], compression: 's2', pitr: true, oplogSpan: 1 } as const;
  expect(endedBackups(cluster({ record }, { adoption }))?.detail).toContain(OWN_PBM.storage);
  expect([
    endedBackups(cluster({ record }, { adoption, backup })),
    endedBackups(cluster({ record }, { adoption: { ...adoption, withoutBackups: true } })),
    endedBackups(cluster({ record: effectiveSettings({ pbm: { ...OWN_PBM, agents: [] } }) }, { adoption })),
  ]).toEqual([null, null, null]);
});

test("the end of the replica set's own backups is named until Belay's replace them", () => {
  const record = effectiveSettings({ pbm: OWN_PBM });
  const backup = { storage: 'main', schedules: [], compression: 's2', pitr: true, oplogSpan: 1 } as const;
  const messages = (...args: Parameters<typeof cluster>): string =>
    adoptionFindings(cluster(...args))
      .map(({ message }) => message)
      .join();
  expect(messages({ record })).toContain('stop when the primary moves');
  expect(messages({ record, stage: 'Finished' })).toContain('have stopped');
  const held = { record, stage: 'Finished', pbm: 'held' } as const;
  expect(messages(held, { backup: { ...backup, pitr: false } })).toContain('saves no oplog');
  expect(messages(held, { backup })).toBe('');
});
