/** The failures that end a migration's run. After any other error, the run tries again. */
import { BelayError } from '../base/error.ts';
import { formatList } from '../base/units.ts';
import type { Difference } from '../collections/definition.ts';
import { LISTED_NAMES } from '../protocol/migrationProgress.ts';

export interface MigrationFailureReport {
  readonly code: Code;
  readonly message: string;
  readonly fix: string;
  /** Whether another run can continue from the checkpoint once the cause is removed. */
  readonly resumable: boolean;
  readonly differences: readonly Difference[];
}

const START_AGAIN = 'start the migration again';

const FAILURES = {
  SourceHistoryLost: { resumable: false, fix: `enlarge the source's oplog, and ${START_AGAIN}` },
  SourceReplaced: { resumable: false, fix: `restore the earlier connection string, or ${START_AGAIN}` },
  SourceRefused: {
    resumable: true,
    fix: 'check the connection string, and give its user the roles readAnyDatabase and clusterMonitor',
  },
  UnsupportedCollection: { resumable: true, fix: 'exclude its database, or drop it on the source' },
  TooManyCollections: {
    resumable: true,
    fix: `make the source a replica set whose oplog its user can read, and ${START_AGAIN}`,
  },
  DuplicateId: { resumable: true, fix: 'give one of these documents another _id on the source' },
  TargetNotEmpty: { resumable: true, fix: 'drop it on the target, or exclude its database' },
  TargetRefused: { resumable: true, fix: 'change the collection on the source, or exclude its database' },
  VerificationFailed: { resumable: false, fix: `find out what wrote to the target, and ${START_AGAIN}` },
  MigrationStalled: {
    resumable: true,
    fix: 'check that the source and the target are reachable and healthy',
  },
  MigrationSuperseded: { resumable: true, fix: 'follow the later run' },
} as const;

type Code = keyof typeof FAILURES;

export class MigrationFailure extends BelayError {
  readonly report: MigrationFailureReport;

  constructor(code: Code, message: string, differences: readonly Difference[] = []) {
    const { resumable, fix } = FAILURES[code];
    super(code, message, { retry: resumable ? 'later' : 'never', fix });
    this.report = { code, message, fix, resumable, differences: differences.slice(0, LISTED_NAMES) };
  }
}

export function describeDifference({ namespace, kind, subject, fields = [] }: Difference): string {
  const item = subject === undefined ? namespace : `the document ${subject} of ${namespace}`;
  switch (kind) {
    case 'missing':
      return `${item} is missing`;
    case 'extra':
      return `${item} is not on the source`;
    case 'document':
      return `${item} differs`;
    case 'order':
      return `${item} is at another position`;
    case 'options':
      return `the option ${subject} of ${namespace} differs`;
    case 'index':
      return `the index ${subject} of ${namespace} differs${fields.length > 0 ? ` in ${formatList(fields)}` : ''}`;
    case 'view':
      return `the view ${namespace} differs`;
  }
}

export const differenceFailure = (
  differences: readonly Difference[],
  code: Code = 'VerificationFailed',
): MigrationFailure =>
  new MigrationFailure(
    code,
    `the target is not equal to the source: ${formatList(differences.map(describeDifference))}`,
    differences,
  );
