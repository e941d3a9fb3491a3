/** The part of a storage's check that only snapshots and the oplog archive depend on: restic, and the password. */
import type { Secret } from '../../../../../base/secret.ts';
import { windowOf } from '../../../../../model/kinds/recoveryWindow.ts';
import { flawedPasswordText, passwordFlaw } from '../../../../../model/kinds/storagePassword.ts';
import type { ResticTrial } from '../../../../../protocol/storageCommands.ts';
import type { StorageObject, StorageUser } from '../catalog/objects.ts';

export interface SnapshotEvidence {
  readonly name: string;
  readonly users: readonly StorageUser[];
  readonly flaw: string | null;
  /** Existing data may be encrypted with the flawed password. */
  readonly passwordInUse: boolean;
  readonly restic: ResticTrial | undefined;
}

interface Failure {
  readonly reason: 'PasswordUnsuitable' | 'SnapshotsUnsupported';
  readonly message: string;
}

export const flawOf = (password: Secret<string> | undefined): string | null =>
  password === undefined ? null : passwordFlaw(password.reveal());

/** A release before 0.5.0 accepted any password, and did not record this field. */
export const wasPasswordInUse = ({ status }: StorageObject): boolean =>
  status?.keepsUnsuitablePassword ?? status?.lastChecked !== undefined;

/** Logical and physical backups need neither restic nor the password, so a storage that may hold them only gets warnings. */
export function snapshotVerdict({ name, users, flaw, passwordInUse, restic }: SnapshotEvidence): {
  readonly failure: Failure | undefined;
  readonly warnings: readonly string[];
} {
  const failures: Failure[] = [];
  const warnings: string[] = [];
  if (flaw !== null && passwordInUse)
    warnings.push(
      `${flawedPasswordText(name, flaw)}; keep it for the existing backups, and continue on a new BackupStorage with another password`,
    );
  else if (flaw !== null)
    failures.push({
      reason: 'PasswordUnsuitable',
      message: `${flawedPasswordText(name, flaw)}; correct the Secret in spec.encryption`,
    });
  if (restic?.state === 'fails') failures.push({ reason: 'SnapshotsUnsupported', message: restic.message });
  if (restic?.state === 'untested') warnings.push(restic.message);
  const mayHoldOtherTypes = users.some(
    (user) => user.kind === 'MongoDB' && windowOf(user.spec) === undefined,
  );
  const failure = mayHoldOtherTypes ? undefined : failures.shift();
  return { failure, warnings: [...failures.map(({ message }) => message), ...warnings] };
}
