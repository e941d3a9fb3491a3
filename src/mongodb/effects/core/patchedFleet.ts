/** Collects `status.patch.trial` of all databases, including those that other control planes reconcile. */
import { equalValues } from '../../../base/equal.ts';
import { type Informer, isChangeOf } from '../../../engine/informer.ts';
import { decisiveTrials } from '../../plan/patches/trial.ts';
import type { FleetTrial, PatchedFleet } from '../../plan/patches/types.ts';

export class PatchedFleetIndex {
  readonly #informer: Informer;
  /** Null if it must be read again. */
  #fleet: PatchedFleet | null = null;

  constructor(informer: Informer) {
    this.#informer = informer;
    informer.onChange((change) => {
      if (
        isChangeOf(change, 'MongoDB') &&
        !equalValues(change.before?.status?.patch, change.after?.status?.patch)
      )
        this.#fleet = null;
    });
  }

  get fleet(): PatchedFleet {
    this.#fleet ??= this.#read();
    return this.#fleet;
  }

  #read(): PatchedFleet {
    const databases = this.#informer.all('MongoDB').filter(({ status }) => status?.patch !== undefined);
    const trials = databases.flatMap(({ metadata: { namespace, name }, status }): readonly FleetTrial[] => {
      const trial = status?.patch?.trial;
      if (trial === undefined) return [];
      return [{ ...trial, namespace, name, since: trial.since === undefined ? 0 : Date.parse(trial.since) }];
    });
    return { size: databases.length, trials: decisiveTrials(trials) };
  }
}
