/** One row for each action of a remedy: its risk, its commands for `belay` and `kubectl`, and its button in the console. */
import { belay } from '../../base/commandLine.ts';
import {
  type Button,
  editSpecButton,
  link,
  type Needs,
  type Offer,
  operationButton,
  request,
  tab,
} from './button.ts';
import { kubectl, kubectlCreate } from './kubectl.ts';

export type Action =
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

/** The database, in Belay's namespace for `belay` and in that of its pods for `kubectl`. */
interface Database {
  readonly namespace: string;
  readonly name: string;
}

type Command<A> = (action: A, database: Database) => string | null;

export interface Row<A> {
  /** Ranks the actions by how many acknowledged writes they can discard; 0 for none. */
  readonly risk: number;
  readonly belay: Command<A> | null;
  /** Members have the names of their pods. `belay`: that command applies on Kubernetes too. */
  readonly kubectl: Command<A> | 'belay' | null;
  /** Null if the action needs a shell on a host. */
  readonly button: ((offer: Offer, database: Database) => Button) | null;
}

const option = (flag: string, value: string | undefined): readonly string[] =>
  value === undefined ? [] : [flag, value];

const createOperation = (spec: Readonly<Record<string, unknown>>, { namespace, name }: Database): string =>
  kubectlCreate(namespace, name, 'Operation', spec);

const editDatabase = (_: unknown, { namespace, name }: Database): string =>
  kubectl(namespace, 'edit', 'mongodb', name);

const NO_COMMAND = { risk: 0, belay: null, kubectl: null, button: null } as const;

/** An action that is one Operation. `words` follow `belay`, and `spec` serves both kubectl and the button. */
const operation = <A extends Action>(row: {
  readonly risk?: number;
  readonly words: (action: A, database: string) => readonly string[];
  readonly spec: (
    action: Pick<Offer, 'member' | 'collection' | 'restore'>,
  ) => Readonly<Record<string, unknown>>;
  readonly title: string | ((offer: Offer) => string);
  readonly needs?: Needs;
}): Row<A> => ({
  risk: row.risk ?? 0,
  belay: (action, { namespace, name }) => belay(namespace, ...row.words(action, name)),
  kubectl: (action, database) => createOperation(row.spec(action as Offer), database),
  button: (offer) =>
    operationButton(typeof row.title === 'string' ? row.title : row.title(offer), row.spec(offer), row.needs),
});

/** An Operation without parameters. The database's name follows the command. */
const plain = (
  type: string,
  command: string,
  title: string,
  needs: Needs = 'operate',
  risk = 0,
): Row<Action> =>
  operation({
    risk,
    words: (_, name) => [...command.split(' '), name],
    spec: () => ({ type }),
    title,
    needs,
  });

const OVERRIDE_REASON = 'apply the pending change';
const POD_LOGS = '/data/services/*/*.log';
/** After a crash, the end of the log is the next process's. */
const LAST_ERRORS = `grep -hE ",.s.:.[EF].," ${POD_LOGS} | tail -n 50`;

const patchedObject = (storage: string | undefined, database: string): readonly string[] =>
  storage === undefined ? ['mongodb', database] : ['backupstorage', storage];

