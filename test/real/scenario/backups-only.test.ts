// @module-tag real-periods
// @module-tag adoption
/** One short scenario of a replica set that Belay only backs up. `npm run life -- --backups-only` plays others. */
import { expect, test } from 'vitest';
import { MINUTE } from '../../../src/base/units.ts';
import { inEnvironment, parseSteps } from '../../life/draw.ts';
import { play } from '../../life/play.ts';
import { isolated } from '../../support/namespaces.ts';

isolated('a scenario on four hosts, with an owner', import.meta.filename, () =>
  test(
    'a snapshot stalls no write of a single member',
    async () => {
      const shape = { ownerMembers: 1, storage: 'disk', series: '7.0' } as const;
      const script = parseSteps(1, 'write-under-lock', shape);
      const { comparedRestores } = await play(inEnvironment(script, 'plain'), { say: console.log });
      expect(comparedRestores).toBe(2);
    },
    20 * MINUTE,
  ),
);
