import { seriesOf } from '../../src/model/mongodb/series.ts';

/** The simulated servers have one release series per major version. */
export const majorOf = (version: string): number | undefined =>
  seriesOf(version) === undefined ? undefined : Number.parseInt(version, 10);
