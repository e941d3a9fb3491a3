/** Reading the output of `belay selftest`. */

/** The result of each check, from its line. */
export const resultsOf = (output: string): Record<string, string> =>
  Object.fromEntries(
    [...output.matchAll(/^(passed|FAILED|skipped) +(\S+)/gm)].map(([, result, name]) => [name, result]),
  );

/** With MongoDB Community and an encrypted storage. */
export const PASSED: Readonly<Record<string, string>> = {
  create: 'passed',
  storage: 'passed',
  failover: 'passed',
  'rolling-restart': 'passed',
  workload: 'passed',
  'backup-logical': 'passed',
  'backup-snapshot': 'passed',
  oplog: 'passed',
  'backup-physical': 'skipped',
  'restore-logical': 'passed',
  'restore-snapshot': 'passed',
  'restore-physical': 'skipped',
  undo: 'passed',
  delete: 'passed',
};
