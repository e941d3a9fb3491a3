/** What a person or a program can do about a database that is blocked, degraded or at risk. */
import { belay } from '../../base/commandLine.ts';
import { kubectl, kubectlCreate } from './kubectl.ts';

type Action =
  /** Work outside Belay that only the description specifies. */
  | { readonly action: 'Manual' }
  /** With a JSON merge patch of the document, the change is one command. With `storage`, the document is that BackupStorage. */
  | {
      readonly action: 'EditSpec';
      readonly field?: string;
      readonly patch?: object;
      readonly storage?: string;
    }
  | { readonly action: 'StartAgent'; readonly host: string; readonly member?: string }
  /** Only the operator knows the node, so it adds the command. */
  | { readonly action: 'TaintNode' }
  | { readonly action: 'FreeDisk'; readonly host: string }
  | { readonly action: 'AddHost' }
  | { readonly action: 'InstallVersion'; readonly version: string }
  | { readonly action: 'ReadLogs'; readonly member: string; readonly since?: string; readonly until?: string }
  | { readonly action: 'RestartMembers'; readonly member?: string }
  | { readonly action: 'ReplaceMember'; readonly member: string; readonly discardData?: true }
  | { readonly action: 'ResyncMember'; readonly member: string }
  | { readonly action: 'Compact'; readonly collection?: string }
  | { readonly action: 'DeclareHostLost'; readonly host: string; readonly member?: string }
  | { readonly action: 'PlanFailover'; readonly site: string }
  | { readonly action: 'ForceReconfig' }
  /** Belay forces no configuration on a replica set that it shares with external members. */
  | { readonly action: 'ForceReconfigManually' }
  | {
      readonly action: 'RestoreBackup';
      readonly backup: string;
      readonly time?: string;
      readonly position?: string;
    }
  | { readonly action: 'UndoRestore'; readonly restore: string }
  | { readonly action: 'CancelOperation'; readonly operation: string }
  | { readonly action: 'CancelBackup'; readonly backup: string }
  | { readonly action: 'RunDrill'; readonly backup: string }
  | { readonly action: 'RaiseFCV' }
  | {
      readonly action: 'CreateBackup';
      readonly backupType: 'logical' | 'physical' | 'snapshot';
      readonly storage?: string;
    }
  | { readonly action: 'DeleteRestore'; readonly restore: string }
  | { readonly action: 'ResumeExpiry'; readonly restore?: string }
  | { readonly action: 'AcceptDataLoss' }
  | { readonly action: 'RetryPatch' }
  | { readonly action: 'SkipPatch' }
  | { readonly action: 'RevertPatch' }
  | { readonly action: 'RotateCA' }
  | { readonly action: 'ApproveStorage'; readonly storage: string }
  | { readonly action: 'StartBalancer' }
  | { readonly action: 'OverrideWindows' }
  | { readonly action: 'MoveMember'; readonly member: string }
  | { readonly action: 'DeleteHost'; readonly host: string }
  | { readonly action: 'FinishAdoption' }
  | { readonly action: 'AbortAdoption' }
  | { readonly action: 'ResumeAdoption' }
  | { readonly action: 'RestartMigration' }
  | { readonly action: 'ForceCutover' }
  | { readonly action: 'DeleteDatabase'; readonly keepBackups?: boolean; readonly acceptLoss?: 'writes' };

/** The description is an imperative clause that starts with its condition, if any, and contains no command. */
export type Remedy = Action & {
  readonly description: string;
  /** Set if an action that is usually safe can discard writes in this case. */
  readonly losesData?: boolean;
};

