import { expect, test } from 'vitest';
import { storageFailure } from './failure.ts';

test('an unknown CA names spec.caBundle, and no flag of Node', () => {
  const storage = {
    type: 's3',
    bucket: 'backups',
    region: 'us-east-1',
    prefix: '',
    forcePathStyle: true,
  } as const;
  const message =
    'unable to verify the first certificate; if the root CA is installed locally, try running Node.js with --use-system-ca';
  const error = Object.assign(new Error(message), { code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' });
  expect(storageFailure(storage, error)).toMatchObject({
    message: expect.stringMatching(/first certificate; check the service's certificate, .* spec.caBundle$/),
  });
});
