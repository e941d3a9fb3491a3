/** The MongoDB builds that a scenario runs. */
import {
  MONGODB_6,
  MONGODB_6_EARLIER,
  MONGODB_6_OLDEST,
  MONGODB_7,
  MONGODB_8,
  MONGODB_8_3,
} from '../../support/mongodb.ts';
import type { Shape } from '../event.ts';

export const VERSIONS = { '6.0': MONGODB_6, '7.0': MONGODB_7, '8.0': MONGODB_8 } as const;

export const ALL_BUILDS: readonly string[] = [
  MONGODB_6_OLDEST,
  MONGODB_6_EARLIER,
  ...Object.values(VERSIONS),
  MONGODB_8_3,
];

export const buildsFor = ({ series, ownerMembers }: Shape): readonly string[] => [
  ...new Set([VERSIONS[series], MONGODB_7, MONGODB_8]),
  ...(series === '6.0' && ownerMembers === undefined ? [MONGODB_6_EARLIER] : []),
];

export const nextSeries = ({ series }: Shape): Shape['series'] => (series === '6.0' ? '7.0' : '8.0');