/** Ranks the actions by how many acknowledged writes they can discard; 0 for none. */
export const DATA_RISK: Readonly<Record<Remedy['action'], number>> = {
  Manual: 0,
  EditSpec: 0,
  StartAgent: 0,
  TaintNode: 0,
  FreeDisk: 0,
  AddHost: 0,
  InstallVersion: 0,
  ReadLogs: 0,
  RestartMembers: 0,
  ReplaceMember: 0,
  ResyncMember: 0,
  Compact: 0,
  PlanFailover: 0,
  DeclareHostLost: 1,
  ForceReconfig: 2,
  ForceReconfigManually: 2,
  RestoreBackup: 3,
  UndoRestore: 3,
  CancelOperation: 0,
  CancelBackup: 0,
  RunDrill: 0,
  RaiseFCV: 0,
  CreateBackup: 0,
  DeleteRestore: 3,
  ResumeExpiry: 3,
  AcceptDataLoss: 4,
  RetryPatch: 0,
  SkipPatch: 0,
  RevertPatch: 0,
  RotateCA: 0,
  ApproveStorage: 0,
  StartBalancer: 0,
  OverrideWindows: 0,
  MoveMember: 0,
  DeleteHost: 1,
  FinishAdoption: 0,
  AbortAdoption: 0,
  ResumeAdoption: 0,
  RestartMigration: 0,
  ForceCutover: 3,
  DeleteDatabase: 4,
};

/** Those that lose nothing come first. The order is otherwise kept. */
export const safestFirst = <T extends { readonly losesData: boolean }>(remedies: readonly T[]): T[] =>
  remedies.toSorted((a, b) => Number(a.losesData) - Number(b.losesData));

export const manual = (description: string): Remedy => ({ action: 'Manual', description });

export const editSpec = (description: string, field?: string): Remedy => ({
  action: 'EditSpec',
  description,
  ...(field === undefined ? {} : { field }),
});

export const patchSpec = (description: string, field: string, patch: object): Remedy => ({
  action: 'EditSpec',
  description,
  field,
  patch,
});

/** The database that a remedy applies to. */
export interface RemedyScope {
  readonly namespace: string;
  readonly name: string;
  /** The namespace of its Kubernetes resource and pods, while the operator manages it. */
  readonly kubernetesNamespace?: string;
}

/** Null if the remedy is not a command. */
export const remedyCommand = (remedy: Remedy, scope: RemedyScope): string | null =>
  // No Kubernetes resource can approve a storage.
  scope.kubernetesNamespace === undefined || remedy.action === 'ApproveStorage'
    ? belayCommand(remedy, scope)
    : kubectlCommand(remedy, scope.name, scope.kubernetesNamespace);

/** The remedies as one clause, for messages. */
export const remedyText = (remedies: readonly Remedy[], scope: RemedyScope): string =>
  remedies
    .toSorted(
      (a, b) => DATA_RISK[a.action] - DATA_RISK[b.action] || Number(!!a.losesData) - Number(!!b.losesData),
    )
    .map((remedy) => {
      const command = remedyCommand(remedy, scope);
      return command === null ? remedy.description : `${remedy.description}: ${command}`;
    })
    .join('; or ');

const option = (flag: string, value: string | undefined): readonly string[] =>
  value === undefined ? [] : [flag, value];

const OVERRIDE_REASON = 'apply the pending change';

const patchedObject = ({ storage }: { readonly storage?: string }, database: string): readonly string[] =>
  storage === undefined ? ['mongodb', database] : ['backupstorage', storage];

