/** Short names for the types of responses. */
import type { Reply } from '../../api/client.ts';
import type { ApiObject } from '../../api/objects.ts';

export type MongoDB = ApiObject<'MongoDB'>;
export type MongoDBUser = ApiObject<'MongoDBUser'>;
export type Backup = ApiObject<'Backup'>;
export type BackupStorage = ApiObject<'BackupStorage'>;
export type Restore = ApiObject<'Restore'>;
export type RestoreDrill = ApiObject<'RestoreDrill'>;
export type Rehearsal = ApiObject<'Rehearsal'>;
export type Operation = ApiObject<'Operation'>;
export type Host = ApiObject<'Host'>;
export type ObjectName = Pick<ApiObject['metadata'], 'namespace' | 'name'>;
export type JournalEntry = Reply<'GET namespaces/{ns}/mongodb/{name}/operations'>['items'][number];
