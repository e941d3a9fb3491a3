/** Handlers and authorization for YDB's maintenance, auth and CMS services. */

import { create, type DescMessage, type Message, type MessageInitShape } from '@bufbuild/protobuf';
import { type Any, anyPack, timestampFromMs } from '@bufbuild/protobuf/wkt';
import type { ServerUnaryCall, sendUnaryData, UntypedServiceImplementation } from '@grpc/grpc-js';
import { asBelayError, BelayError } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import {
  type Action,
  BELAY_BEHAVIOUR,
  type Compat,
  type Entry,
  type TaskOptions,
  type TaskReply,
  type TaskStatus,
} from '../../maintenance/availability/index.ts';
import { listAt, mapAt, textAt } from '../../model/schema/paths.ts';
import { allows, type Identity, includesRole, type Role, requireRole } from '../../security/grants.ts';
import type { AuditEntry, AuditLog } from '../auth/auditLog.ts';
import { visibleNodes } from '../auth/visibleNodes.ts';
import { type CallScope, databaseOf, resolveScope, type ScopeDeps } from './callScope.ts';
import { BadAction, groupsOf, type NodeIds, nodeMessage, optionsOf, taskOf, timesOf } from './convert.ts';
import { type LoginRequest, LoginResultSchema } from './gen/auth_pb.js';
import { ListDatabasesResultSchema } from './gen/cms_pb.js';
import { type WhoAmIRequest, WhoAmIResultSchema } from './gen/discovery_pb.js';
import {
  type CompleteActionRequest,
  type CreateMaintenanceTaskRequest,
  type DropMaintenanceTaskRequest,
  type GetMaintenanceTaskRequest,
  GetMaintenanceTaskResultSchema,
  ListClusterNodesResultSchema,
  type ListMaintenanceTasksRequest,
  ListMaintenanceTasksResultSchema,
  MaintenanceTaskResultSchema,
  ManageActionResultSchema,
  type RefreshMaintenanceTaskRequest,
} from './gen/maintenance_pb.js';
import { type Operation, OperationSchema, StatusCode } from './gen/operation_pb.js';
import { type MemberOptions, memberTask, presenter } from './members.ts';

export interface ServiceDeps extends ScopeDeps, MemberOptions {
  /** Throws `TokenUnknown`, `TokenExpired`. */
  readonly authenticate: (token: string) => Promise<Identity>;
  readonly log: Log;
  readonly audit?: AuditLog;
  readonly compat?: Compat;
  /** Additional task options. */
  readonly tasks?: TaskOptions;
}

/** Reported in the operation status, not as a gRPC error. */
class Unauthorized extends Error {}

/** Errors carry a result too, because clients unpack it first. */
interface Outcome {
  readonly status: TaskStatus;
  readonly issues: readonly string[];
  readonly result: Any | null;
  /** The tasks to record in the audit log if the call succeeded. */
  readonly changed?: readonly string[];
}
type Call<Request extends Message> = ServerUnaryCall<Request, { operation: Operation }>;
/** The placeholder result of a failed call, which identifies the task. */
type Fallback<Request> = (request: Request) => Any | null;
type Handler<Request extends Message> = (call: Call<Request>, caller: Identity) => Promise<Outcome>;

const TICKET = 'x-ydb-auth-ticket';
/** YDB's issue severity for errors. */
const ERROR_SEVERITY = 1;

const packed = <Desc extends DescMessage>(schema: Desc, value: MessageInitShape<Desc>): Any =>
  anyPack(schema, create(schema, value));

const success = (result: Any): Outcome => ({ status: 'SUCCESS', issues: [], result });

