/** The promise "Selective": a collection restore downloads the whole snapshot only for a known reason. */
import { partialSnapshotProblem } from '../../../src/model/kinds/snapshotRules.ts';
import { Violation } from './violation.ts';

/** `result` is the message of a restore on this build, from a storage that no event has damaged. */
export function checkFallback(result: string, version: string): void {
  const fallback = /fell back to the whole snapshot.*/.exec(result)?.[0];
  if (fallback !== undefined && partialSnapshotProblem(version) === null)
    throw new Violation('Selective', `no event explains why the restore ${fallback}`);
}