export const ACTIONS: { readonly [Name in Action['action']]: Row<Extract<Action, { action: Name }>> } = {
  Manual: NO_COMMAND,
  EditSpec: {
    risk: 0,
    belay: ({ patch, storage }, { namespace, name }) =>
      patch ? belay(namespace, 'patch', ...patchedObject(storage, name), '-p', JSON.stringify(patch)) : null,
    kubectl: ({ patch, storage }, { namespace, name }) =>
      patch
        ? kubectl(
            namespace,
            'patch',
            ...patchedObject(storage, name),
            '--type=merge',
            '-p',
            JSON.stringify(patch),
          )
        : kubectl(namespace, 'edit', 'mongodb', name),
    button: editSpecButton,
  },
  StartAgent: {
    ...NO_COMMAND,
    kubectl: ({ member }, { namespace }) =>
      member === undefined ? null : kubectl(namespace, 'describe', 'pod', member),
  },
  TaintNode: NO_COMMAND,
  FreeDisk: { ...NO_COMMAND, kubectl: editDatabase },
  AddHost: {
    ...NO_COMMAND,
    belay: () => belay(null, 'host', 'token'),
    button: () => link('Open the hosts', '/hosts', 'installation'),
  },
  InstallVersion: {
    ...NO_COMMAND,
    belay: ({ version }) => belay(null, 'install', version),
    kubectl: editDatabase,
  },
  ReadLogs: {
    risk: 0,
    belay: ({ member, since, until }, { namespace, name }) =>
      belay(namespace, 'logs', name, member, ...option('--since', since), ...option('--until', until)),
    kubectl: ({ member, since }, { namespace }) => {
      const read = since === undefined ? `tail -n 50 ${POD_LOGS}` : LAST_ERRORS;
      return `${kubectl(namespace, 'exec', member, '-c', 'mongodb-enterprise-database')} -- sh -c '${read}'`;
    },
    button: ({ member = '', since, until }) =>
      tab('Open the log', 'logs', 'operate', { member, ...(since && { since }), ...(until && { until }) }),
  },
  RestartMembers: operation({
    words: ({ member }, name) => ['restart', name, ...option('--member', member)],
    spec: ({ member }) => ({ type: 'Restart', members: member && [member] }),
    title: ({ member }) => `Restart ${member ?? 'the members'}`,
  }),
  ReplaceMember: {
    risk: 0,
    belay: ({ member }, { namespace, name }) => belay(namespace, 'replace', name, member),
    kubectl: ({ member, discardData }, database) =>
      createOperation({ type: 'Replace', member, discardData }, database),
    button: ({ member }) => operationButton(`Replace ${member}`, { type: 'Replace', member }, 'edit'),
  },
  ResyncMember: operation({
    words: ({ member }, name) => ['resync', name, member],
    spec: ({ member }) => ({ type: 'Resync', member }),
    title: ({ member }) => `Resync ${member}`,
    needs: 'edit',
  }),
  Compact: operation({
    words: ({ collection }, name) => ['compact', name, ...option('--collection', collection)],
    spec: ({ collection }) => ({ type: 'Compact', collections: collection && [collection] }),
    title: 'Compact',
  }),
  PlanFailover: {
    ...NO_COMMAND,
    belay: ({ site }) => belay(null, 'site', 'failover', site, '--plan'),
    button: () => ({ kind: 'Failover', title: 'Plan the failover', needs: 'admin' }),
  },
  DeclareHostLost: {
    risk: 1,
    belay: ({ host }) => belay(null, 'host', 'lost', host),
    kubectl: ({ member }, { namespace }) =>
      member === undefined
        ? null
        : `${kubectl(namespace, 'delete', 'pvc', `data-${member}`, '--wait=false', '--ignore-not-found')} && ${kubectl(namespace, 'delete', 'pod', member, '--force', '--ignore-not-found')}`,
    button: ({ host }) =>
      request(
        `Declare ${host} lost`,
        'installation',
        'PATCH namespaces/{ns}/hosts/{name}',
        ['default', host],
        { body: { spec: { lost: true } } },
      ),
  },
  ForceReconfig: operation({
    risk: 2,
    words: (_, name) => ['force-reconfig', name, '--acknowledge', 'LoseUnreplicatedWrites'],
    spec: () => ({ type: 'ForceReconfig', acknowledge: 'LoseUnreplicatedWrites' }),
    title: 'Force a reconfiguration',
    needs: 'edit',
  }),
  ForceReconfigManually: { ...NO_COMMAND, risk: 2 },
  RestoreBackup: {
    risk: 3,
    belay: ({ backup, time, position }, { namespace, name }) =>
      belay(
        namespace,
        'restore',
        'create',
        name,
        '--backup',
        backup,
        ...option('--time', time),
        ...option('--position', position),
      ),
    kubectl: ({ backup, time, position }, { namespace, name }) =>
      kubectlCreate(namespace, name, 'Restore', { backup, pointInTime: time, oplogPosition: position }),
    button: ({ backup, time, position }) => ({
      kind: 'Restore',
      title: `Restore ${backup}`,
      spec: { backup, pointInTime: time, oplogPosition: position },
      needs: 'operate',
    }),
  },
  UndoRestore: {
    risk: 3,
    belay: ({ restore }, { namespace }) => belay(namespace, 'restore', 'undo', restore),
    kubectl: ({ restore }, { namespace, name }) =>
      kubectlCreate(namespace, name, 'Restore', { undo: restore }),
    button: ({ restore }) => ({
      kind: 'Restore',
      title: `Undo ${restore}`,
      spec: { undo: restore },
      needs: 'operate',
    }),
  },
  CancelOperation: {
    risk: 0,
    belay: ({ operation }, { namespace }) => belay(namespace, 'cancel', operation),
    kubectl: ({ operation }, database) => createOperation({ type: 'Cancel', operation }, database),
    button: ({ operation }, { namespace }) =>
      request(`Cancel ${operation}`, 'operate', 'POST namespaces/{ns}/operations/{name}/cancel', [
        namespace,
        operation,
      ]),
  },
  CancelBackup: {
    risk: 0,
    belay: ({ backup }, { namespace }) => belay(namespace, 'backup', 'cancel', backup),
    kubectl: ({ backup }, database) => createOperation({ type: 'Cancel', backup }, database),
    button: ({ backup }, { namespace }) =>
      request(`Cancel ${backup}`, 'operate', 'POST namespaces/{ns}/backups/{name}/cancel', [
        namespace,
        backup,
      ]),
  },
  RunDrill: {
    risk: 0,
    belay: ({ backup }, { namespace, name }) => belay(namespace, 'backup', 'drill', name, '--backup', backup),
    kubectl: ({ backup }, { namespace, name }) => kubectlCreate(namespace, name, 'RestoreDrill', { backup }),
    button: (_, { name }) => ({ kind: 'Drill', title: `Run a drill of ${name}`, needs: 'edit' }),
  },
  RaiseFCV: plain('RaiseFCV', 'raise-fcv', 'Raise the FCV', 'edit'),
  CreateBackup: {
    risk: 0,
    belay: ({ backupType, storage }, { namespace, name }) =>
      belay(
        namespace,
        'backup',
        'create',
        name,
        ...option('--type', backupType),
        ...option('--storage', storage),
      ),
    kubectl: ({ backupType, storage }, { namespace, name }) =>
      kubectlCreate(namespace, name, 'Backup', { type: backupType, storage }),
    button: () => ({ kind: 'Backup', title: 'Take a backup', needs: 'operate' }),
  },
  DeleteRestore: {
    risk: 3,
    belay: ({ restore }, { namespace }) => belay(namespace, 'delete', 'restores', restore),
    kubectl: null,
    button: ({ restore }, { namespace }) =>
      request(
        `Delete restore ${restore}`,
        'edit',
        'DELETE namespaces/{ns}/restores/{name}',
        [namespace, restore],
        { query: { discardUndo: true } },
      ),
  },
  ResumeExpiry: operation({
    risk: 3,
    words: ({ restore }, name) => ['resume-expiry', name, ...option('--restore', restore)],
    spec: ({ restore }) => ({ type: 'ResumeExpiry', restore }),
    title: 'Resume expiry',
  }),
  AcceptDataLoss: plain('AcceptDataLoss', 'accept-data-loss', 'Accept the loss', 'edit', 4),
  RetryPatch: plain('RetryPatch', 'retry-patch', 'Retry the patch'),
  SkipPatch: plain('SkipPatch', 'skip-patch', 'Skip the patch'),
  RevertPatch: plain('RevertPatch', 'revert-patch', 'Revert the patch'),
  RotateCA: {
    ...NO_COMMAND,
    belay: (_, { namespace, name }) => belay(namespace, 'rotate', 'ca', name),
    button: () => ({ kind: 'CaRotation', title: 'Rotate the CA', needs: 'admin' }),
  },
  ApproveStorage: {
    risk: 0,
    belay: ({ storage }, { namespace }) => belay(namespace, 'backup', 'approve', storage),
    // No Kubernetes resource can approve a storage.
    kubectl: 'belay',
    button: ({ storage }, { namespace }) =>
      request(`Approve ${storage}`, 'admin', 'POST namespaces/{ns}/backupstorages/{name}/approval', [
        namespace,
        storage,
      ]),
  },
  StartBalancer: plain('StartBalancer', 'balancer on', 'Start the balancer'),
  OverrideWindows: operation({
    words: (_, name) => ['override-windows', name, '--reason', OVERRIDE_REASON],
    spec: () => ({ type: 'OverrideWindows', reason: OVERRIDE_REASON }),
    title: 'Override the windows',
  }),
  MoveMember: {
    ...NO_COMMAND,
    belay: ({ member }, { namespace, name }) => belay(namespace, 'move', name, member),
    button: ({ member, avoidHosts, avoidDomains }) =>
      operationButton(`Move ${member}`, { type: 'Move', member, avoidHosts, avoidDomains }, 'edit'),
  },
  DeleteHost: {
    risk: 1,
    belay: ({ host }) => belay(null, 'delete', 'host', host),
    kubectl: null,
    button: ({ host }) =>
      request(`Delete host ${host}`, 'installation', 'DELETE namespaces/{ns}/hosts/{name}', [
        'default',
        host,
      ]),
  },
  FinishAdoption: plain('FinishAdoption', 'adopt finish', 'Finish the adoption', 'edit'),
  AbortAdoption: plain('AbortAdoption', 'adopt abort', 'Abort the adoption', 'edit'),
  ResumeAdoption: plain('ResumeAdoption', 'adopt resume', 'Resume the adoption', 'edit'),
  RestartMigration: plain('RestartMigration', 'restart-migration', 'Copy again', 'edit'),
  ForceCutover: operation({
    risk: 3,
    words: (_, name) => ['cutover', name, '--force'],
    spec: () => ({ type: 'Cutover', force: true }),
    title: 'Force the cutover',
    needs: 'edit',
  }),
  DeleteDatabase: {
    risk: 4,
    belay: ({ keepBackups, acceptLoss }, { namespace, name }) =>
      belay(
        namespace,
        'delete',
        'mongodb',
        name,
        ...(keepBackups ? ['--keep-backups'] : []),
        ...option('--accept-loss', acceptLoss),
      ),
    kubectl: (_, { namespace, name }) =>
      `${kubectl(namespace, 'annotate', 'mongodb', name, 'belay.dev/delete-volumes=force', '--overwrite')} && ${kubectl(namespace, 'delete', 'mongodb', name)}`,
    button: () => ({ kind: 'Deletion', title: 'Delete the database', needs: 'edit' }),
  },
};