/** All calls of the maintenance service. */
export function maintenanceService(deps: ServiceDeps): UntypedServiceImplementation {
  const { compat = BELAY_BEHAVIOUR } = deps;
  const options = (): TaskOptions => ({ ...deps.tasks, compat });
  const answer = (reply: TaskReply, numbers: NodeIds): Outcome => ({
    ...reply,
    result: packed(MaintenanceTaskResultSchema, {
      taskUid: reply.uid,
      actionGroupStates: groupsOf(reply, numbers),
      ...timesOf(reply),
      ...(reply.retryAfter === null || reply.granted === true
        ? {}
        : { retryAfter: timestampFromMs(reply.retryAfter) }),
    }),
  });
  const empty = (taskUid: string): Any => packed(MaintenanceTaskResultSchema, { taskUid });
  /** A task outside the call's scope is reported as not found. */
  const scopeOfTask = async (
    call: Parameters<typeof resolveScope>[1],
    caller: Identity,
    uid: string,
  ): Promise<CallScope> => {
    const callScope = await resolveScope(deps, call, caller);
    const entry = await deps.maintenance.find(uid);
    const foreign = entry === null ? null : await callScope.foreign(actionsOf(entry));
    if (foreign === null) return callScope;
    throw new BadAction(`Task not found: ${uid} is about ${foreign}, not about ${callScope.name}`);
  };
  return {
    listClusterNodes: handler(
      deps,
      'any',
      () => packed(ListClusterNodesResultSchema, {}),
      async (call, caller) => {
        const { numbers, views } = await resolveScope(deps, call, caller);
        const present = presenter(deps);
        const nodes = (await views()).map((v) =>
          nodeMessage(present(v.node), v.state, numbers.idOf(v.node.key) ?? 0),
        );
        return success(packed(ListClusterNodesResultSchema, { nodes }));
      },
    ),
    createMaintenanceTask: handler<CreateMaintenanceTaskRequest>(
      deps,
      'operator',
      ({ taskOptions }) => empty(taskOptions?.taskUid ?? ''),
      async (call, caller) => {
        const { numbers, foreign, name, views } = await resolveScope(deps, call, caller);
        const asked = taskOf(call.request, caller.name, numbers);
        const members = numbers.topology === undefined ? (await views()).map(({ node }) => node) : null;
        const task = members === null ? asked : memberTask(asked, members, deps);
        const other = await foreign(task.groups.flat());
        if (other !== null) throw new BadAction(`${other} is not in ${name}`);
        const reply = await deps.maintenance.create(task, numbers.topology, options());
        return { ...answer(reply, numbers), changed: call.request.taskOptions?.dryRun ? [] : [reply.uid] };
      },
    ),
    refreshMaintenanceTask: handler<RefreshMaintenanceTaskRequest>(
      deps,
      'operator',
      ({ taskUid }) => empty(taskUid),
      async (call, caller) => {
        const { numbers, foreign } = await scopeOfTask(call, caller, call.request.taskUid);
        // ydbops retries a failed payload only if a refresh offers its action again, and it never gives up refreshing.
        const expired = await deps.maintenance.expiredTask(call.request.taskUid);
        if (expired?.owner === caller.name && (await foreign(expired.groups.flat())) === null) {
          const reply = await deps.maintenance.create(expired, numbers.topology, options());
          return { ...answer(reply, numbers), changed: [reply.uid] };
        }
        const pending = (await deps.maintenance.find(call.request.taskUid))?.pending.length;
        const reply = await deps.maintenance.refresh(call.request.taskUid);
        return {
          ...answer(reply, numbers),
          changed: reply.entry?.pending.length === pending ? [] : [reply.uid],
        };
      },
    ),
    getMaintenanceTask: handler<GetMaintenanceTaskRequest>(
      deps,
      'viewer',
      ({ taskUid }) => packed(GetMaintenanceTaskResultSchema, { taskOptions: { taskUid } }),
      async (call, caller) => {
        const { numbers } = await scopeOfTask(call, caller, call.request.taskUid);
        const reply = await deps.maintenance.get(call.request.taskUid);
        const result = packed(GetMaintenanceTaskResultSchema, {
          taskOptions: optionsOf(reply, compat.getForgetsOptions),
          actionGroupStates: groupsOf(reply, numbers),
          ...timesOf(reply),
        });
        return { ...reply, result };
      },
    ),
    listMaintenanceTasks: handler<ListMaintenanceTasksRequest>(
      deps,
      'viewer',
      () => packed(ListMaintenanceTasksResultSchema, {}),
      async (call, caller) => {
        const { foreign } = await resolveScope(deps, call, caller);
        const tasksUids: string[] = [];
        for (const uid of await deps.maintenance.list(call.request.user ?? '')) {
          const entry = await deps.maintenance.find(uid);
          if (entry !== null && (await foreign(actionsOf(entry))) === null) tasksUids.push(uid);
        }
        return success(packed(ListMaintenanceTasksResultSchema, { tasksUids }));
      },
    ),
    dropMaintenanceTask: handler<DropMaintenanceTaskRequest>(
      deps,
      'operator',
      () => null,
      async (call, caller) => {
        await scopeOfTask(call, caller, call.request.taskUid);
        const reply = await deps.maintenance.drop(call.request.taskUid, options(), caller.name);
        return { ...reply, result: null, changed: [call.request.taskUid] };
      },
    ),
    completeAction: handler<CompleteActionRequest>(
      deps,
      'operator',
      ({ actionUids }) =>
        packed(ManageActionResultSchema, {
          actionStatuses: actionUids.map((actionUid) => ({ actionUid, status: StatusCode.BAD_REQUEST })),
        }),
      async (call, caller) => {
        const { actionUids } = call.request;
        for (const uid of new Set(actionUids.map(({ taskUid }) => taskUid)))
          await scopeOfTask(call, caller, uid);
        // ydbops refreshes forever if it cannot complete its last action, even one whose lock has expired.
        const refs = actionUids.map(({ actionId: id, taskUid: task }) =>
          task === '' || compat.completeIgnoresTask ? { id } : { id, task, mayHaveEnded: true },
        );
        const reply = await deps.maintenance.complete(refs, caller.name);
        const actionStatuses = reply.actions.map(({ id, task, status }) => ({
          actionUid: { taskUid: task, actionId: id },
          status: StatusCode[status],
        }));
        const changed = reply.actions.flatMap(({ task, status }) => (status === 'SUCCESS' ? [task] : []));
        return { ...reply, result: packed(ManageActionResultSchema, { actionStatuses }), changed };
      },
    ),
  };
}

