/** Cancellations. An Operation is created and read like any other object. */

import { objectOf } from './objects.ts';
import { routes } from './route.ts';

export const OPERATIONS = routes('Operation', {
  cancelOperation: {
    route: 'POST namespaces/{ns}/operations/{name}/cancel',
    summary: 'Cancel an unfinished operation at the next safe point',
    loses: [],
    role: 'operator',
    responses: { 202: ['Cancellation requested', objectOf('Operation')] },
  },
  cancelBackup: {
    route: 'POST namespaces/{ns}/backups/{name}/cancel',
    summary: 'Cancel a queued or running backup',
    loses: [],
    role: 'operator',
    tag: 'Backup',
    responses: { 202: ['It will stop', objectOf('Backup')] },
  },
  cancelRehearsal: {
    route: 'POST namespaces/{ns}/rehearsals/{name}/cancel',
    summary: 'Cancel a queued or running rehearsal',
    loses: [],
    role: 'operator',
    tag: 'Rehearsal',
    responses: { 202: ['It will stop', objectOf('Rehearsal')] },
  },
});
