/** Delays every request by a second. */

import { SECOND } from '../../../../src/base/units.ts';
import { type Fault, isOnS3 } from '../../event.ts';

export default {
  needs: isOnS3,
  allows: 'delay',
  cause: ({ site }) => site.bucket.treat(45 * SECOND, () => SECOND),
} satisfies Fault;
