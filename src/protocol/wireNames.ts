/**
 * Translates the backup commands and facts to and from their names on the wire. Those date from the releases in which PBM was
 * the only method, and released agents and control planes know no others.
 */
import type { BackupCommand } from './backups.ts';
import type { MemberFacts } from './facts.ts';
import { classifyErrors } from './pbm/contract.ts';

const WIRE_KINDS: Readonly<Record<BackupCommand['kind'], string>> = {
  setBackupGoal: 'pbmGoal',
  startBackupJob: 'pbmStart',
  cancelBackupJob: 'pbmCancel',
  allowSnapshotLock: 'pbmLock',
};
const KINDS = new Map(Object.entries(WIRE_KINDS).map(([kind, wireKind]) => [wireKind, kind]));

/** The codes with which an agent refuses a backup command. */
export const BACKUPS_NOT_ENABLED = 'PbmNotEnabled';
export const STALE_BACKUP_GOAL = 'StalePbmGoal';

const hasField = <Name extends string>(value: unknown, name: Name): value is Record<Name, unknown> =>
  typeof value === 'object' && value !== null && name in value;

export function commandToWire(command: { readonly kind: string }): object {
  const wireKind = WIRE_KINDS[command.kind as BackupCommand['kind']];
  return wireKind === undefined ? command : { ...command, kind: wireKind };
}

/** The result is not yet validated. */
export function commandFromWire(command: unknown): unknown {
  if (!hasField(command, 'kind') || typeof command.kind !== 'string') return command;
  return { ...command, kind: KINDS.get(command.kind) ?? command.kind };
}

export function factsToWire({ backup, ...facts }: MemberFacts): MemberFacts {
  return { ...facts, ...(backup && { pbm: backup }) };
}

/** `validate` receives the facts under their internal names. */
export function factsFromWire(received: unknown, validate: (facts: unknown) => MemberFacts): MemberFacts {
  if (!hasField(received, 'pbm')) return validate(received);
  const { pbm, ...others } = received;
  const facts = validate({ ...others, backup: pbm });
  if (!facts.backup?.inventory) return facts;
  return { ...facts, backup: { ...facts.backup, inventory: classifyErrors(facts.backup.inventory) } };
}
