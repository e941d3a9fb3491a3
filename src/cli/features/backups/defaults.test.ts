/** What the shortest `spec.backup` and the shortest backup mean, and what becomes of a spec that 0.7.0 stored. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type CliRig, makeCli, type Ran } from '../../../../test/support/cli/rig.ts';
import { PBM_SCHEDULES } from '../../../../test/support/pbmSchedules.ts';
import { objectDocument } from '../../../../test/support/server/records.ts';
import { DAY, MINUTE } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { problemInfo } from '../../../model/kinds/problemTable.ts';
import type { StatusProblem } from '../../../model/kinds/statusProblem.ts';
import { editable } from '../../../model/schema/editable.ts';
import { changeObject } from '../../../server/objects/objects.ts';
import { markBackupDefaults } from '../../../store/schema7/backupDefaults.ts';

const DISK = { type: 'Filesystem', path: '/backups' };
const PLAIN = objectDocument('BackupStorage', 'disk', DISK);
const ENCRYPTED = objectDocument('BackupStorage', 'disk', {
  ...DISK,
  encryption: { passwordSecretKeyRef: { name: 'password' } },
});
const KEY = { kind: 'MongoDB', namespace: 'default', name: 'shop' } as const;
const NIGHTLY = { name: 'nightly', cron: '0 2 * * *' };
const DUMP = { ...NIGHTLY, type: 'logical', keep: 7 };
const PITR = { pitr: { enabled: true, oplogSpan: '10m' } };
const shop = (backup = {}, members = 3): object =>
  objectDocument('MongoDB', 'shop', { type: 'ReplicaSet', members, backup: { storage: 'disk', ...backup } });

let cli: CliRig;
const send = (command: string, ...documents: unknown[]): Promise<Ran> =>
  cli.belay([command, '-f', '-'], { stdin: documents.map((each) => JSON.stringify(each)).join('\n---\n') });
const apply = (...documents: unknown[]): Promise<Ran> => send('apply', ...documents);
const patch = (spec: object): Promise<Ran> =>
  cli.belay(['patch', 'mongodb', 'shop', '-p', JSON.stringify({ spec })]);
const stored = async (): Promise<StoredObject<'MongoDB'>> => (await cli.api.store.get(KEY))!;
const policy = async (): Promise<unknown> => (await stored()).spec.backup;
const windowOfShop = async (): Promise<unknown> => (await stored()).spec.backup?.recoveryWindow;
const refusal = (pattern: RegExp): object => ({ code: 4, err: expect.stringMatching(pattern) });

async function reconciled(): Promise<StoredObject<'MongoDB'>['status']> {
  await cli.api.clock.advance(5 * MINUTE);
  return (await stored()).status;
}

/** The fixture's databases all share one CA. */
const unsafeSettings = async (): Promise<readonly StatusProblem[]> =>
  (await reconciled())?.problems?.filter(
    ({ code }) => problemInfo(code)?.alert === 'UnsafeSetting' && code !== 'SharedCa',
  ) ?? [];

beforeEach(async () => {
  cli = await makeCli();
});
afterEach(() => cli.close());

test.each([
  [{}, '14d'],
  [{ schedules: null, recoveryWindow: null }, '14d'],
  [{ enabled: false }, '14d'],
  [PITR, '14d'],
  [{ ...PITR, schedules: [] }, '14d'],
  [{ schedules: [NIGHTLY] }, '14d'],
  [{ schedules: [] }, undefined],
  [{ schedules: [DUMP], ...PITR }, undefined],
])('the section %j has the window %s, and no alert', async (backup, window) => {
  expect(await apply(shop(backup), ENCRYPTED)).toMatchObject({ code: 0 });
  expect(await windowOfShop()).toBe(window);
  expect(await unsafeSettings()).toEqual([]);
  const { out } = await cli.belay(['get', 'mongodb', 'shop', '-o', 'json']);
  expect((await apply(JSON.parse(out))).out).toContain('unchanged');
});

test('plan and apply show the window', async () => {
  await apply(ENCRYPTED);
  expect((await send('plan', shop())).out).toContain('14d');
  expect(await apply(shop())).toMatchObject({ err: expect.stringContaining('14d') });
  expect(await apply(shop())).toMatchObject({ err: expect.not.stringContaining('14d') });
});

test.each([
  ['the storage first', [PLAIN], [shop()]],
  ['the database first', [shop()], [PLAIN]],
  ['one file', [], [shop(), PLAIN]],
])('without a password, the refusal names both ways on: %s', async (_, first, second) => {
  if (first.length > 0) await apply(...first);
  expect(await apply(...second)).toMatchObject(refusal(/passwordSecretKeyRef.*not encrypted.*type: logical/));
});

test('a single member needs a permission only for a long stall', async () => {
  expect(await apply(ENCRYPTED, shop({ snapshotMethod: 'Locked' }, 1))).toMatchObject(
    refusal(/interruption: Allowed/),
  );
  expect(await apply(ENCRYPTED, shop({}, 1))).toMatchObject({ code: 0 });
});

