/** Moves the files that mongod writes during a rollback out of the data directory, which a resync or restore replaces. */
import { cpSync, existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { attempt } from '../../../base/attempt.ts';
import type { Millis } from '../../../base/units.ts';
import type { OwnerMarker } from '../../../protocol/facts.ts';
import { MAX_ROLLBACK_NAMESPACES } from '../../../protocol/integrity.ts';
import { makeFolder, syncFolder } from '../../../system/files.ts';
import { preserve } from '../../core/host/preserved.ts';
import type { Layout } from '../../core/layout.ts';
import type { Evidence } from './logEvidence.ts';

/** With `directoryPerDB`, the same directory also holds the data files of a database named "rollback". */
const COLLECTION_UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
/** Recent releases of MongoDB also save the oplog entries that they roll back. */
export const REMOVED_OPLOG = 'local.oplog.rs';
const MAX_FILE_NAME = 255;

/** Sessions, sharding metadata and PBM's heartbeats. Applications lose nothing with them. */
export const isBookkeeping = (namespace: string): boolean => /^(config\.|local\.|admin\.pbm)/.test(namespace);

/** Copies the files if the data directory is on another disk than its volume. */
function move(from: string, to: string): void {
  try {
    renameSync(from, to);
  } catch (failure) {
    if ((failure as NodeJS.ErrnoException).code !== 'EXDEV') throw failure;
    cpSync(from, to, { recursive: true });
    for (const path of [...readdirSync(to).map((name) => join(to, name)), to, dirname(to)]) syncFolder(path);
    rmSync(from, { recursive: true });
  }
}

/**
 * Preserves the rollbacks since the last call as one directory, with a subdirectory for each collection. The log adds the
 * collections' names and the count. It is also the only trace of a rollback that removed no document, such as that of a
 * delete. Returns whether there was a rollback to report.
 */
export function preserveRollbacks(
  paths: ReturnType<Layout['volume']>,
  { clusterUid, member }: OwnerMarker,
  evidence: readonly Evidence[],
  now: Millis,
): boolean {
  const summaries = evidence.filter((each) => each.kind === 'rollback');
  const files = evidence.filter((each) => each.kind === 'rollbackFile');
  const logged = [...summaries.flatMap((each) => each.namespaces), ...files.map((each) => each.namespace)];
  const namespaces = [...new Set(logged)].filter((namespace) => !isBookkeeping(namespace)).sort();

  const source = join(paths.data, 'rollback');
  // An interrupted call leaves this directory behind, and the next one continues with it.
  const staging = join(paths.folder, 'rollback');
  const stage = (directory: string, name: string): void => {
    const isUsable = name.length <= MAX_FILE_NAME && !existsSync(join(staging, name));
    makeFolder(staging);
    move(join(source, directory), join(staging, isUsable ? name : `${directory}-${now}`));
  };
  for (const uuid of attempt(() => readdirSync(source), []).filter((name) => COLLECTION_UUID.test(name))) {
    const namespace = files.find((file) => file.uuid === uuid)?.namespace ?? uuid;
    if (isBookkeeping(namespace)) rmSync(join(source, uuid), { recursive: true });
    else stage(uuid, encodeURIComponent(namespace));
  }
  if (namespaces.length === 0 && !existsSync(staging)) return false;
  if (existsSync(join(source, REMOVED_OPLOG))) stage(REMOVED_OPLOG, REMOVED_OPLOG);

  const operations = summaries.reduce((sum, summary) => sum + summary.operations, 0);
  makeFolder(staging);
  preserve(paths, staging, {
    kind: 'rollback',
    clusterUid,
    member,
    at: now,
    namespaces: namespaces.slice(0, MAX_ROLLBACK_NAMESPACES),
    ...(operations > 0 && { operations }),
  });
  return true;
}