function belayCommand(remedy: Remedy, { namespace, name }: RemedyScope): string | null {
  switch (remedy.action) {
    case 'Manual':
    case 'ForceReconfigManually':
    case 'StartAgent':
    case 'TaintNode':
    case 'FreeDisk':
      return null;
    case 'EditSpec':
      return remedy.patch
        ? belay(namespace, 'patch', ...patchedObject(remedy, name), '-p', JSON.stringify(remedy.patch))
        : null;
    case 'AddHost':
      return belay(null, 'host', 'token');
    case 'InstallVersion':
      return belay(null, 'install', remedy.version);
    case 'ReadLogs':
      return belay(
        namespace,
        'logs',
        name,
        remedy.member,
        ...option('--since', remedy.since),
        ...option('--until', remedy.until),
      );
    case 'RestartMembers':
      return belay(namespace, 'restart', name, ...option('--member', remedy.member));
    case 'ReplaceMember':
      return belay(namespace, 'replace', name, remedy.member);
    case 'ResyncMember':
      return belay(namespace, 'resync', name, remedy.member);
    case 'Compact':
      return belay(namespace, 'compact', name, ...option('--collection', remedy.collection));
    case 'DeclareHostLost':
      return belay(null, 'host', 'lost', remedy.host);
    case 'PlanFailover':
      return belay(null, 'site', 'failover', remedy.site, '--plan');
    case 'ForceReconfig':
      return belay(namespace, 'force-reconfig', name, '--acknowledge', 'LoseUnreplicatedWrites');
    case 'RestoreBackup':
      return belay(
        namespace,
        'restore',
        'create',
        name,
        '--backup',
        remedy.backup,
        ...option('--time', remedy.time),
        ...option('--position', remedy.position),
      );
    case 'UndoRestore':
      return belay(namespace, 'restore', 'undo', remedy.restore);
    case 'CancelOperation':
      return belay(namespace, 'cancel', remedy.operation);
    case 'CancelBackup':
      return belay(namespace, 'backup', 'cancel', remedy.backup);
    case 'RunDrill':
      return belay(namespace, 'backup', 'drill', name, '--backup', remedy.backup);
    case 'RaiseFCV':
      return belay(namespace, 'raise-fcv', name);
    case 'CreateBackup':
      return belay(
        namespace,
        'backup',
        'create',
        name,
        ...option('--type', remedy.backupType),
        ...option('--storage', remedy.storage),
      );
    case 'DeleteRestore':
      return belay(namespace, 'delete', 'restores', remedy.restore);
    case 'ResumeExpiry':
      return belay(namespace, 'resume-expiry', name, ...option('--restore', remedy.restore));
    case 'AcceptDataLoss':
      return belay(namespace, 'accept-data-loss', name);
    case 'RetryPatch':
      return belay(namespace, 'retry-patch', name);
    case 'SkipPatch':
      return belay(namespace, 'skip-patch', name);
    case 'RevertPatch':
      return belay(namespace, 'revert-patch', name);
    case 'StartBalancer':
      return belay(namespace, 'balancer', 'on', name);
    case 'RotateCA':
      return belay(namespace, 'rotate', 'ca', name);
    case 'ApproveStorage':
      return belay(namespace, 'backup', 'approve', remedy.storage);
    case 'OverrideWindows':
      return belay(namespace, 'override-windows', name, '--reason', OVERRIDE_REASON);
    case 'MoveMember':
      return belay(namespace, 'move', name, remedy.member);
    case 'DeleteHost':
      return belay(null, 'delete', 'host', remedy.host);
    case 'FinishAdoption':
      return belay(namespace, 'adopt', 'finish', name);
    case 'AbortAdoption':
      return belay(namespace, 'adopt', 'abort', name);
    case 'ResumeAdoption':
      return belay(namespace, 'adopt', 'resume', name);
    case 'RestartMigration':
      return belay(namespace, 'restart-migration', name);
    case 'ForceCutover':
      return belay(namespace, 'cutover', name, '--force');
    case 'DeleteDatabase':
      return belay(
        namespace,
        'delete',
        'mongodb',
        name,
        ...(remedy.keepBackups ? ['--keep-backups'] : []),
        ...(remedy.acceptLoss ? ['--accept-loss', remedy.acceptLoss] : []),
      );
  }
}

const POD_LOGS = '/data/services/*/*.log';
/** After a crash, the end of the log is the next process's. */
const LAST_ERRORS = `grep -hE ",.s.:.[EF].," ${POD_LOGS} | tail -n 50`;

