/** The services and volumes of this host, as they lie on disk. */

import { existsSync, readdirSync } from 'node:fs';
import { rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { permanent } from '../../../base/error.ts';
import type { Bytes, Millis } from '../../../base/units.ts';
import type { DataGoal } from '../../../protocol/dataDirectory.ts';
import type { OwnerMarker, ServiceFacts } from '../../../protocol/facts.ts';
import { renameDurablySync } from '../../../system/durable.ts';
import { makeFolder, readJson, syncFolder, writeJson } from '../../../system/files.ts';
import { type Layout, OWNER_FILE } from '../layout.ts';
import { isPartOfMove, movedTo, oldPlace } from './volumeLink.ts';

/** A service without its member config. Contains no secrets. */
export interface ServiceRecord {
  readonly id: string;
  readonly owner: OwnerMarker;
  readonly hostname: string;
  readonly address: string;
  readonly port: number;
  readonly volumeId: string;
  /** The version to run; null until it was deployed. */
  readonly version: string | null;
  readonly resources: { readonly cpus: number | null; readonly memoryBytes: Bytes | null };
  readonly environment: Readonly<Record<string, string>>;
  /** The ICU of its build, to install the same kind again. */
  readonly icu?: number;
  /** The last switch of data directories. */
  readonly dataEpoch?: number;
}

/** `owner.json` in a volume: the only proof of whose data this is. */
export interface VolumeRecord {
  readonly id: string;
  readonly owner: OwnerMarker;
  readonly createdAt: Millis;
  /** settings.replicaSetId of the set this data belongs to, once seen. */
  readonly replicaSetId: string | null;
  /** What it may be counted on to hold; absent: nobody said. */
  readonly sizeBytes?: Bytes | null;
  /** Newest release series, `8.0`, whose process has answered with this data; absent: none has, or nobody noted it. */
  readonly newestRun?: string;
  /** The directory in use; absent before the first switch. */
  readonly inUse?: Pick<DataGoal, 'epoch' | 'directory' | 'generation' | 'existing' | 'kept'>;
}

export const sameOwner = (a: OwnerMarker, b: OwnerMarker): boolean =>
  a.installation === b.installation &&
  a.clusterUid === b.clusterUid &&
  a.member === b.member &&
  a.hostname === b.hostname &&
  a.proof === b.proof;

export class Inventory {
  readonly #layout: Layout;
  readonly #host: string;
  readonly #services = new Map<string, ServiceRecord>();

  /** Reads all services; a damaged record is left where it is and listed as masked. */
  constructor(layout: Layout, host: string) {
    this.#layout = layout;
    this.#host = host;
    for (const id of readdirSync(layout.services)) {
      const record = readJson(layout.service(id).record) as ServiceRecord | null;
      if (record?.id === id && record.owner) this.#services.set(id, record);
    }
  }

  // ── services ───────────────────────────────────────────────────────────────────────────────────────────────────

  services(): readonly ServiceRecord[] {
    return [...this.#services.values()];
  }

  service(id: string): ServiceRecord | null {
    return this.#services.get(id) ?? null;
  }

  putService(record: ServiceRecord): void {
    makeFolder(this.#layout.service(record.id).folder);
    writeJson(this.#layout.service(record.id).record, record);
    this.#services.set(record.id, record);
  }

  /** `builds` is as `HostFacts.icu`. */
  noteIcu(builds: Readonly<Record<string, number>>): void {
    for (const record of this.services()) {
      const icu = builds[record.version ?? ''];
      try {
        if (icu && icu !== record.icu) this.putService({ ...record, icu });
      } catch {
        // A full disk must not stop the host's report. The next one tries again.
      }
    }
  }

  /** Removes a service with its config and log; never a volume. */
  async removeService(id: string): Promise<void> {
    this.#services.delete(id);
    await this.#discard(this.#layout.service(id).folder, id);
  }

  // ── volumes ────────────────────────────────────────────────────────────────────────────────────────────────────

  volumeIds(): readonly string[] {
    return contentOf(this.#layout.volumes).filter(
      (id) => !isPartOfMove(id) && !isVacant(this.#layout.volume(id).folder),
    );
  }

  /** Null: no such volume, or one without a readable owner (then `exists`). */
  volume(id: string): VolumeRecord | null {
    if (!isId(id)) return null;
    const record = readJson(this.#layout.volume(id).owner) as VolumeRecord | null;
    return record?.id === id && record.owner ? record : null;
  }

  /** An empty folder is what a wiped or unmounted disk leaves behind, and is not a volume. */
  volumeExists(id: string): boolean {
    return isId(id) && !isVacant(this.#layout.volume(id).folder);
  }

  volumePaths(id: string): ReturnType<Layout['volume']> {
    return this.#layout.volume(id);
  }

  dataPath(id: string): string {
    return this.#layout.volume(id).data;
  }

  /** Makes the volume, its owner marker first: data without an owner never comes to be. */
  createVolume(id: string, owner: OwnerMarker, now: Millis, sizeBytes: Bytes | null = null): void {
    const paths = this.#layout.volume(id);
    makeFolder(paths.folder);
    if (!this.volume(id))
      writeJson(paths.owner, { id, owner, createdAt: now, replicaSetId: null, sizeBytes });
    makeFolder(paths.data);
  }

  resizeVolume(id: string, sizeBytes: Bytes): void {
    const record = this.volume(id);
    if (record) writeJson(this.#layout.volume(id).owner, { ...record, sizeBytes });
  }

  /** Remembers which set the data belongs to; the first one stands. */
  noteReplicaSet(id: string, replicaSetId: string): void {
    const record = this.volume(id);
    if (record && record.replicaSetId === null) {
      writeJson(this.#layout.volume(id).owner, { ...record, replicaSetId });
    }
  }

  /** Remembers that this series has run on the data; it only ever grows. Gives what is remembered. */
  noteRun(id: string, series: string): string | null {
    const record = this.volume(id);
    if (!record) return null;
    const known = record.newestRun;
    if (known !== undefined && Number(known) >= Number(series)) return known;
    writeJson(this.#layout.volume(id).owner, { ...record, newestRun: series });
    return series;
  }

  /** Moves the volume out of the way at once, then deletes it; a crash between the two leaves only rubbish. */
  async removeVolume(id: string): Promise<void> {
    const { folder } = this.#layout.volume(id);
    const target = isId(id) ? movedTo(folder) : null;
    if (target === null) return this.#discard(folder, id);
    for (const files of [oldPlace(folder), target].filter(existsSync)) await removeInPlace(files);
    await rm(folder);
  }

  // ── both ───────────────────────────────────────────────────────────────────────────────────────────────────────

  facts(): readonly ServiceFacts[] {
    const services = [...readdirSync(this.#layout.services)].map((id) => this.#serviceFacts(id));
    return [...services, ...this.volumeIds().map((id) => this.#volumeFacts(id))];
  }

  #serviceFacts(id: string): ServiceFacts {
    const record = this.#services.get(id);
    return {
      id,
      hostname: record?.hostname ?? id,
      host: this.#host,
      kind: 'runtime',
      owner: record?.owner ?? null,
      masked: record === undefined,
      deployed: record ? record.version !== null : false,
      port: record?.port ?? null,
      dataPath: record ? this.dataPath(record.volumeId) : null,
      sizeBytes: null,
    };
  }

  #volumeFacts(id: string): ServiceFacts {
    const record = this.volume(id);
    return {
      id,
      hostname: record?.owner.hostname ?? id,
      host: this.#host,
      kind: 'volume',
      owner: record?.owner ?? null,
      masked: record === null,
      deployed: false,
      port: null,
      dataPath: this.dataPath(id),
      sizeBytes: record?.sizeBytes ?? null,
    };
  }

  /** Deletes what an earlier agent moved away but did not finish. */
  async emptyTrash(): Promise<void> {
    for (const name of readdirSync(this.#layout.trash)) {
      await rm(join(this.#layout.trash, name), { recursive: true, force: true });
    }
  }

  async #discard(folder: string, id: string): Promise<void> {
    if (!isId(id)) throw permanent('Invalid', `"${id}" is not a valid ID on this host`);
    if (!existsSync(folder)) return;
    const target = join(this.#layout.trash, `${id}-${process.hrtime.bigint()}`);
    try {
      renameDurablySync(folder, target);
    } catch (error) {
      if (!onOwnDisk(error)) throw error;
      return removeInPlace(folder);
    }
    await rm(target, { recursive: true, force: true });
  }
}

/** The folder is on another file system than the trash, or is a mount point. */
const onOwnDisk = (error: unknown): boolean =>
  ['EXDEV', 'EBUSY'].includes((error as NodeJS.ErrnoException).code ?? '');

/** The owner marker goes last, so that an interrupted deletion can be repeated. A mount point stays, empty. */
export async function removeInPlace(folder: string): Promise<void> {
  const isMarker = (name: string): number => Number(name === OWNER_FILE);
  for (const name of contentOf(folder).sort((a, b) => isMarker(a) - isMarker(b))) {
    await rm(join(folder, name), { recursive: true, force: true });
    syncFolder(folder);
  }
  await rmdir(folder).catch(() => {});
}

/** The root of an ext4 file system has a `lost+found`, which belongs to root. */
const contentOf = (folder: string): string[] => readdirSync(folder).filter((name) => name !== 'lost+found');

/** Ids are folder names; nothing that climbs out of its folder is one. */
export const isId = (id: string): boolean => /^[A-Za-z0-9_-]{1,64}$/.test(id);

/** An unreadable folder may hold data. */
function isVacant(folder: string): boolean {
  try {
    return contentOf(folder).length === 0;
  } catch {
    return !existsSync(folder);
  }
}