/** Login: the password is an API token, which is returned as the session token. */
export const authService = (deps: ServiceDeps): UntypedServiceImplementation => ({
  login: unary<LoginRequest>(
    deps,
    () => packed(LoginResultSchema, {}),
    async (call) => {
      const { user, password } = call.request;
      const caller = await authenticated(deps, call, password.trim());
      if (user !== caller.name)
        throw new Unauthorized(`Invalid user or password: the password is the API token of that name`);
      await deps.audit?.record(auditEntry(call, { type: 'sign-in' }));
      return success(packed(LoginResultSchema, { token: password.trim() }));
    },
  ),
});

export const discoveryService = (deps: ServiceDeps): UntypedServiceImplementation => ({
  whoAmI: handler<WhoAmIRequest>(
    deps,
    'any',
    () => packed(WhoAmIResultSchema, {}),
    async (call, caller) => {
      const manages = allows(caller, 'operator', null);
      const me = {
        user: caller.name,
        groups: call.request.includeGroups ? [caller.role] : [],
        isAdministrationAllowed: manages,
        isMonitoringAllowed: manages,
        isViewerAllowed: true,
        isDatabaseAllowed: true,
      };
      return success(packed(WhoAmIResultSchema, me));
    },
  ),
});

/** Databases: tenants of the topology, or the managed ones. */
export const cmsService = (deps: ServiceDeps): UntypedServiceImplementation => ({
  listDatabases: handler(
    deps,
    'any',
    () => packed(ListDatabasesResultSchema, {}),
    async (call, caller) => {
      const { numbers, views } = await resolveScope(deps, call, caller);
      // ydbops, which names no database, reports success for a listed tenant without nodes.
      const present = presenter(deps);
      const names =
        numbers.topology === undefined && databaseOf(call) !== ''
          ? visibleNodes(caller, await deps.maintenance.nodes()).flatMap(({ node }) =>
              node.id === undefined ? [`/${node.cluster}`] : [],
            )
          : (await views()).flatMap(({ node }) => present(node).tenant ?? []);
      return success(packed(ListDatabasesResultSchema, { paths: [...new Set(names)] }));
    },
  ),
});

const actionsOf = ({ held, pending }: Entry): readonly Action[] =>
  [...held, ...pending].map(({ action }) => action);

// ── one call ───────────────────────────────────────────────────────────────────────────────────────────────────────

const callers = new WeakMap<object, Identity>();

