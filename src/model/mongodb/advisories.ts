/** The critical advisories of MongoDB that Belay's own step-downs can trigger. */
import { compareVersions, seriesOf } from './series.ts';

export interface Advisory {
  readonly id: string;
  readonly risk: string;
  /** The first release of the series that is not affected. */
  readonly fixedIn: string;
}

const SHARDED: readonly Advisory[] = ['7.0.45', '8.0.34', '8.3.13'].map((fixedIn) => ({
  id: 'SERVER-131805',
  risk: 'a collection that is renamed into another database during a step-down can be lost',
  fixedIn,
}));

/** A Percona release has the faults of the Community release in its name. */
export const advisoriesFor = (version: string, sharded: boolean): readonly Advisory[] =>
  (sharded ? SHARDED : []).filter(
    ({ fixedIn }) => seriesOf(fixedIn) === seriesOf(version) && compareVersions(version, fixedIn) < 0,
  );
