import { expect, test } from 'vitest';
import { DAY } from '../../../../base/units.ts';
import type { State } from '../../core/types.ts';
import { newAdministratorProblems, originOf, withNewAdministrators } from './undeclared.ts';

const admin = { name: 'admin.x', isAdministrator: true };
const plain = { ...admin, isAdministrator: false };

test.for([
  ['came with the data', admin, undefined, undefined],
  ['has appeared', admin, [], 10 * DAY],
  ['has appeared without administrative roles', plain, [], undefined],
  ['was there before', admin, [admin], undefined],
  ['has gained administrative roles, or was enabled again', admin, [plain], 10 * DAY],
  ['has appeared on a shard too', { ...admin, shard: 's0' }, [admin], 10 * DAY],
  ['appeared yesterday', admin, [{ ...admin, newSince: 9 * DAY }], 9 * DAY],
  ['appeared a week ago', admin, [{ ...admin, newSince: 3 * DAY }], undefined],
  ['was locked out', { ...plain, newSince: 9 * DAY }, [{ ...admin, newSince: 9 * DAY }], undefined],
] as const)('a user that %s', ([, found, before, newSince]) => {
  const undeclaredUsers = withNewAdministrators([found], before, 10 * DAY);
  expect(undeclaredUsers[0]?.newSince).toBe(newSince);
  expect(newAdministratorProblems({ namespace: 'shop', name: 'orders' }, { undeclaredUsers })).toHaveLength(
    newSince === undefined ? 0 : 1,
  );
});

test("a name that Belay uses elsewhere does not hide somebody else's user", () => {
  const users = [
    { uid: '1', db: 'admin', username: 'app' },
    { uid: '2', db: 'admin', username: 'taken', unproven: { other: true } },
  ];
  const origin = (db: string, user: string, isOnShard = false): string =>
    originOf({ users } as unknown as State, { db, user }, isOnShard);
  expect([origin('admin', 'app'), origin('admin', 'backup')]).toEqual(['declared', 'system']);
  const others = [
    origin('admin', 'app', true),
    origin('shop', 'backup'),
    ...['taken', 'belayMcpRead', '__belay_migration'].map((user) => origin('admin', user)),
  ];
  expect(new Set(others)).toEqual(new Set(['undeclared']));
});
