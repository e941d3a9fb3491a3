/** Resets every connection to the bucket. */

import { MINUTE } from '../../../../src/base/units.ts';
import { type Fault, isOnS3 } from '../../event.ts';

export default {
  needs: isOnS3,
  allows: 'delay',
  cause: ({ site }) => site.bucket.treat(MINUTE, () => 'reset'),
} satisfies Fault;
