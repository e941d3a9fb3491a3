/** The agent's durable record of host operations. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Millis } from '../../../base/units.ts';
import type { HostOperation } from '../../../channel/agents.ts';
import type { OperationFacts } from '../../../protocol/facts.ts';
import { PUBLIC, readJson, removeQuietly, writeJson } from '../../../system/files.ts';
import type { Layout } from '../../core/layout.ts';
import { OPERATIONS_KEPT } from '../../core/limits.ts';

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

export interface OperationJournal {
  /** By operation id. An entry that is set here directly does not survive a restart. */
  readonly entries: Map<string, Entry>;
  save(entry: Entry): void;
}

/** Keeps one file per operation, and drops the oldest finished ones. */
export function openJournal(layout: Layout): OperationJournal {
  const entries = new Map<string, Entry>();
  for (const name of readdirSync(layout.operations)) {
    const entry = readJson(join(layout.operations, name)) as Entry | null;
    if (entry?.operation?.id) entries.set(entry.operation.id, entry);
  }
  const prune = (): void => {
    const ended = [...entries.values()].filter((entry) => entry.facts.kind !== 'running');
    for (const { operation } of ended.sort((a, b) => a.startedAt - b.startedAt).slice(0, -OPERATIONS_KEPT)) {
      entries.delete(operation.id);
      removeQuietly(layout.operation(operation.id));
    }
  };
  prune();
  return {
    entries,
    save: (entry) => {
      // If a power cut loses the outcome, the operation runs again and finds everything done.
      const synced = entry.facts.kind === 'running' ? 'file and name' : 'file';
      writeJson(layout.operation(entry.operation.id), entry, PUBLIC, synced);
      entries.set(entry.operation.id, entry);
      if (entries.size > OPERATIONS_KEPT * 1.2) prune();
    },
  };
}
