/** What each operation loses. An operation names its purpose, so none of these losses is refused. */
import type { Loss, LossKind } from '../../../base/lossKinds.ts';
import type { OperationSpec, OperationType } from '../../../model/kinds/operation.ts';
import { windowOf } from '../../../model/kinds/recoveryWindow.ts';
import { seriesOf } from '../../../model/mongodb/series.ts';
import type { Database } from './objects.ts';

export interface OperationRequest {
  readonly spec: OperationSpec;
  readonly database: Database;
}

type Described = Partial<Record<LossKind, string | false | undefined>>;
type Lister<Type> = (spec: Extract<OperationSpec, { type: Type }>, database: Database) => Described;

const nothing = (): Described => ({});

function fcvLosses(
  { version }: { readonly version?: string | undefined },
  { spec, status }: Database,
): Described {
  const from = status?.featureCompatibilityVersion;
  if (from === (version ?? seriesOf(spec.version))) return {};
  const savesOplog = windowOf(spec) !== undefined || (spec.backup?.enabled && spec.backup.pitr.enabled);
  return {
    'way-back': status?.adoption?.dataPath
      ? `the way back to the standalone server on ${status.adoption.dataPath}`
      : `the way back to ${from ? `MongoDB ${from}` : 'the earlier release series'}`,
    'restorable-times':
      savesOplog && 'the restorable times from the change until the next base backup has finished',
  };
}

const OPERATIONS: { readonly [Type in OperationType]: Lister<Type> } = {
  RaiseFCV: fcvLosses,
  ForceReconfig: () => ({ writes: 'the writes that reached only the lost members' }),
  AcceptDataLoss: (_, { metadata }) => ({ writes: `the writes that ${metadata.name} now lacks` }),
  Resync: ({ member, discardData }) => ({
    data: discardData && `the data of ${member}, before it has a new copy`,
  }),
  ResumeExpiry: () => ({ data: 'the documents whose TTL has passed' }),
  Cutover: ({ force }) => ({ writes: force && 'the writes on the source that have not been copied' }),
  RestartMigration: () => ({ data: 'the data that has been copied, even if the source has lost it' }),
  FinishAdoption: (_, { status }) => ({
    'way-back': `the way back to the old members; applications then need ${status?.connectionString} to restart`,
  }),
  // Otherwise the member's volume goes only when the others have its data.
  Replace: ({ member, discardData }) => ({ writes: discardData && `the writes that only ${member} has` }),
  Move: nothing,
  // Admission refuses these. Their objects have requests of their own.
  Backup: nothing,
  DeleteBackup: nothing,
  Restore: nothing,
  Restart: nothing,
  Compact: nothing,
  MoveData: nothing,
  Switchover: nothing,
  RotateUsers: nothing,
  RotateTLS: nothing,
  RotateKeyfile: nothing,
  Suspend: nothing,
  Resume: nothing,
  OverrideWindows: nothing,
  AbortAdoption: nothing,
  ResumeAdoption: nothing,
  RetryPatch: nothing,
  SkipPatch: nothing,
  RevertPatch: nothing,
  StartBalancer: nothing,
  StopBalancer: nothing,
};

export function operationLosses({ spec, database }: OperationRequest): readonly Loss[] {
  const described = (OPERATIONS[spec.type] as Lister<OperationType>)(spec, database);
  return Object.entries(described).flatMap(([kind, description]) =>
    description ? { kind: kind as LossKind, description, intended: true } : [],
  );
}
