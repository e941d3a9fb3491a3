import { expect, test } from 'vitest';
import { unitIn } from './serviceManager.ts';

test.each([
  ['0::/system.slice/mongod.service\n', { unit: 'mongod.service', isUserUnit: false }],
  [
    '5:cpu:/\n1:name=systemd:/system.slice/system-db.slice/db@a.service\n',
    { unit: 'db@a.service', isUserUnit: false },
  ],
  [
    '0::/user.slice/user-7.slice/user@7.service/app.slice/db.service\n',
    { unit: 'db.service', isUserUnit: true },
  ],
  ['0::/user.slice/user-7.slice/user@7.service/app.slice/terminal.scope\n', null],
  ['0::/\n', null],
])('the service of %j', (cgroups, expected) => {
  expect(unitIn(cgroups)).toEqual(expected);
});
