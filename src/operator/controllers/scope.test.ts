import { expect, test, vi } from 'vitest';
import { resourceOf } from '../../../test/support/operator.ts';
import { ApiError } from '../http.ts';
import { merge } from '../plan/merge.ts';
import { pending } from '../plan/status.ts';
import { VaultFault } from '../vault/fault.ts';
import type { Context } from './reader.ts';
import { Scope } from './scope.ts';

function cleanUpLongAfterDeletion(error: Error) {
  const resource = merge(resourceOf(), { metadata: { deletionTimestamp: '2020-01-01T00:00:00Z' } });
  const scope = new Scope({} as Context, resource, () => {});
  const event = vi.spyOn(scope, 'event').mockResolvedValue();
  return { event, done: scope.cleanUp(() => Promise.reject(error)) };
}

test('B2.10 a cleanup that the project refuses is retried for as long as it takes', async () => {
  const { event, done } = cleanUpLongAfterDeletion(new ApiError(409, 'a draft is not published'));
  await expect(done).rejects.toThrow(
    /retried: a draft is not published.*remove the finalizer belay.dev\/cleanup/,
  );
  expect(event).not.toHaveBeenCalled();
});

test.each([
  new Error('ECONNREFUSED'),
  new ApiError(502, 'bad gateway'),
  new ApiError(404, 'no such project'),
])('B2.10 a cleanup is given up after %s', async (error) => {
  const { event, done } = cleanUpLongAfterDeletion(error);
  await done;
  expect(event).toHaveBeenCalledWith('Warning', 'CleanupSkipped', expect.stringContaining(error.message));
});

test('B2.13 a cleanup waits for a sealed Vault for as long as it takes', async () => {
  const { event, done } = cleanUpLongAfterDeletion(new VaultFault(pending('VaultSealed', 'Vault is sealed')));
  await expect(done).rejects.toThrow(/Vault is sealed.*remove the finalizer belay.dev\/cleanup/);
  expect(event).not.toHaveBeenCalled();
});
