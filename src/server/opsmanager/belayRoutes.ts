/** Serves Belay's additions to the Ops Manager API. */

import { IMPORT_RECORD, PROJECT } from '../../api/opsManager.ts';
import { equalValues } from '../../base/equal.ts';
import { asBelayError } from '../../base/error.ts';
import { warning } from '../../base/findings.ts';
import { definedFields } from '../../base/records.ts';
import { keyOf } from '../../engine/informer.ts';
import {
  PLACEMENT_ANNOTATION,
  RISKS_ANNOTATION,
  risksOf,
  UPGRADE_ANNOTATION,
} from '../../model/kinds/risk.ts';
import { clientCaPem } from '../features/connections/service.ts';
import { ApiError, notFound } from '../features/projects/errors.ts';
import { changeObject } from '../objects/objects.ts';
import { drillStatus } from './backupRoutes.ts';
import { databaseOf } from './objects.ts';
import { cancelJob } from './operationRoutes.ts';
import { otherObjects } from './otherObjects.ts';
import { podAgents } from './podAgents.ts';
import { exportRecord, importRecord, openRecord } from './recoveryRecord.ts';
import {
  authorizeProject,
  type ProjectRoute,
  type PublicCall,
  type PublicRoute,
  serve,
  serveInProject,
} from './route.ts';
import { automationStatus, observeProject } from './status.ts';
import { listContents, resolveDataSource } from './storageContents.ts';

export const BELAY_ROUTES: readonly ProjectRoute[] = serveInProject(PROJECT, {
  cancel: cancelJob,
  getDrillStatus: drillStatus,
  listBackupStorageContents: listContents,
  resolveDataSource,
  getAutomationStatus: async ({ deps, project }) => {
    const observation = await observeProject(deps, project);
    const { database } = observation;
    const status = automationStatus(observation);
    const more = database && {
      risks: risksOf(database.metadata.annotations),
      placement: risksOf(database.metadata.annotations, PLACEMENT_ANNOTATION),
      upgradeRisks: risksOf(database.metadata.annotations, UPGRADE_ANNOTATION),
      otherObjects: otherObjects(deps.informer, database),
      ...definedFields({ caPem: await clientCaPem(deps, database) }),
    };
    const agents = podAgents(deps, project.id, status.belay.binaries);
    return { ...status, belay: { ...status.belay, ...more, agents } };
  },
  discoverReplicaSet: async ({ deps, project, key, body, audit }) => {
    audit.changed = false;
    // The control plane also reaches the servers of other namespaces. The pods make the essential checks themselves.
    if (key.namespaces !== null) {
      const finding = warning(
        'NotDiscovered',
        `the settings of the replica set were not read, because API key ${key.publicKey} is limited to namespaces`,
        'ask an administrator for the resource that belay adopt prints with --kubernetes',
      );
      return { replicaSet: null, document: null, findings: [finding], secrets: [] };
    }
    const { discover } = await import('../features/external/discovery.ts');
    return discover(deps, project.namespace, { ...body, watch: false, kubernetes: true });
  },
  grantDisruption: async ({ deps, project, body, audit }) => {
    const reply = await deps.pods.disruptions.request(await databaseOf(deps.store, project), body);
    const granted = body.pods.filter(({ uid }) => reply.granted.includes(uid));
    audit.changed = granted.length > 0 && !body.dryRun;
    audit.detail = `${body.cause} of ${granted.map(({ hostname }) => hostname).join(', ')}`;
    return reply;
  },
  reportRisks: async ({ deps, project, body, audit }) => {
    const { risks, placement = [] } = body;
    const database = await databaseOf(deps.store, project);
    if (database === null) throw notFound('the deployment');
    await changeObject(deps, keyOf(database), ({ metadata }) => {
      const lists = {
        [RISKS_ANNOTATION]: risks,
        [PLACEMENT_ANNOTATION]: placement,
        [UPGRADE_ANNOTATION]: body.upgradeRisks ?? risksOf(metadata.annotations, UPGRADE_ANNOTATION),
      };
      const annotations = Object.fromEntries([
        ...Object.entries(metadata.annotations).filter(([key]) => !(key in lists)),
        ...Object.entries(lists).flatMap(([key, list]) =>
          list.length > 0 ? [[key, JSON.stringify(list)]] : [],
        ),
      ]);
      audit.changed = !equalValues(annotations, metadata.annotations);
      return audit.changed ? { annotations } : null;
    });
    audit.detail = [...risks, ...placement].map(({ object }) => object).join(', ') || 'none';
  },
  exportRecoveryRecord: async ({ deps, project, query }) =>
    (await exportRecord(deps, project, query['known'])) ?? undefined,
});

function recordOf({ deps }: PublicCall, record: string): ReturnType<typeof openRecord> {
  try {
    return openRecord(deps.masterKey, record);
  } catch (error) {
    throw asBelayError(error).code === 'MasterKeyWrong'
      ? new ApiError(400, 'MASTER_KEY_WRONG', 'the recovery record was encrypted with another master key')
      : new ApiError(400, 'INVALID_ATTRIBUTE', 'the recovery record is damaged');
  }
}

export const IMPORT_RECORD_ROUTE: PublicRoute = serve('importRecoveryRecord', IMPORT_RECORD, async (call) => {
  const record = recordOf(call, call.body.record);
  authorizeProject(call, record.project);
  call.audit.changed = await importRecord(call.deps, record);
  return { id: record.project.id, imported: call.audit.changed };
});
