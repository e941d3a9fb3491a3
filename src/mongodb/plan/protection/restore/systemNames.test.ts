import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import type { DatabaseSettings } from '../../../../protocol/databaseSettings.ts';
import { needsPrefix, systemNameProblems } from './systemNames.ts';
import type { RestoreRequest, RestoreSource } from './types.ts';

const settingsWith = (fields: object) =>
  ({ systemUserPrefix: 'belay-', users: [], ...fields }) as never as DatabaseSettings;

test.each([
  ['default/shop-0123abcd', settingsWith({}), true],
  ['default/shop-0123abcd', settingsWith({ systemUserPrefix: '' }), false],
  ['default/shop-0123abcd-m0000000-continued', undefined, false],
  ['pbm/production', undefined, true],
  ['', undefined, true],
])('a clone of a backup in "%s" with %j gets the prefix: %s', (prefix, settings, expected) => {
  expect(needsPrefix({ prefix, ...(settings && { settings }) })).toBe(expected);
});

test("a full restore is refused if it would replace a user or a role of the backup's applications", () => {
  const { state, desired } = new BackupFixture().scene();
  const refusal = (fields: object, request: object = {}, target: object = {}): string | undefined => {
    const source = { name: 'b', namespace: 'default', database: 'shop', prefix: 'default/shop-0123abcd' };
    const full = { source: { ...source, settings: settingsWith(fields) } as RestoreSource, namespaces: [] };
    const input = { state: { ...state, ...target }, desired };
    return systemNameProblems(input, { ...full, ...request } as never as RestoreRequest)[0]?.message;
  };
  const taken = { users: ['admin.app', 'admin.backup'], systemNamedRoles: ['admin.explainRole'] };
  expect(refusal(taken)).toMatch(/user admin\.backup and role admin\.explainRole;.*belay restore clone shop/);
  expect([
    refusal({ users: ['admin.app', 'shop.backup'] }),
    refusal(taken, { namespaces: ['shop.*'] }),
    refusal(taken, { skipChecks: true }),
    refusal(taken, {}, { prefixesUsers: true }),
    refusal(taken, {}, { backupPrefix: 'default/shop-89abcdef' }),
  ]).toEqual(Array(5).fill(undefined));
});