test('removing the window by a patch gives the default one, and never backups on demand', async () => {
  await apply(ENCRYPTED, shop({ recoveryWindow: '30d', schedules: [] }));
  await patch({ backup: { recoveryWindow: null } });
  expect(await windowOfShop()).toBe('14d');
  await patch({ backup: { recoveryWindow: null, schedules: [] } });
  expect(await windowOfShop()).toBe('14d');
  await patch({ backup: { recoveryWindow: null, schedules: [] }, acceptLoss: ['protection'] });
  expect(await windowOfShop()).toBeUndefined();
});

test('a default window deletes no backups, even with --yes', async () => {
  await apply(ENCRYPTED, shop({ recoveryWindow: '90d' }));
  await reconciled();
  const { uid } = (await stored()).metadata;
  for (let day = 20; day > 0; day--) {
    const restoreTo = new Date(cli.api.clock.now() - day * DAY).toISOString();
    await cli.api.store.create({
      kind: 'Backup',
      namespace: 'default',
      name: `day${day}`,
      spec: { mongodbResourceRef: { name: 'shop' }, type: 'snapshot', schedule: '@daily' },
      status: {
        state: 'Succeeded',
        storage: 'disk',
        continuous: true,
        restoreTo,
        source: { uid, replicaSets: [] },
      },
    });
  }
  await reconciled();
  const { code, err } = await cli.belay(['apply', '--yes', '-f', '-'], { stdin: JSON.stringify(shop()) });
  expect({ code, err }).toMatchObject(refusal(/recoveryWindow.*the default of 14d would delete/));
});

test('a backup is a snapshot, and is not encrypted only if its type says so', async () => {
  const create = (...flags: string[]): Promise<Ran> =>
    cli.belay(['backup', 'create', 'shop', '--no-wait', '-o', 'json', ...flags]);
  await apply(PLAIN, shop({ schedules: PBM_SCHEDULES }));
  expect(await create()).toMatchObject(refusal(/passwordSecretKeyRef.*not encrypted.*--type logical/));
  expect(JSON.parse((await create('--type', 'logical')).out).spec.type).toBe('logical');
  await apply(ENCRYPTED);
  expect(JSON.parse((await create()).out).spec.type).toBe('snapshot');
});

describe('a spec of 0.7.0', () => {
  /** Stores the section as 0.7.0 did, and migrates it. */
  async function upgrade(fields: object, members = 3): Promise<void> {
    await apply(ENCRYPTED, shop({ schedules: [] }, members));
    await changeObject(cli.api, KEY, ({ kind, metadata, spec }) => {
      const old = { ...spec, backup: { ...spec.backup, ...fields } };
      const migrated = markBackupDefaults({ kind, metadata, spec: old, status: null, state: null });
      return { spec: migrated.spec, annotations: migrated.metadata.annotations };
    });
  }

  async function runRemedy(index: number): Promise<void> {
    const [problem] = await unsafeSettings();
    const [, json = ''] =
      /^belay patch mongodb shop .*?'(.*)'/.exec(problem?.remedies[index]?.command ?? '') ?? [];
    expect(await cli.belay(['patch', 'mongodb', 'shop', '-p', json])).toMatchObject({ code: 0 });
    expect(await unsafeSettings()).toEqual([]);
  }

  describe.each([
    ['BackupsOffByOldDefault', {}],
    ['UnencryptedByOldDefault', PITR],
    ['UnencryptedByOldDefault', { schedules: [DUMP] }],
    ['UnencryptedByOldDefault', { schedules: [{ ...DUMP, type: 'snapshot' }], ...PITR }],
  ])('with the problem %s of %j', (code, fields) => {
    test('stays as it is through a patch, an edit and an export', async () => {
      await upgrade(fields);
      const before = await policy();
      expect(await patch({ deletionProtection: true })).toMatchObject({ code: 0 });
      const exported = JSON.parse((await cli.belay(['get', 'mongodb', 'shop', '-o', 'json'])).out);
      for (const document of [exported, editable(exported)])
        expect((await apply(document)).out).toContain('unchanged');
      expect(await policy()).toEqual(before);
      expect(await unsafeSettings()).toMatchObject([{ code }]);
    });

    test.each([1, 3])('is corrected by one command, with %i members', async (members) => {
      await upgrade(fields, members);
      await runRemedy(0);
      expect(await policy()).toMatchObject({ recoveryWindow: '14d', pitr: { enabled: false } });
      expect(JSON.stringify(await policy())).not.toContain('logical');
    });

    test('can be declared deliberate', async () => {
      await upgrade(fields);
      await runRemedy(1);
      expect(await windowOfShop()).toBeUndefined();
    });
  });

  test('with snapshot schedules alone gets no alert, and no window by a patch', async () => {
    await upgrade({ schedules: [{ ...DUMP, type: 'snapshot' }] });
    await patch({ deletionProtection: true });
    expect([await windowOfShop(), await unsafeSettings()]).toEqual([undefined, []]);
  });

  test('follows its file when that is applied again', async () => {
    await upgrade({ schedules: [DUMP] });
    await apply(shop({ schedules: [NIGHTLY] }));
    expect(await policy()).toMatchObject({ recoveryWindow: '14d', schedules: [{ type: 'snapshot' }] });
    expect(await unsafeSettings()).toEqual([]);
  });
});
