/** The recovery windows of the fake fleet: a week of daily snapshots for each database, and the archive of its replica set. */
import { DAY, MINUTE, type Millis, SECOND } from '../src/base/units.ts';
import type { Store } from '../src/engine/store.ts';
import { folderOf } from '../src/mongodb/effects/protection/backup/storage/storages.ts';
import type { State } from '../src/mongodb/plan/core/types.ts';
import { succeededStatus } from '../src/mongodb/plan/protection/backup/catalog/backups.ts';
import { completeStatus } from '../src/mongodb/plan/protection/backup/status.ts';
import type { BackupInfo } from '../src/protocol/backupInfo.ts';
import type { BackupFacts } from '../src/protocol/backups.ts';
import type { MemberCommand } from '../src/protocol/goalConfig.ts';
import { storageLocation } from '../src/protocol/storage.ts';
import type { StorageCommand, StorageResult } from '../src/protocol/storageCommands.ts';

const DAYS = 7;
/** How often a replica set uploads a segment. */
export const ARCHIVE_PERIODS = { idle: MINUTE, busy: 10 * SECOND };
export const PER_STORAGE = 50;
export const storageOf = (database: number): string => `storage-${Math.floor(database / PER_STORAGE)}`;
export const windowOf = (database: number): object => ({
  backup: { storage: storageOf(database), recoveryWindow: `${DAYS}d`, proof: { enabled: false } },
});
/** Only the fake agents are asked about it, so nothing connects to its endpoint. */
export const STORAGE = {
  type: 'S3',
  bucket: 'fleet',
  prefix: '',
  endpointUrl: 'http://127.0.0.1:1',
  credentialsSecretRef: { name: 'main' },
  encryption: { passwordSecretKeyRef: { name: 'main' } },
};

const NOTHING_TO_READ = {
  after: '',
  readBytes: 0,
  remainingBytes: 0,
  totalBytes: 0,
  faults: [],
  restored: [],
  keyFiles: {},
};

type Database = { readonly uid: string; readonly name: string; readonly version: string };

function snapshotOf({ uid, name: set, version }: Database, name: string, at: Millis): BackupInfo {
  const common = { name, startedAt: at, finishedAt: at, mongodbVersion: version, fcv: version.slice(0, 3) };
  const snapshot = {
    ...common,
    id: '0'.repeat(64),
    path: '/data',
    lastWrite: { seconds: Math.floor(at / SECOND), increment: 1, term: 1 },
    replicaSet: set,
    member: `${set}-1`,
    source: { uid, name: set, type: 'ReplicaSet', fileLayout: {}, continuous: true },
    restoredBytes: 1e9,
    addedBytes: 1e7,
    lockedMillis: 100,
  } as const;
  const replicaSets = [{ name: set, configServer: false }];
  return {
    ...common,
    type: 'snapshot',
    state: 'succeeded',
    sizeBytes: 1e9,
    restoreTo: at,
    replicaSets,
    snapshot,
  };
}

/** The snapshots from before `since`. The newest of a window is taken when the control plane starts. */
const earlierSnapshots = (database: Database, since: Millis): readonly BackupInfo[] =>
  Array.from({ length: DAYS - 1 }, (_, i) =>
    snapshotOf(database, `snapshot-${i}`, since - (DAYS - 1 - i) * DAY),
  );

export async function fillWindow(
  store: Store,
  database: Database,
  state: State,
  since: Millis,
  storage: string,
): Promise<void> {
  const hosts = state.members.flatMap(({ host }) => host ?? []);
  const source = {
    uid: database.uid,
    name: database.name,
    type: 'ReplicaSet',
    hosts,
    replicaSets: [{ name: database.name, role: 'replicaSet' }],
  } as const;
  const destination = storageLocation(folderOf(STORAGE as never, state.backupPrefix));
  for (const info of earlierSnapshots(database, since)) {
    const status = { ...succeededStatus(info), source, storage, prefix: state.backupPrefix, destination };
    await store.create({
      kind: 'Backup',
      namespace: 'default',
      name: `${database.name}-${info.name}`,
      spec: { mongodbResourceRef: { name: database.name }, type: 'snapshot', schedule: '@base' },
      status: completeStatus(status, false),
    });
  }
}

/** What the fake agents report about backups, and what they find in the storage. */
export class Windows {
  readonly #since: Millis;
  readonly #databases: ReadonlyMap<string, Database>;
  readonly #taken = new Map<string, BackupInfo[]>();
  readonly #archivedUntil = new Map<string, Millis>();
  readonly #records = new Map<string, string>();
  readonly #second: () => Millis;

  constructor(since: Millis, databases: readonly Database[], now = Date.now) {
    this.#since = since;
    this.#databases = new Map(databases.map((database) => [database.name, database]));
    this.#second = () => Math.floor(now() / SECOND) * SECOND;
  }

  #rangesOf(database: string): NonNullable<BackupFacts['archive']>['ranges'] & object {
    const end = this.#archivedUntil.get(database) ?? this.#since;
    return [
      { start: this.#since - DAYS * DAY, end, limit: { seconds: end / SECOND, increment: 2, term: 1 } },
    ];
  }

  /** The member's report after a command. Without one, the archive of a primary advances. */
  next(member: string, before: BackupFacts | undefined, command?: MemberCommand): BackupFacts {
    const idle = {
      goalVersion: 0,
      acknowledged: 0,
      requests: [],
      agent: 'stopped',
      message: '',
      version: null,
      inventory: null,
    } as const;
    let backup: BackupFacts = before ?? idle;
    if (command?.kind === 'setBackupGoal') {
      const { version, archive } = command.goal;
      const state = member.endsWith('-0') ? 'active' : 'standby';
      backup = {
        ...backup,
        goalVersion: version,
        acknowledged: version,
        ...(archive && { archive: { location: storageLocation(archive.storage), state } }),
      };
    }
    if (command?.kind === 'startBackupJob' && command.job.kind === 'snapshot') {
      const { name, source } = command.job;
      const info = snapshotOf(this.#databases.get(source.name) as Database, name, this.#second());
      this.#taken.set(source.name, [...(this.#taken.get(source.name) ?? []), info]);
      backup = {
        ...backup,
        requests: [
          { id: command.requestId, state: 'succeeded', startedAt: this.#second(), message: '', backup: info },
        ],
      };
    }
    if (backup.archive?.state !== 'active') return backup;
    const database = /c\d+/.exec(member)?.[0] ?? '';
    this.#archivedUntil.set(database, this.#second());
    return { ...backup, archive: { ...backup.archive, ranges: this.#rangesOf(database) } };
  }

  get hasAllRecords(): boolean {
    return this.#records.size === this.#databases.size;
  }

  answer(command: StorageCommand): StorageResult {
    const { kind, storage } = command;
    if (kind === 'readBack') return { ok: true, found: [], readBack: NOTHING_TO_READ };
    if (kind === 'record') {
      if (command.data) this.#records.set(storageLocation(storage), command.data);
      const record = this.#records.get(storageLocation(storage));
      return { ok: true, found: [], ...(record && { record }) };
    }
    const database = this.#databases.get(/\/(c\d+)-/.exec(storageLocation(storage))?.[1] ?? '');
    if (kind !== 'list' || database === undefined)
      return { ok: true, found: [], marker: { present: true, mounted: false } };
    const backups = [...earlierSnapshots(database, this.#since), ...(this.#taken.get(database.name) ?? [])];
    return {
      ok: true,
      found: [
        {
          prefix: '',
          backups,
          ranges: [],
          archiveRanges: { [database.name]: this.#rangesOf(database.name) },
        },
      ],
    };
  }
}
