/** The tables in docs/reference/concurrency.md. */
import {
  type ActivityKind,
  FAMILIES,
  isOperation,
  meet,
  type OperationKind,
  type QueuedType,
  WORKS,
  type Work,
} from '../src/protocol/concurrency.ts';

/** The names of everything but the plain types of Operation. */
const CASES: Readonly<Record<Exclude<OperationKind, QueuedType> | 'RestartMember', string>> = {
  RestartMember: '`Restart` of one member',
  Kill: '`Restart` of frozen members',
  Repair: '`Replace`, `Move` or `Resync` of a damaged member',
  ReplaceVolume: '`Replace` in pods',
  MoveDataAgain: '`MoveData` of a member that does not start on its new disk',
  SetTtls: '`ResumeExpiry` of restored collections',
  AcceptMemberLoss: '`AcceptDataLoss` for single members',
};

const ROWS: Readonly<Record<Exclude<Work, OperationKind>, string>> = {
  Scaling: 'Adding or removing members',
  AutomaticRepair: 'Automatic replacement or resync',
  SlowDiskStepDown: 'Step-down from a slow disk',
  Patch: 'Automatic patch',
  CompactionJob: 'Compaction of one member',
  ShardDrain: 'Shard removal: draining',
  ShardMove: 'Shard removal: moving a collection or database',
  ShardCommit: 'Shard removal: last step',
  Backup: 'Backup',
  SnapshotLock: "A snapshot's lock on its member",
  Restore: 'Restore',
  InPlaceRestore: 'Restore by PBM into the running members',
  CollectionRestore: 'Collection restore or revert',
  Rehearsal: 'Rehearsal',
  Proof: 'Proof',
  Seeding: 'Seeding',
};

const OTHERS: Readonly<Record<Exclude<ActivityKind, OperationKind | keyof typeof CASES>, string>> = {
  QueuedRestore: 'queued restore',
  UnprovenClone: 'clone without a record of its restore',
  PreparingRestore: 'preparing restore',
  ExclusiveRestore: 'replacing restore',
  EndingRestore: 'ending restore',
  FailedRestore: 'failed restore',
  EmptyClone: 'empty clone',
  CollectionRestore: 'collection restore',
  Rehearsal: 'rehearsal',
  Proof: 'proof',
  Download: 'seeding',
  Backup: 'backup',
  BackupJob: 'other backup job',
  Takeover: 'takeover',
  BackupsOnlyAdoption: 'backups-only adoption',
  StandaloneAdoption: 'adoption of a standalone server',
  Migration: 'migration',
  ShardRemoval: 'shard removal',
  ShardMove: 'move off a shard',
  Rollout: 'rollout',
  Scaling: 'scaling',
  Replacement: 'replacement',
};

const KINDS = Object.keys(FAMILIES) as ActivityKind[];
const inFamily = (family: string): readonly ActivityKind[] =>
  KINDS.filter((kind) => FAMILIES[kind] === family);

/** A list that has all kinds of a group names the group instead. */
const GROUPS: readonly (readonly [string, readonly ActivityKind[]])[] = [
  ['any operation', KINDS.filter(isOperation)],
  ['any restore', inFamily('Restore')],
  ['any adoption', inFamily('Adoption')],
];

const nameIn = (names: Readonly<Record<string, string>>, kind: string): string =>
  names[kind] ?? `\`${kind}\``;

function listOf(kinds: readonly ActivityKind[]): string {
  const nameOf = (kind: ActivityKind): string =>
    GROUPS.find(([, all]) => all.includes(kind) && all.every((each) => kinds.includes(each)))?.[0] ??
    nameIn({ ...CASES, ...OTHERS }, kind);
  const missing = KINDS.filter((kind) => isOperation(kind) && !kinds.includes(kind));
  const isMost = missing.length > 0 && missing.length < KINDS.filter(isOperation).length / 3;
  return [
    ...new Set(kinds.map((kind) => (isMost && isOperation(kind) ? 'other operations' : nameOf(kind)))),
  ].join(', ');
}

function cellsOf(work: Work): string {
  const those = (effect: keyof ReturnType<typeof meet>): readonly ActivityKind[] =>
    KINDS.filter((kind) => meet(work, [{ kind }])[effect]);
  const defers = listOf(those('defersTo'));
  const waits = [listOf(those('waitsFor')), defers && `for a limited time: ${defers}`]
    .filter(Boolean)
    .join('; ');
  return [waits, listOf(those('stoppedBy')), listOf(those('refusedBy'))]
    .map((cell) => cell || '–')
    .join(' | ');
}

/** Work with the same cells shares a line. */
const table = (heading: string, works: readonly Work[]): string =>
  [
    `| ${heading} | Waits for | Is cancelled by | Is refused during |`,
    '|---|---|---|---|',
    ...[...Map.groupBy(works, cellsOf)].map(
      ([cells, same]) =>
        `| ${same.map((work) => nameIn({ ...CASES, ...ROWS }, work)).join('; ')} | ${cells} |`,
    ),
  ].join('\n');

export const operationTable = (): string =>
  table(
    'Operation',
    WORKS.filter((work) => !(work in ROWS)),
  );

export const otherWorkTable = (): string =>
  table(
    'Work',
    WORKS.filter((work) => work in ROWS),
  );
