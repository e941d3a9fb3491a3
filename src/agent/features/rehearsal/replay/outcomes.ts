/** What each run observed, stored in the job's directory. All lists have the order of the samples. */
import { join } from 'node:path';
import type { Millis } from '../../../../base/units.ts';
import type { Measurement, UncomparedReason } from '../../../../model/kinds/rehearsalReport.ts';
import { derivedWrite, PRIVATE, readJson } from '../../../../system/files.ts';
import { digestOf, type Sample } from '../sampling/samples.ts';
import type { Digests } from './digest.ts';
import type { Traits } from './prepare.ts';

export const BEFORE = 'before';

export interface Completed {
  readonly kind: 'completed';
  readonly result: Digests;
  /** The result of the reference form, if it ran. */
  readonly reference?: Digests;
  readonly documents: number;
  /** Absent if the profiler did not record the command. */
  readonly work?: Work;
  readonly millis: Millis;
}

export interface Work {
  readonly docsExamined: number;
  readonly keysExamined: number;
  /** Index keys inserted and deleted. */
  readonly keysWritten?: number;
  readonly plan: string;
  readonly sortsInMemory: boolean;
}

export type Outcome =
  | Completed
  | { readonly kind: 'failed'; readonly error: NonNullable<Measurement['error']> }
  | { readonly kind: 'timedOut'; readonly millis: Millis }
  | { readonly kind: 'skipped'; readonly reason: UncomparedReason };

/** A sample's two runs before the change. */
export interface Baseline extends Pick<Sample, 'namespace' | 'operation' | 'shape' | 'variant' | 'matched'> {
  /** Null if the sample cannot be replayed. */
  readonly traits: Traits | null;
  readonly first: Outcome;
  readonly second: Outcome;
}

export const sameDigests = (a: Digests, b: Digests): boolean =>
  a.content === b.content && a.sequence === b.sequence;

const pathOf = (directory: string, run: string): string => join(directory, `outcomes-${digestOf(run)}.json`);

export function writeRun(directory: string, run: string, outcomes: readonly (Baseline | Outcome)[]): void {
  derivedWrite(pathOf(directory, run), JSON.stringify(outcomes), PRIVATE);
}

function read(directory: string, run: string): unknown {
  const outcomes = readJson(pathOf(directory, run));
  if (!Array.isArray(outcomes)) throw new Error(`the samples have not been replayed for "${run}"`);
  return outcomes;
}

export const readBaselines = (directory: string): readonly Baseline[] =>
  read(directory, BEFORE) as Baseline[];
export const readRun = (directory: string, run: string): readonly Outcome[] =>
  read(directory, run) as Outcome[];