/** Members have the names of their pods. */
function kubectlCommand(remedy: Remedy, name: string, namespace: string): string | null {
  const operation = (type: string, fields: object = {}): string =>
    kubectlCreate(namespace, name, 'Operation', { type, ...fields });
  switch (remedy.action) {
    case 'Manual':
    case 'PlanFailover':
    case 'ForceReconfigManually':
    case 'TaintNode':
    case 'AddHost':
    case 'MoveMember':
    case 'RotateCA':
    case 'ApproveStorage':
    case 'DeleteHost':
    case 'DeleteRestore':
      return null;
    case 'CreateBackup':
      return kubectlCreate(namespace, name, 'Backup', { type: remedy.backupType, storage: remedy.storage });
    case 'FinishAdoption':
    case 'AbortAdoption':
    case 'ResumeAdoption':
    case 'RestartMigration':
    case 'StartBalancer':
    case 'AcceptDataLoss':
    case 'RetryPatch':
    case 'SkipPatch':
    case 'RevertPatch':
      return operation(remedy.action);
    case 'ResumeExpiry':
      return operation(remedy.action, { restore: remedy.restore });
    case 'ForceCutover':
      return operation('Cutover', { force: true });
    case 'OverrideWindows':
      return operation('OverrideWindows', { reason: OVERRIDE_REASON });
    case 'EditSpec':
      return remedy.patch
        ? kubectl(
            namespace,
            'patch',
            ...patchedObject(remedy, name),
            '--type=merge',
            '-p',
            JSON.stringify(remedy.patch),
          )
        : kubectl(namespace, 'edit', 'mongodb', name);
    case 'FreeDisk':
    case 'InstallVersion':
      return kubectl(namespace, 'edit', 'mongodb', name);
    case 'StartAgent':
      return remedy.member === undefined ? null : kubectl(namespace, 'describe', 'pod', remedy.member);
    case 'ReadLogs': {
      const read = remedy.since === undefined ? `tail -n 50 ${POD_LOGS}` : LAST_ERRORS;
      return `${kubectl(namespace, 'exec', remedy.member, '-c', 'mongodb-enterprise-database')} -- sh -c '${read}'`;
    }
    case 'RestartMembers':
      return operation('Restart', { members: remedy.member && [remedy.member] });
    case 'ReplaceMember':
      return operation('Replace', { member: remedy.member, discardData: remedy.discardData });
    case 'ResyncMember':
      return operation('Resync', { member: remedy.member });
    case 'Compact':
      return operation('Compact', { collections: remedy.collection && [remedy.collection] });
    case 'DeclareHostLost':
      return remedy.member === undefined
        ? null
        : `${kubectl(namespace, 'delete', 'pvc', `data-${remedy.member}`, '--wait=false', '--ignore-not-found')} && ${kubectl(namespace, 'delete', 'pod', remedy.member, '--force', '--ignore-not-found')}`;
    case 'ForceReconfig':
      return operation('ForceReconfig', { acknowledge: 'LoseUnreplicatedWrites' });
    case 'RestoreBackup':
      return kubectlCreate(namespace, name, 'Restore', {
        backup: remedy.backup,
        pointInTime: remedy.time,
        oplogPosition: remedy.position,
      });
    case 'UndoRestore':
      return kubectlCreate(namespace, name, 'Restore', { undo: remedy.restore });
    case 'CancelOperation':
      return operation('Cancel', { operation: remedy.operation });
    case 'CancelBackup':
      return operation('Cancel', { backup: remedy.backup });
    case 'RunDrill':
      return kubectlCreate(namespace, name, 'RestoreDrill', { backup: remedy.backup });
    case 'RaiseFCV':
      return operation('RaiseFCV');
    case 'DeleteDatabase':
      return `${kubectl(namespace, 'annotate', 'mongodb', name, 'belay.dev/delete-volumes=force', '--overwrite')} && ${kubectl(namespace, 'delete', 'mongodb', name)}`;
  }
}
