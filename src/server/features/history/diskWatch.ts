/** Finds the volumes that are filling or nearly full, and records that in their database's annotation for the planner. */
import { groupOf } from '../../../api/history.ts';
import { ignoring } from '../../../base/error.ts';
import { hash } from '../../../base/rng.ts';
import { type Bytes, HOUR, MINUTE } from '../../../base/units.ts';
import type { MemberRef } from '../../../channel/agents.ts';
import { keyOf } from '../../../engine/informer.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { SPACE_WARNING } from '../../../mongodb/plan/core/limits.ts';
import {
  DISKS_ANNOTATION,
  type DiskReport,
  diskReportOf,
  isFilling,
} from '../../../mongodb/plan/status/diskReport.ts';
import type { DiskUsage } from '../../../protocol/diskUsage.ts';
import { gridOver, valuesOf } from '../../../protocol/peaks.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import { readStored } from './blocks.ts';
import { dailyGrowth, GROWTH_HOURS } from './growth.ts';
import { type HistoryDeps, ownDatabases, periodOf, TICKS_PER_MINUTE } from './schedule.ts';

/** An agent answers each request after three seconds, also while it is still measuring. */
const MAX_REQUESTS = 40;
/** A volume is measured every hour, and when its free space has changed by this fraction of its size. */
const NOTABLE_CHANGE = 0.02;

interface Volume extends MemberRef {
  readonly name: string;
  readonly freeBytes: Bytes;
  readonly totalBytes: Bytes;
}

export class DiskWatch {
  readonly #deps: HistoryDeps;
  readonly #recording: boolean;
  readonly #monitor: AgentMonitor;
  /** The uids of databases by their tick. */
  #turns = new Map<number, string[]>();
  #period = TICKS_PER_MINUTE;

  constructor(deps: HistoryDeps, recording: boolean) {
    this.#deps = deps;
    this.#recording = recording;
    this.#monitor = new AgentMonitor(deps.agents);
  }

  async tick(tick: number): Promise<void> {
    const { informer, leases } = this.#deps.engine;
    if (tick % this.#period === 0 || this.#turns.size === 0) {
      const databases = ownDatabases(this.#deps);
      this.#period = periodOf(databases);
      this.#turns = Map.groupBy(
        databases.map(({ metadata }) => metadata.uid),
        (uid) => hash(uid) % this.#period,
      );
    }
    for (const uid of this.#turns.get(tick % this.#period) ?? []) {
      const database = informer.byUid(uid, 'MongoDB');
      if (database !== null && leases.fence(uid) !== null) await this.#check(database);
    }
  }

  async #check(database: StoredObject<'MongoDB'>): Promise<void> {
    const { agents, clock } = this.#deps;
    const { uid, annotations } = database.metadata;
    const before = diskReportOf(annotations);
    const rates = await this.#rates(database);
    const growth = new Map<string, Bytes>();
    const volumes: Volume[] = [];
    for (const { name, hostName: host, serviceId, role } of database.status?.members ?? []) {
      if (host === undefined || serviceId === undefined || role === 'router') continue;
      const space = agents.member({ host, serviceId })?.facts?.volume;
      const known = (this.#recording && before?.growth[name]) || 0;
      const rate = rates.get(name) ?? known;
      // A missing report or a gap in the history does not end a warning.
      if (space ? isFilling(space.freeBytes, rate, known > 0) : known > 0) growth.set(name, Math.ceil(rate));
      if (space && (growth.has(name) || space.freeBytes < space.totalBytes * SPACE_WARNING))
        volumes.push({ ...space, name, host, serviceId });
    }
    const [fullest] = volumes.sort((a, b) => a.freeBytes - b.freeBytes);
    if (fullest === undefined)
      return before === null || growth.size > 0 ? undefined : this.#record(uid, null);
    const { name: member, freeBytes, totalBytes } = fullest;
    const isCurrent =
      before !== null &&
      Math.abs(clock.now() - before.at) < HOUR &&
      Math.abs(freeBytes - before.freeBytes) < totalBytes * NOTABLE_CHANGE &&
      Object.keys(before.growth).join() === [...growth.keys()].join();
    if (isCurrent) return;
    const usage = await this.#measure(fullest).catch(() => null);
    await this.#record(uid, {
      at: clock.now(),
      growth: Object.fromEntries(growth),
      member,
      freeBytes,
      usage,
    });
  }

  async #rates({
    metadata: { uid },
    status,
  }: StoredObject<'MongoDB'>): Promise<ReadonlyMap<string, Bytes | null>> {
    const { store, clock } = this.#deps;
    const rates = new Map<string, Bytes | null>();
    if (!this.#recording) return rates;
    // Only hours that are stored completely.
    const last = clock.now() - HOUR - (this.#period / TICKS_PER_MINUTE) * MINUTE;
    const grid = gridOver(last - (GROWTH_HOURS - 1) * HOUR, last, HOUR);
    for (const group of new Set(status?.members?.map(groupOf)))
      for (const [name, peaks] of await readStored(store, { uid, group }, grid))
        rates.set(name, dailyGrowth(valuesOf(peaks, 'diskFreeBytes')));
    return rates;
  }

  async #measure({ host, serviceId }: MemberRef): Promise<DiskUsage | null> {
    for (let i = 0; i < MAX_REQUESTS; i++) {
      const { usage } = await this.#monitor.ask<'diskUsage'>(host, { kind: 'diskUsage', serviceId });
      if (usage !== null) return usage;
    }
    return null;
  }

  /** After a conflict, the next check writes it. */
  async #record(uid: string, report: DiskReport | null): Promise<void> {
    const { engine, store } = this.#deps;
    const database = engine.informer.byUid(uid, 'MongoDB');
    if (database === null) return;
    const { [DISKS_ANNOTATION]: _, ...others } = database.metadata.annotations;
    const annotations = { ...others, ...(report && { [DISKS_ANNOTATION]: JSON.stringify(report) }) };
    await store
      .update(keyOf(database), { annotations }, database.metadata.resourceVersion)
      .catch(ignoring('Conflict'));
  }
}
