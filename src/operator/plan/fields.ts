/** What the StatefulSet needs of the shared reading of mongodb.com/v1. */
export { RESERVED_STATEFULSET_FIELDS } from '../../model/convert/fieldTable.ts';
export { ABSENT_CONTAINERS } from '../../model/convert/kubernetesRules.ts';
