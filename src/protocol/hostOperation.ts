/** The operations with which an agent creates, changes and deletes runtimes, volumes and routes on its host. */

import type { z } from 'zod';
import { routeFields } from './exposure.ts';
import { serviceSpec } from './goalConfig.ts';
import { volumeDeletionFields } from './integrity.ts';
import { preconditionFields } from './precondition.ts';
import { number, port, text, union } from './schema.ts';

export const hostOperation = union('kind', {
  import: { id: text, spec: serviceSpec },
  deploy: { id: text, serviceId: text, spec: serviceSpec, ...preconditionFields },
  growVolume: { id: text, volumeId: text, clusterUid: text, member: text, sizeBytes: number },
  openRoute: { id: text, serviceId: text, clusterUid: text, ...routeFields, firstPort: port },
  closeRoute: { id: text, serviceId: text, clusterUid: text },
  deleteRuntime: { id: text, serviceId: text, clusterUid: text },
  deleteVolume: { id: text, volumeId: text, clusterUid: text, member: text, ...volumeDeletionFields },
});
export type HostOperation = z.output<typeof hostOperation>;
