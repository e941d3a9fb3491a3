/** Builds the parts of a member that carry out the control plane's commands. */

import { internalLogin, memberEndpoint } from '../core/database/mongo.ts';
import { ArchivedWrites, type Survivor } from '../features/abandoned/archivedWrites.ts';
import { BACKUP_DIRECTORY } from '../features/backup/methods.ts';
import { DataChecks } from '../features/commands/checkData.ts';
import { MemberCompaction } from '../features/compaction/memberCompaction.ts';
import { RestoreChecks } from '../features/databaseSettings/check.ts';
import { DataMove } from '../features/dataMove/dataMove.ts';
import { MemberMigration } from '../features/migration/memberMigration.ts';
import { endSamplingOn, removeSamples } from '../features/profiler/members.ts';
import { MemberExpiry } from '../features/settings/memberExpiry.ts';
import { MemberSettings } from '../features/settings/memberSettings.ts';
import { ShardDrain } from '../features/shardRemoval/drain.ts';
import { type MemberAccess, RecoveryFailure } from '../jobs/context.ts';
import { MemberBackups } from './backups.ts';
import { MemberCertificate } from './certificate.ts';
import type { MemberContext } from './context.ts';
import type { MemberData } from './data.ts';
import type { MemberProcess } from './process.ts';
import { Recoveries } from './recoveries.ts';
import type { ProcessResources } from './resources.ts';

export interface MemberFeatures {
  readonly backups: MemberBackups;
  readonly recoveries: Recoveries;
  readonly archivedWrites: ArchivedWrites;
  readonly migration: MemberMigration;
  readonly compaction: MemberCompaction;
  readonly dataMove: DataMove;
  readonly settings: MemberSettings;
  readonly expiry: MemberExpiry;
  readonly dataChecks: DataChecks;
  readonly restoreChecks: RestoreChecks;
  readonly drain: ShardDrain;
  readonly certificate: MemberCertificate;
}

interface Parts {
  readonly data: MemberData;
  readonly process: MemberProcess;
  readonly resources: ProcessResources;
  /** Called when a backup method no longer keeps mongod stopped. */
  readonly released: () => void;
  readonly backupsChanged: () => void;
  readonly isWithheld: () => boolean;
}

const dataPathOf = ({ inventory, service }: MemberContext): string =>
  inventory.dataPath(service()?.volumeId ?? '');

const memberAccess = ({ clients, config }: MemberContext, backups: MemberBackups): MemberAccess => ({
  client: (peer) => {
    const current = config();
    if (current === null) throw new RecoveryFailure('transient', 'the member has no configuration');
    return clients.get(memberEndpoint(current, peer), internalLogin(current));
  },
  archive: () => {
    const { state, location } = backups.facts.backup?.archive ?? {};
    return state === 'stopped' ? undefined : location;
  },
});

function survivorOf({ clients, inventory, service, servingConfig }: MemberContext): Survivor {
  const [config, record] = [servingConfig(), service()];
  if (config === null || record === null) throw new Error('the member is not running');
  return {
    client: clients.get(memberEndpoint(config), internalLogin(config)),
    replicaSet: config.replicaSet,
    owner: record.owner,
    paths: inventory.volumePaths(record.volumeId),
  };
}

export function memberFeatures(context: MemberContext, parts: Parts): MemberFeatures {
  const { paths, executables, config } = context;
  const { data, resources } = parts;
  const { supervisor } = parts.process;
  const backups = memberBackups(context, parts);
  const features: MemberFeatures = {
    backups,
    recoveries: new Recoveries({
      ...context,
      data,
      directory: `${paths.folder}/recovery`,
      endSampling: () => endSamplingOn(config(), { log: paths.log }),
      members: memberAccess(context, backups),
      mongod: (version) => executables.find('mongod', version),
      changed: () => {
        resources.refreshMemory();
        context.changed();
      },
    }),
    archivedWrites: new ArchivedWrites(context.jobs, () => survivorOf(context), context.warningsChanged),
    migration: new MemberMigration(context),
    compaction: new MemberCompaction({ ...context, dataPath: () => dataPathOf(context) }),
    dataMove: new DataMove({
      ...context,
      file: `${paths.folder}/move.json`,
      folder: () => context.inventory.volumePaths(context.service()?.volumeId ?? '').folder,
      whileIdle: (work) => features.recoveries.whileIdle(work),
    }),
    settings: new MemberSettings({
      ...context,
      supervisor,
      config: () => (data.mustSwitch(config()) ? null : context.servingConfig()),
    }),
    expiry: new MemberExpiry(context),
    dataChecks: new DataChecks(context.jobs),
    restoreChecks: new RestoreChecks(context.jobs),
    drain: new ShardDrain(context.jobs, context.clock, () => {
      const current = config();
      return current && context.ownsPort(current) ? current : null;
    }),
    certificate: new MemberCertificate({
      ...context,
      // A backup sidecar must be seen restarting before the step ends, or a job could be sent to the old process.
      beforeRotation: () => backups.wake(),
      rotated: () => supervisor.tookCertificates(),
    }),
  };
  return features;
}

function memberBackups(
  context: MemberContext,
  { process, released, backupsChanged, isWithheld }: Parts,
): MemberBackups {
  const { paths, executables, service, config, database, pid, restic, changed, log } = context;
  const dataPath = (): string => dataPathOf(context);
  const backups: MemberBackups = new MemberBackups({
    ...context.backupTools,
    work: context.work,
    jobs: context.jobs,
    config,
    database,
    pid,
    restic,
    changed: () => {
      backupsChanged();
      changed();
    },
    log,
    directory: `${paths.folder}/${BACKUP_DIRECTORY}`,
    dataPath,
    mongod: () => executables.find('mongod', service()?.version ?? ''),
    mongodVersion: () => process.supervisor.version,
    redirectSecondaries: () => process.redirectSecondaries(),
    endSampling: () =>
      removeSamples(config(), { log: paths.log, dataPath: dataPath() }).catch((failure) =>
        log.warn('cannot check the data files for samples of a rehearsal', { error: String(failure) }),
      ),
    mayBeCopy: () => {
      const { facts } = process.supervisor;
      // A process that has outlived its agent is on the machine that started it.
      const isAdopted = facts.kind === 'running' && facts.adopted;
      return Boolean(context.machine?.mark || (context.machine?.mayBeCopy && !isAdopted));
    },
    mayBeOutdated: () => isWithheld() || backups.facts.backup?.comparison?.state === 'pending',
    unlocked: () => process.observer.poke(),
    released,
  });
  return backups;
}
