/** Translates commands and host operations to the forms that all released agents read. */
import { mapAt, textAt } from '../../model/schema/paths.ts';
import type { BackupCommand } from '../../protocol/backups.ts';
import type { HostOperation } from '../../protocol/hostOperation.ts';

/** These names date from the releases in which PBM was the only backup method. */
const WIRE_KINDS: Readonly<Record<BackupCommand['kind'], string>> = {
  setBackupGoal: 'pbmGoal',
  startBackupJob: 'pbmStart',
  cancelBackupJob: 'pbmCancel',
  allowSnapshotLock: 'pbmLock',
};
const KINDS = new Map(Object.entries(WIRE_KINDS).map(([kind, wireKind]) => [wireKind, kind]));

export function commandToWire(command: { readonly kind: string }): object {
  const wireKind = WIRE_KINDS[command.kind as BackupCommand['kind']];
  return wireKind === undefined ? command : { ...command, kind: wireKind };
}

/** The result is not yet validated. */
export function commandFromWire(command: unknown): unknown {
  const kind = KINDS.get(textAt(command, 'kind') ?? '');
  return kind === undefined ? command : { ...mapAt(command), kind };
}

/** Agents of Belay 0.1.0 require these fields in a service's spec, but do not use them. */
export function operationToWire(operation: HostOperation): object {
  if (!('spec' in operation)) return operation;
  const volume = { ...operation.spec.volume, name: 'data', mountPath: '/data' };
  return { ...operation, spec: { ...operation.spec, artifact: {}, prepare: [], readiness: [], volume } };
}
