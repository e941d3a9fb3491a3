/** The agent's durable record of host operations. */
import { basename } from 'node:path';
import type { Millis } from '../../../base/units.ts';
import type { HostOperation } from '../../../channel/agents.ts';
import type { OperationFacts } from '../../../protocol/facts.ts';
import { PUBLIC } from '../../../system/files.ts';
import type { Layout } from '../../core/layout.ts';
import { OPERATIONS_KEPT } from '../../core/limits.ts';
import type { JobRecords } from '../../jobs/runner.ts';
import { jobStore } from '../../jobs/store.ts';

export interface Entry {
  readonly operation: HostOperation;
  readonly facts: OperationFacts;
  readonly startedAt: Millis;
  /** Chosen before anything is created, so that a second attempt creates the same things. */
  readonly place: Place | null;
}

export interface Place {
  readonly serviceId: string;
  readonly volumeId: string;
  readonly port: number;
}

export type OperationJournal = JobRecords<Entry>;

/** Keeps one file per operation, and drops the oldest finished ones. */
export function openJournal(layout: Layout): OperationJournal {
  const { entries, load, save, forget } = jobStore<Entry>(layout.operations, {
    idOf: ({ operation }) => operation.id,
    fileName: (id) => basename(layout.operation(id), '.json'),
    parse: (stored) => (stored?.operation?.id ? stored : null),
    serialize: (entry) => entry,
    mode: PUBLIC,
    // If a power cut loses the outcome, the operation runs again and finds everything done.
    synced: ({ facts }) => (facts.kind === 'running' ? 'file and name' : 'file'),
  });
  const prune = (): void => {
    const ended = [...entries.values()].filter((entry) => entry.facts.kind !== 'running');
    for (const { operation } of ended.sort((a, b) => a.startedAt - b.startedAt).slice(0, -OPERATIONS_KEPT))
      forget(operation.id);
  };
  load();
  prune();
  return {
    entries,
    save: (entry) => {
      save(entry);
      if (entries.size > OPERATIONS_KEPT * 1.2) prune();
    },
  };
}
