import { expect, test, vi } from 'vitest';
import { database } from '../../../test/support/operator.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { ApiError } from '../http.ts';
import { Halt, pending } from '../plan/status.ts';
import * as backups from './backups.ts';
import { resolveDataSource } from './dataSource.ts';
import type { Context } from './reader.ts';
import { resolveBackup } from './references.ts';
import { Scope } from './scope.ts';

const specFor = (storage: string) => ({ backup: { storage }, dataSource: { storage, optional: true } });
const NO_SECRET = new Halt(pending('SecretMissing', 'Secret shop/s3-keys does not exist'));

/** What is published for the storage `main` while publishing that storage fails with `error`. */
async function published(error: Error, previous?: object, wanted: Loose = specFor('main')) {
  vi.spyOn(backups, 'publishStorage').mockRejectedValue(error);
  const db = database(wanted);
  const scope = new Scope({} as Context, db.resource, () => {});
  Object.assign(scope, { related: () => [] });
  const config = (previous ? { processes: [{ hostname: 'db-0' }], belay: { spec: previous } } : {}) as never;
  const backup = await resolveBackup(scope, {} as never, db, config);
  const { spec } = await resolveDataSource(scope, {} as never, db, config, backup);
  return { backup, dataSource: spec['dataSource'] };
}

test.each([
  ['Pending', NO_SECRET],
  ['Failed', new ApiError(400, 'spec.bucket: cannot be changed')],
])('a new database is %s and says why it cannot search its storage', (phase, error) =>
  expect(published(error)).rejects.toMatchObject({
    outcome: { phase, reason: 'DataSourceUnavailable', message: expect.stringContaining(error.message) },
  }),
);

test('a new database with only a backup section waits for its storage too', () =>
  expect(published(NO_SECRET, undefined, { backup: { storage: 'main' } })).rejects.toMatchObject({
    outcome: { phase: 'Pending', reason: 'DataSourceUnavailable' },
  }));

test.each([{}, specFor('old'), specFor('main')])(
  'a running database keeps %j while its storage is unusable',
  async (previous) => expect(await published(NO_SECRET, previous)).toEqual(previous),
);