function auditEntry(call: Call<Message>, entry: Pick<AuditEntry, 'type' | 'target' | 'detail'>): AuditEntry {
  const caller = callers.get(call);
  return {
    api: 'grpc',
    actor: caller?.name ?? null,
    credential: caller?.id,
    address: call.getPeer().replace(/:\d+$/, ''),
    action: call.getPath().replace(/.*\//, ''),
    ...entry,
  };
}

/** Records one entry per changed task. The first commits with the change. */
async function audited(log: AuditLog, call: Call<Message>, work: () => Promise<Outcome>): Promise<Outcome> {
  const { request } = call;
  const base = auditEntry(call, { type: 'change' });
  const about = (uid = ''): AuditEntry => ({ ...base, target: `MaintenanceTask/${uid}` });
  const [named] = [request, mapAt(request, 'taskOptions'), ...listAt(request, 'actionUids')].flatMap(
    (part) => textAt(part, 'taskUid') ?? [],
  );
  const pending = log.begin(() => about(named), base.action === 'RefreshMaintenanceTask');
  const done = await pending.during(work);
  const changed = done.status === 'SUCCESS' ? [...new Set(done.changed)] : [];
  for (const [index, uid] of changed.entries())
    await log.record(about(uid), index === 0 ? pending : undefined);
  return done;
}

/** Requires the role for the whole installation. `any` admits every token, and the handler filters by namespace. */
function handler<Request extends Message>(
  deps: ServiceDeps,
  role: Role | 'any',
  fallback: Fallback<Request>,
  work: Handler<Request>,
): (call: Call<Request>, done: sendUnaryData<{ operation: Operation }>) => void {
  return unary<Request>(deps, fallback, async (call) => {
    const [ticket] = call.metadata.get(TICKET);
    if (ticket === undefined) throw new Unauthorized(`Access denied: no token in ${TICKET}`);
    const caller = await authenticated(deps, call, String(ticket));
    if (role === 'any') return work(call, caller);
    if (!includesRole(caller.role, role))
      throw new Unauthorized(
        `Access denied: '${caller.name}' has role ${caller.role}, but ${role} is required`,
      );
    requireRole(caller, role, null, 'maintenance tasks lock hosts that namespaces share');
    return role === 'viewer' || deps.audit === undefined
      ? work(call, caller)
      : audited(deps.audit, call, () => work(call, caller));
  });
}

async function authenticated(deps: ServiceDeps, call: Call<Message>, token: string): Promise<Identity> {
  try {
    const caller = await deps.authenticate(token.replace(/^Bearer /i, ''));
    callers.set(call, caller);
    return caller;
  } catch (failure) {
    const { code, message } = asBelayError(failure);
    if (code.startsWith('Token')) throw new Unauthorized(`Access denied: ${message}`);
    throw failure;
  }
}

function unary<Request extends Message>(
  deps: ServiceDeps,
  fallback: Fallback<Request>,
  work: (call: Call<Request>) => Promise<Outcome>,
): (call: Call<Request>, done: sendUnaryData<{ operation: Operation }>) => void {
  return (call, done) => {
    work(call).then(
      ({ status, issues, result }) =>
        done(null, { operation: operationOf(StatusCode[status], issues, result) }),
      async (failure) => {
        const operation = failedOperation(deps, failure, fallback(call.request));
        if (operation.status === StatusCode.UNAUTHORIZED) {
          const reason = operation.issues[0]?.message;
          deps.log.warn('maintenance call denied', { method: call.getPath(), peer: call.getPeer(), reason });
          await deps.audit?.record(auditEntry(call, { type: 'denial', detail: reason }));
        }
        done(null, { operation });
      },
    );
  };
}

function failedOperation(deps: ServiceDeps, failure: unknown, fallback: Any | null): Operation {
  if (failure instanceof Unauthorized)
    return operationOf(StatusCode.UNAUTHORIZED, [failure.message], fallback);
  if (failure instanceof BadAction) return operationOf(StatusCode.BAD_REQUEST, [failure.message], fallback);
  const { retry, message, code } = asBelayError(failure);
  if (code === 'Forbidden')
    return operationOf(StatusCode.UNAUTHORIZED, [`Access denied: ${message}`], fallback);
  deps.log.warn('a maintenance call failed', { code, message });
  const status =
    failure instanceof BelayError && retry !== 'never' ? StatusCode.UNAVAILABLE : StatusCode.INTERNAL_ERROR;
  return operationOf(status, [`${code}: ${message}`], fallback);
}

const operationOf = (status: number, issues: readonly string[], result: Any | null): Operation =>
  create(OperationSchema, {
    ready: true,
    status,
    issues: issues.map((message) => ({ message, severity: ERROR_SEVERITY })),
    ...(result === null ? {} : { result }),
  });
