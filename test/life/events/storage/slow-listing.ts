/** Delays the listings of a replica set's whole archive, as many delete markers do. Uploads must not wait for them. */

import { SECOND } from '../../../../src/base/units.ts';
import { type Fault, isOnS3 } from '../../event.ts';

export default {
  needs: isOnS3,
  allows: 'none',
  cause({ site, period, shape }) {
    // Another event may replace the primary, whose successor reports its ranges only after a listing.
    if (!period.isAlone && !shape.offsite) period.faults.push('delay');
    return site.bucket.treat(80 * SECOND, ({ searchParams }) =>
      /\/oplog\/[^/]+\/$/.test(searchParams.get('prefix') ?? '') ? 100 * SECOND : 0,
    );
  },
} satisfies Fault;
