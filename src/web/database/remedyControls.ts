/** The control that carries out each action of a remedy. */
import type { ProductionFinding } from '../../api/production.ts';
import type { NextStep } from '../../model/display/summary.ts';
import type { Remedy } from '../../model/remedies/remedy.ts';
import { at, call } from '../api/client.ts';
import type { ObjectName } from '../api/types.ts';
import { databaseUrl } from '../ui/format.ts';

/** A remedy of the status, or a fix of the production checklist. */
export type Step = NextStep & Partial<ProductionFinding['remedy']>;

export type Control = {
  readonly title: string;
  /** `edit` excludes a database that Kubernetes manages. `installation` is the operator role in all namespaces, and `admin` the admin role there. */
  readonly needs: 'operate' | 'edit' | 'installation' | 'admin';
} & (
  | { readonly kind: 'Link'; readonly href: string }
  | { readonly kind: 'Operation' | 'Restore'; readonly spec: object }
  | { readonly kind: 'Patch'; readonly patch: object }
  /** It has no plan, so a dialog repeats the remedy. */
  | { readonly kind: 'Request'; readonly send: () => Promise<unknown> }
  | { readonly kind: 'Backup' | 'Storage' | 'Drill' | 'Deletion' | 'CaRotation' | 'Failover' }
);

type Needs = Control['needs'];
type Maker = (step: Step, database: ObjectName) => Control;

const operation = (title: string, spec: object, needs: Needs = 'operate'): Control => ({
  kind: 'Operation',
  title,
  spec,
  needs,
});
const simple =
  (title: string, needs?: Needs): Maker =>
  ({ action }) =>
    operation(title, { type: action }, needs);
const onMember =
  (type: string): Maker =>
  ({ member }) =>
    operation(`${type} ${member}`, { type, member }, 'edit');
const link = (title: string, href: string, needs: Needs): Control => ({ kind: 'Link', title, href, needs });
const request = (title: string, needs: Needs, send: () => Promise<unknown>): Control => ({
  kind: 'Request',
  title,
  needs,
  send,
});
const named = ({ namespace }: ObjectName, name = ''): ReturnType<typeof at> => at({ namespace, name });
const ofHost = (name = ''): ReturnType<typeof at> => at({ namespace: 'default', name });

const storages = (title: string, { namespace }: ObjectName): Control =>
  link(title, `/storages?namespace=${namespace}`, 'edit');

const editSpec: Maker = ({ field, patch, storage }, database) => {
  if (field === 'spec.maintenance.acknowledgedAdvisories')
    return link('Open the advisories', databaseUrl(database, 'advisories'), 'edit');
  if (patch === undefined)
    return storage === undefined
      ? link('Edit the configuration', databaseUrl(database, 'configuration'), 'edit')
      : storages('Open the storages', database);
  const body = JSON.parse(patch);
  return storage === undefined
    ? { kind: 'Patch', title: 'Review the change', patch: body, needs: 'edit' }
    : request(`Change storage ${storage}`, 'edit', () =>
        call('PATCH namespaces/{ns}/backupstorages/{name}', { ...named(database, storage), body }),
      );
};

const readLogs: Maker = ({ member = '', since, until }, database) => {
  const query = new URLSearchParams({ member, ...(since && { since }), ...(until && { until }) });
  return link('Open the log', `${databaseUrl(database, 'logs')}?${query}`, 'operate');
};

type ChecklistAction = 'AddStorage' | 'CloneDatabase' | 'ResetPassword';

