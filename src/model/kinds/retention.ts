import type { MongoDBSpec } from './mongodb.ts';

type Policy = MongoDBSpec['backup'];

export const CONFIRM_RETENTION_FIELD = 'spec.backup.confirmRetention';

/**
 * A retention as text, such as `7d,nightly=3`. It names the retention that it confirms, so it can stay
 * in a file without confirming a later change.
 */
export const retentionText = (policy: Policy): string =>
  [
    policy?.recoveryWindow ?? [],
    policy?.copies?.flatMap(({ storage, recoveryWindow }) =>
      recoveryWindow ? `${storage}=${recoveryWindow}` : [],
    ) ?? [],
    policy?.schedules?.map(({ name, keep }) => `${name}=${keep}`) ?? [],
  ]
    .flat()
    .join(',') || 'none';
