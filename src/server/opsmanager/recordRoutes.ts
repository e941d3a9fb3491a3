/** Exports and imports the recovery record of a project. */
import { z } from 'zod';
import { asBelayError } from '../../base/error.ts';
import { ApiError, parse } from '../features/projects/errors.ts';
import { allowsProject } from '../features/projects/keys.ts';
import { exportRecord, importRecord, openRecord } from './recoveryRecord.ts';
import type { ProjectRoute, PublicCall, PublicRoute } from './route.ts';

export const EXPORT_RECORD_ROUTE: ProjectRoute = {
  method: 'GET',
  path: '/belay/recoveryRecord',
  action: 'exportRecoveryRecord',
  secret: true,
  handle: async ({ deps, project, query }) =>
    (await exportRecord(deps, project, query['known'])) ?? undefined,
};

const bodySchema = z.strictObject({ record: z.string() });

function recordOf({ deps, body }: PublicCall): ReturnType<typeof openRecord> {
  const { record } = parse(bodySchema, body);
  try {
    return openRecord(deps.masterKey, record);
  } catch (error) {
    throw asBelayError(error).code === 'MasterKeyWrong'
      ? new ApiError(400, 'MASTER_KEY_WRONG', 'the recovery record was encrypted with another master key')
      : new ApiError(400, 'INVALID_ATTRIBUTE', 'the recovery record is damaged');
  }
}

export const IMPORT_RECORD_ROUTE: PublicRoute = {
  method: 'POST',
  path: '/belay/recoveryRecords',
  action: 'importRecoveryRecord',
  handle: async (call) => {
    const record = recordOf(call);
    const { id, namespace } = record.project;
    Object.assign(call.audit, { namespace, target: `Project/${id}` });
    if (!allowsProject(call.key, record.project))
      throw new ApiError(
        403,
        'USER_CANNOT_ACCESS_GROUP',
        `API key ${call.key.publicKey} has no access to project ${id}`,
      );
    call.audit.changed = await importRecord(call.deps, record);
    return { id, imported: call.audit.changed };
  },
};
