/** What differs between a scratch database on hosts and one in pods. */

import type { ApiObject } from '../../../api/objects.ts';
import { SELFTEST_LABEL, SELFTEST_TAG } from '../../../model/kinds/selftest.ts';
import type { Loose } from '../../../model/schema/paths.ts';

export interface Request {
  readonly run: string;
  readonly version: string;
  readonly storage: string;
  readonly memory: string;
  /** The storage has a password. */
  readonly encrypted: boolean;
  /** The database gets a recovery window instead of logical backups. */
  readonly archive: boolean;
  /** The hosts that the user has chosen. */
  readonly hosts: readonly string[] | undefined;
}

/** `run` is undefined for the objects of all runs. */
export interface Platform {
  readonly name: 'hosts' | 'kubernetes';
  databaseName(run: string): string;
  /** The spec of a BackupStorage. Throws if the test cannot use it. */
  storage(name: string): Promise<Loose>;
  create(request: Request): Promise<unknown>;
  /** What the platform still lacks to run the database, or null. */
  pending(): Promise<string | null>;
  owns(database: ApiObject<'MongoDB'>, run: string | undefined): boolean;
  /** Requests the deletion of the marked databases, and returns what is left of them. */
  remove(run: string | undefined): Promise<readonly string[]>;
}

export const isMarked = (
  { metadata }: { readonly metadata: { readonly labels?: Readonly<Record<string, string>> } },
  run: string | undefined,
): boolean => {
  const mark = metadata.labels?.[SELFTEST_LABEL];
  return mark !== undefined && mark === (run ?? mark);
};

export const commonSpec = ({ run, version, storage, archive }: Request): Loose => ({
  type: 'ReplicaSet',
  members: 3,
  version,
  memberConfig: [{ tags: { [SELFTEST_TAG]: run } }, {}, {}],
  backup: archive
    ? { storage, recoveryWindow: '1d', archiveInterval: '2s' }
    : { storage, pitr: { enabled: true, oplogSpan: '5s' } },
});