/** Null for the actions that need a shell on a host. */
const CONTROLS: Readonly<Record<Remedy['action'] | ChecklistAction, Maker | null>> = {
  Manual: null,
  StartAgent: null,
  TaintNode: null,
  FreeDisk: null,
  InstallVersion: null,
  ForceReconfigManually: null,
  PlanFailover: () => ({ kind: 'Failover', title: 'Plan the failover', needs: 'admin' }),
  RotateCA: () => ({ kind: 'CaRotation', title: 'Rotate the CA', needs: 'admin' }),
  ApproveStorage: ({ storage }, database) =>
    request(`Approve ${storage}`, 'admin', () =>
      call('POST namespaces/{ns}/backupstorages/{name}/approval', named(database, storage)),
    ),
  CloneDatabase: (_, database) => link('Clone it', databaseUrl(database, 'restore'), 'edit'),
  ResetPassword: (_, database) => link('Open the users', databaseUrl(database, 'connect'), 'edit'),
  EditSpec: editSpec,
  ReadLogs: readLogs,
  AddHost: () => link('Open the hosts', '/hosts', 'installation'),
  AddStorage: () => ({ kind: 'Storage', title: 'Add a storage', needs: 'edit' }),
  RestartMembers: ({ member }) =>
    operation(`Restart ${member ?? 'the members'}`, { type: 'Restart', members: member && [member] }),
  ReplaceMember: onMember('Replace'),
  ResyncMember: onMember('Resync'),
  MoveMember: ({ member, avoidHosts, avoidDomains }) =>
    operation(`Move ${member}`, { type: 'Move', member, avoidHosts, avoidDomains }, 'edit'),
  Compact: ({ collection }) =>
    operation('Compact', { type: 'Compact', collections: collection && [collection] }),
  ForceReconfig: () =>
    operation(
      'Force a reconfiguration',
      { type: 'ForceReconfig', acknowledge: 'LoseUnreplicatedWrites' },
      'edit',
    ),
  ForceCutover: () => operation('Force the cutover', { type: 'Cutover', force: true }, 'edit'),
  OverrideWindows: () =>
    operation('Override the windows', { type: 'OverrideWindows', reason: 'apply the pending change' }),
  ResumeExpiry: ({ restore }) => operation('Resume expiry', { type: 'ResumeExpiry', restore }),
  RaiseFCV: simple('Raise the FCV', 'edit'),
  AcceptDataLoss: simple('Accept the loss', 'edit'),
  RetryPatch: simple('Retry the patch'),
  SkipPatch: simple('Skip the patch'),
  RevertPatch: simple('Revert the patch'),
  StartBalancer: simple('Start the balancer'),
  FinishAdoption: simple('Finish the adoption', 'edit'),
  AbortAdoption: simple('Abort the adoption', 'edit'),
  ResumeAdoption: simple('Resume the adoption', 'edit'),
  RestartMigration: simple('Copy again', 'edit'),
  RestoreBackup: ({ backup, time, position }) => ({
    kind: 'Restore',
    title: `Restore ${backup}`,
    spec: { backup, pointInTime: time, oplogPosition: position },
    needs: 'operate',
  }),
  UndoRestore: ({ restore }) => ({
    kind: 'Restore',
    title: `Undo ${restore}`,
    spec: { undo: restore },
    needs: 'operate',
  }),
  CreateBackup: () => ({ kind: 'Backup', title: 'Take a backup', needs: 'operate' }),
  RunDrill: (_, { name }) => ({ kind: 'Drill', title: `Run a drill of ${name}`, needs: 'edit' }),
  DeleteDatabase: () => ({ kind: 'Deletion', title: 'Delete the database', needs: 'edit' }),
  CancelOperation: ({ operation: name }, database) =>
    request(`Cancel ${name}`, 'operate', () =>
      call('POST namespaces/{ns}/operations/{name}/cancel', named(database, name)),
    ),
  CancelBackup: ({ backup }, database) =>
    request(`Cancel ${backup}`, 'operate', () =>
      call('POST namespaces/{ns}/backups/{name}/cancel', named(database, backup)),
    ),
  DeleteRestore: ({ restore }, database) =>
    request(`Delete restore ${restore}`, 'edit', () =>
      call('DELETE namespaces/{ns}/restores/{name}', {
        ...named(database, restore),
        query: { discardUndo: true },
      }),
    ),
  DeclareHostLost: ({ host }) =>
    request(`Declare ${host} lost`, 'installation', () =>
      call('PATCH namespaces/{ns}/hosts/{name}', { ...ofHost(host), body: { spec: { lost: true } } }),
    ),
  DeleteHost: ({ host }) =>
    request(`Delete host ${host}`, 'installation', () =>
      call('DELETE namespaces/{ns}/hosts/{name}', ofHost(host)),
    ),
};

/** Undefined if the remedy needs a shell, or comes from a newer release. */
export const controlOf = (step: Step, database: ObjectName): Control | undefined =>
  CONTROLS[step.action as Remedy['action']]?.(step, database);
