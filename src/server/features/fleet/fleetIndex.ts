/** Answers fleet queries from the informer's cache. An event updates one entry, and a query reads no stored object. */

import type { z } from 'zod';
import { type FLEET_FILTER, type FleetPage, type FleetRow, RELATED_KINDS } from '../../../api/fleet.ts';
import type { Informer, ObjectChanged } from '../../../engine/informer.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { HEALTH_LEVELS, levelOf } from '../../../model/display/fleet.ts';
import { lastBackupTime, protectionOf } from '../../../model/display/protection.ts';
import { summarize, withoutHostNotes } from '../../../model/display/summary.ts';
import type { MongoDB } from '../../../model/index.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { ObjectIndex } from '../../../mongodb/effects/core/objectIndex.ts';
import { knownStatus } from '../../../mongodb/plan/status/status.ts';

type Related = StoredObject<(typeof RELATED_KINDS)[number]>;

type FleetQuery = z.output<typeof FLEET_FILTER> & { readonly limit: number };

interface Entry {
  readonly key: string;
  row: FleetRow;
  searchText: string;
}

/** Down comes before the other unhealthy databases, and Blocked before those that only have warnings. */
const leadsLevel = ({ label, health }: FleetRow): boolean =>
  label === 'Down' || (label === 'Blocked' && health === 'warning');

export class FleetIndex {
  readonly #entries = new Map<string, Entry>();
  readonly #related: ObjectIndex<Related['kind']>;
  #sorted: readonly Entry[] | null = null;

  constructor(informer: Pick<Informer, 'all' | 'onChange'>) {
    this.#related = new ObjectIndex(informer, RELATED_KINDS, (object) => [referenceOf(object)]);
    for (const after of informer.all('MongoDB')) this.#update({ before: null, after });
    informer.onChange((change) => this.#update(change));
  }

  /** `visible` is undefined for a caller who may read every namespace. */
  page(query: FleetQuery, visible: readonly string[] | undefined): FleetPage {
    this.#sorted ??= [...this.#entries.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
    const words = query.search.toLowerCase().split(/\s+/);
    const namespaces = new Set<string>();
    const groups = new Map(HEALTH_LEVELS.map((level) => [level, [] as FleetRow[]]));
    for (const { row, searchText } of this.#sorted) {
      if (visible?.includes(row.namespace) === false) continue;
      namespaces.add(row.namespace);
      if ((query.namespace ?? row.namespace) !== row.namespace || (query.type ?? row.type) !== row.type)
        continue;
      if (words.every((word) => searchText.includes(word))) groups.get(row.health)?.push(row);
    }
    const matches = [...groups].flatMap(([level, rows]) =>
      (query.health ?? level) === level
        ? [...rows.filter(leadsLevel), ...rows.filter((row) => !leadsLevel(row))]
        : [],
    );
    return {
      items: matches.slice(query.offset, query.offset + query.limit),
      total: matches.length,
      counts: Object.fromEntries(
        [...groups].map(([level, rows]) => [level, rows.length]),
      ) as FleetPage['counts'],
      namespaces: [...namespaces].sort(),
    };
  }

  /** The objects of any namespace that refer to a database, newest first. */
  related(kind: string, namespace: string, name: string): readonly Related[] {
    return this.#related
      .group(`${kind}/${namespace}/${name}`)
      .sort((a, b) => b.metadata.creationTimestamp.localeCompare(a.metadata.creationTimestamp));
  }

  #update({ before, after }: ObjectChanged): void {
    const object = after ?? before;
    if (object?.kind !== 'MongoDB') return;
    const { uid } = object.metadata;
    const known = this.#entries.get(uid);
    if (after === null || known === undefined) this.#sorted = null;
    if (after === null) this.#entries.delete(uid);
    else this.#entries.set(uid, Object.assign(known ?? {}, entryOf(after)));
  }
}

function referenceOf({ kind, metadata, spec }: Related): string {
  const { name, namespace } = { namespace: undefined, ...spec.mongodbResourceRef };
  return `${kind}/${namespace || metadata.namespace}/${name}`;
}

function entryOf(object: StoredObject): Entry {
  // A status that another version stored may have another shape.
  const status = knownStatus(object.status) ?? undefined;
  const row = fleetRow({ ...object, status } as unknown as MongoDB);
  const words = [
    `${row.namespace}/${row.name}`,
    row.version,
    ...Object.entries(object.metadata.labels).map(([name, value]) => `${name}=${value}`),
    ...(status?.members ?? []).map((member) => member.hostName),
  ];
  return { key: `${row.name} ${row.namespace}`, row, searchText: words.join(' ').toLowerCase() };
}

function fleetRow(database: MongoDB): FleetRow {
  const { metadata, spec, status } = database;
  const summary = withoutHostNotes(database, summarize(database));
  return {
    namespace: metadata.namespace,
    name: metadata.name,
    type: spec.type,
    platform: spec.platform,
    version: status?.version ?? spec.version,
    ...(status?.newerVersion && { newerVersion: status.newerVersion }),
    ...(status?.advisories && {
      advisories: status.advisories.count,
      criticalAdvisories: status.advisories.critical.length,
    }),
    ...(status?.endOfSupport && { endOfSupport: status.endOfSupport }),
    phase: status?.phase ?? 'Pending',
    label: summary.label,
    warnings: summary.warnings.length,
    ...levelOf(database, summary),
    readyMembers: status?.readyMembers ?? 0,
    totalMembers: status?.totalMembers ?? 0,
    lastBackup: lastBackupTime(status ?? {}) ?? null,
    ...(!isWatched(database) && { protection: protectionOf(status) }),
  };
}
