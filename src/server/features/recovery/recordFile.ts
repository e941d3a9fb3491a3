/** Reads and writes the record in a database's directory. The control plane encrypts it, so an agent only moves the file. */

import { decryptWithPassword, encryptWithPassword } from '../../../backup/archive/age.ts';
import { type Storages, succeeded } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import { type DatabaseRecord, parseRecord } from '../../../mongodb/plan/protection/recovery/record.ts';
import type { SnapshotRepository } from '../../../protocol/snapshot.ts';

export interface RecordPlace extends SnapshotRepository {
  readonly storages: Storages;
  /** The hosts that should reach the storage. */
  readonly hosts: readonly string[];
}

/** `unreadable`: the file is damaged, or has another password. */
export type StoredRecord = DatabaseRecord | 'absent' | 'unreadable';

/** Throws if the storage fails, because that says nothing about the record. */
export async function readRecord({ storages, storage, password, hosts }: RecordPlace): Promise<StoredRecord> {
  const { record } = succeeded(await storages.run({ kind: 'record', storage }, hosts));
  if (record === undefined) return 'absent';
  const text = await decryptWithPassword(password.reveal(), Buffer.from(record, 'base64'));
  return parseRecord(text ?? '') ?? 'unreadable';
}

export async function writeRecord(
  { storages, storage, password, hosts }: RecordPlace,
  record: DatabaseRecord,
): Promise<void> {
  const file = await encryptWithPassword(password.reveal(), JSON.stringify(record));
  succeeded(await storages.run({ kind: 'record', storage, data: file.toString('base64') }, hosts));
}
