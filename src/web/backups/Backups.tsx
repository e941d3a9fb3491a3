import { Button } from '@mantine/core';
import { type ReactNode, useMemo, useState } from 'react';
import { Link } from 'wouter';
import { navigate } from 'wouter/use-browser-location';
import { formatBytes, formatDuration } from '../../base/units.ts';
import { isProblem } from '../../model/display/summary.ts';
import { expectedExpiries } from '../../mongodb/plan/preview/expiry.ts';
import { expiryOf } from '../../mongodb/plan/protection/backup/catalog/retention.ts';
import { desiredBackup, isAutomatic } from '../../mongodb/plan/protection/backup/desired.ts';
import { useAction } from '../api/action.ts';
import { at, call, deleteObject, uniqueName, useRelated } from '../api/client.ts';
import type { Backup, Restore, RestoreDrill } from '../api/types.ts';
import { DeletionDialog } from '../change/Losses.tsx';
import { type Job, JobDialog } from '../change/Review.tsx';
import { isActive } from '../change/run.ts';
import { type DatabaseProps, managerOf, useRights } from '../database/rights.ts';
import { databaseUrl, utc, words } from '../ui/format.ts';
import {
  Ago,
  byUid,
  Card,
  Empty,
  Failure,
  Loaded,
  Notice,
  SmallButton,
  Stat,
  State,
  Table,
} from '../ui/parts.tsx';
import { CreateBackup } from './CreateBackup.tsx';
import { createDrill } from './drill.ts';
import { Predictions } from './Predictions.tsx';
import { RecoveryTimeline } from './RecoveryTimeline.tsx';
import { pointsOf, restoreUrl } from './restoreChoice.ts';
import { Schedules } from './Schedules.tsx';
import { Storages } from './Storages.tsx';
import { snapshotCost } from './snapshots.ts';

export function Backups({ database }: DatabaseProps): ReactNode {
  const { metadata, spec } = database;
  const { edit } = useRights(database);
  const backups = useRelated(metadata, 'Backup');
  const drills = useRelated(metadata, 'RestoreDrill').data?.items ?? [];
  return (
    <>
      {spec.backup ? (
        <Summary database={database} />
      ) : (
        <div className="card">
          <Empty
            title="This database is not backed up"
            actions={
              edit && (
                <Button component={Link} href={databaseUrl(metadata, 'configuration')}>
                  Configure backups
                </Button>
              )
            }
          >
            {managerOf(database)
              ? 'Enable backups in its Kubernetes resource.'
              : 'Choose one of the storages below and a recovery window in its configuration.'}
          </Empty>
        </div>
      )}
      <Loaded query={backups}>
        {({ items }) =>
          (spec.backup || items.length > 0) && (
            <>
              <Recovery database={database} backups={items} drills={drills} />
              <BackupList database={database} backups={items} />
              <History database={database} drills={drills} />
            </>
          )
        }
      </Loaded>
      <Schedules database={database} />
      <Storages namespace={metadata.namespace} mayEdit={edit} />
    </>
  );
}

function Summary({ database }: DatabaseProps): ReactNode {
  const { backup, drills, conditions } = database.status ?? {};
  const nextBackups = [
    ...(backup?.schedules ?? []).flatMap(({ name, next }) => (isAutomatic(name) ? [] : (next ?? []))),
    ...(backup?.nextSnapshots ?? []).map(({ at }) => at),
  ];
  const problem = conditions?.find((condition) => condition.type === 'BackupReady' && isProblem(condition));
  return (
    <>
      {problem && (
        <Notice tone="warn" title={words(problem.reason)}>
          {problem.message}
        </Notice>
      )}
      {(backup?.lastSuccessful ?? backup?.latestPosition) === undefined && (
        <Notice tone="warn" title="This database has no usable backup">
          {backup?.running
            ? 'A backup is being taken.'
            : 'Its data cannot be restored until a backup succeeds.'}
        </Notice>
      )}
      {backup?.proof?.state === 'NotProven' && (
        <Notice tone="warn" title="The newest snapshot is not proven">
          {backup.proof.message}
        </Notice>
      )}
      <div className="stats">
        {backup?.archive && <Stat label="Recovery window">{database.spec.backup?.recoveryWindow}</Stat>}
        <Stat label="Last backup">
          <Ago time={backup?.lastSuccessful?.restoreTo} otherwise="None" />
        </Stat>
        <Stat label="Next backup">
          <Ago time={nextBackups.sort()[0]} otherwise="On request" />
        </Stat>
        {backup?.archive ? (
          <Stat label="Oplog archived" tone={problem?.reason.startsWith('Archive') ? 'bad' : undefined}>
            <Ago time={backup.archive.savedUntil} otherwise="Not yet" />
          </Stat>
        ) : (
          <Stat label="Oplog backup">{words(backup?.pitr ?? 'Unknown')}</Stat>
        )}
        <Stat
          label="Restore proven"
          tone={drills?.lastFailed || backup?.proof?.state === 'Failed' ? 'bad' : undefined}
        >
          <Ago
            time={[drills?.lastProven?.at, backup?.proof?.lastProven?.at]
              .flatMap((time) => time ?? [])
              .sort()
              .at(-1)}
            otherwise="Never"
          />
        </Stat>
        {backup?.readBack && (
          <Stat
            label="All files read"
            tone={backup.readBack.some(({ suspectFiles }) => suspectFiles > 0) ? 'bad' : undefined}
          >
            <Ago
              time={backup.readBack.map(({ completeSince = '' }) => completeSince).sort()[0] || undefined}
              otherwise="Not yet"
            />
          </Stat>
        )}
        <Stat label="Recovery time">
          {drills?.lastProven ? formatDuration(drills.lastProven.recoveryMillis) : 'Unknown'}
        </Stat>
      </div>
      <Destinations database={database} />
      <Predictions database={database} />
    </>
  );
}

/** With copies, what each storage can restore alone. */
function Destinations({ database }: DatabaseProps): ReactNode {
  const { backup, drills } = database.status ?? {};
  if (backup?.destinations === undefined) return null;
  const drillsOf = (name: string) => drills?.storages?.find(({ storage }) => storage === name);
  return (
    <Card title="Destinations">
      <Table
        empty="No storages."
        rows={backup.destinations}
        rowKey={({ storage }) => storage}
        columns={{
          Storage: ({ storage }) => storage,
          Window: ({ recoveryWindow }) => recoveryWindow,
          'Restorable from': ({ restorable }) => <Ago time={restorable[0]?.from} otherwise="Not yet" />,
          'Restorable until': ({ restorable }) => <Ago time={restorable.at(-1)?.to} otherwise="Not yet" />,
          Proof: ({ proof }) => words(proof?.state ?? 'Pending'),
          Drill: ({ storage }) =>
            drillsOf(storage)?.lastFailed ? (
              'Failed'
            ) : (
              <Ago time={drillsOf(storage)?.lastProven?.at} otherwise="Never" />
            ),
          'Locked until': ({ protectedUntil }) => <Ago time={protectedUntil} otherwise="Not locked" />,
          Problem: ({ problem }) => problem,
        }}
      />
    </Card>
  );
}

function Recovery({
  database,
  backups,
  drills,
}: DatabaseProps & { backups: readonly Backup[]; drills: readonly RestoreDrill[] }): ReactNode {
  const { operate } = useRights(database);
  const points = pointsOf(database, backups);
  if (points.length === 0) return null;
  return (
    <Card
      title="Recovery timeline"
      actions={
        operate && (
          <Button size="xs" component={Link} href={restoreUrl(database)}>
            Restore…
          </Button>
        )
      }
    >
      <RecoveryTimeline
        database={database}
        points={points}
        drills={drills}
        choose={(moment) => operate && navigate(restoreUrl(database, moment))}
      />
    </Card>
  );
}

function keptUntil({ spec, status = {} }: Backup, time: number | undefined): ReactNode {
  if (time === undefined || status.state !== 'Succeeded') return '–';
  return (
    <>
      {Number.isFinite(time) ? (
        <time title={`about ${utc(time)} UTC`}>{utc(time).slice(0, 10)}</time>
      ) : (
        'No expiry'
      )}
      {time > expiryOf({ spec, status }) && (
        <div className="muted small">
          Beyond its {spec.expireAfter}, because Belay keeps the newest backup, and those that the recovery
          window needs.
        </div>
      )}
    </>
  );
}

function BackupList({ database, backups }: DatabaseProps & { backups: readonly Backup[] }): ReactNode {
  const { operate } = useRights(database);
  const [deleting, setDeleting] = useState<Backup>();
  const expiries = useMemo(() => {
    const { metadata, spec } = database;
    const own = backups.filter(({ status }) => (status?.source?.uid ?? metadata.uid) === metadata.uid);
    return expectedExpiries(own, desiredBackup(spec, metadata.name).backup, Date.now());
  }, [database, backups]);
  const restorable = new Set(pointsOf(database, backups).map(({ name }) => name));
  const [creating, setCreating] = useState(false);
  const cancel = useAction(({ metadata }: Backup) =>
    call('POST namespaces/{ns}/backups/{name}/cancel', at(metadata)),
  );
  return (
    <Card
      title="Backups"
      actions={
        operate &&
        database.spec.backup && <SmallButton onClick={() => setCreating(true)}>Back up now</SmallButton>
      }
    >
      <Failure error={cancel.error} />
      {creating && <CreateBackup database={database} onClose={() => setCreating(false)} />}
      <Table
        rows={backups}
        rowKey={byUid}
        pageSize={10}
        empty={<Empty title="No backups yet" />}
        columns={{
          Name: ({ metadata, spec, status }) => (
            <>
              {metadata.name}
              <div className="muted small">
                {spec.type}, {spec.schedule ?? 'on request'}
                {status?.source &&
                  status.source.uid !== database.metadata.uid &&
                  ', of an earlier database with this name'}
              </div>
            </>
          ),
          State: ({ metadata, status }) => (
            <>
              <State
                of={metadata.deletionTimestamp ? 'Deleting' : status?.problem ? 'Failed' : status?.state}
              />
              {status?.phase !== 'Ready' && <div className="muted small">{status?.message}</div>}
              {status?.proof && (
                <div className="muted small" title={status.proof.message}>
                  Proof: {status.proof.state}
                </div>
              )}
            </>
          ),
          'Data as of (UTC)': ({ status }) =>
            status?.restoreTo ? <time>{utc(status.restoreTo)}</time> : '–',
          Size: ({ status }) =>
            status?.snapshot ? (
              <>
                {formatBytes(status.snapshot.restoredBytes)} when restored
                <div className="muted small">
                  {status.continues
                    ? `continues a restore, with the files of ${utc(status.continues.snapshotTime)}`
                    : snapshotCost(status.snapshot)}
                </div>
              </>
            ) : status?.sizeBytes === undefined ? (
              '–'
            ) : (
              formatBytes(status.sizeBytes)
            ),
          'Kept until': (backup) => keptUntil(backup, expiries.get(backup)),
          Storage: ({ status }) => status?.storage ?? '–',
          Actions:
            operate &&
            ((backup) =>
              isActive(backup.status?.state) ? (
                <SmallButton onClick={() => cancel.mutate(backup)}>Cancel</SmallButton>
              ) : (
                !backup.metadata.deletionTimestamp && (
                  <>
                    {restorable.has(backup.metadata.name) && (
                      <Button
                        size="xs"
                        variant="default"
                        component={Link}
                        href={restoreUrl(database, { kind: 'backup', backup: backup.metadata.name })}
                      >
                        Restore…
                      </Button>
                    )}
                    <SmallButton onClick={() => setDeleting(backup)}>Delete</SmallButton>
                  </>
                )
              )),
        }}
      />
      {deleting && (
        <DeletionDialog
          title={`Delete backup of ${database.metadata.namespace}/${database.metadata.name}`}
          submit="Delete backup"
          plural="backups"
          object={deleting.metadata}
          onClose={() => setDeleting(undefined)}
        >
          {!deleting.metadata.finalizers && 'It was imported, so its files stay on the storage.'}
        </DeletionDialog>
      )}
    </Card>
  );
}

const canUndo = ({ metadata, status }: Restore, all: readonly Restore[]): boolean =>
  Date.parse(status?.undoUntil ?? '') > Date.now() &&
  !all.some((other) => other.spec.undo === metadata.name && other.status?.state !== 'Failed');

const canCancel = (row: Restore | RestoreDrill): boolean =>
  row.kind === 'Restore'
    ? row.status?.state === 'Waiting' || row.status?.stage === 'prepareData'
    : isActive(row.status?.state) && !row.metadata.deletionTimestamp;

function History({ database, drills }: DatabaseProps & { drills: readonly RestoreDrill[] }): ReactNode {
  const { edit, operate } = useRights(database);
  const [job, setJob] = useState<Job>();
  const restores = useRelated(database.metadata, 'Restore');
  // The name lasts until the drill exists, so that a repeated request starts no second one.
  const [drillName, setDrillName] = useState(() => uniqueName(database.metadata.name));
  const drill = useAction(async () => {
    await createDrill(database, drillName);
    setDrillName(uniqueName(database.metadata.name));
  });
  const cancel = useAction(({ kind, metadata }: Restore | RestoreDrill) =>
    deleteObject(kind === 'Restore' ? 'restores' : 'restoredrills', metadata),
  );
  const mayDrill =
    database.status?.backup?.lastSuccessful !== undefined &&
    !drills.some(({ status }) => isActive(status?.state));
  return (
    <Card
      title="Restores and drills"
      actions={
        edit && (
          <SmallButton disabled={!mayDrill} loading={drill.isPending} onClick={() => drill.mutate()}>
            Run a drill
          </SmallButton>
        )
      }
    >
      <Failure error={drill.error ?? cancel.error} />
      {job && <JobDialog database={database} job={job} onClose={() => setJob(undefined)} />}
      <Loaded query={restores}>
        {({ items }) => (
          <Table
            rows={[...items, ...drills].sort((a, b) =>
              b.metadata.creationTimestamp.localeCompare(a.metadata.creationTimestamp),
            )}
            rowKey={byUid}
            pageSize={5}
            empty={
              <Empty title="No restores or drills yet">
                A drill restores the newest backup into a scratch database, validates it and measures the
                time.
              </Empty>
            }
            columns={{
              Name: ({ metadata, kind }) => (
                <>
                  {metadata.name}
                  <div className="muted small">{words(kind)}</div>
                </>
              ),
              State: ({ status }) => <State of={status?.state} />,
              Details: ({ status }) => status?.message,
              Started: ({ status }) => <Ago time={status?.startedAt} />,
              Actions:
                operate &&
                ((row) =>
                  canCancel(row) ? (
                    <SmallButton onClick={() => cancel.mutate(row)}>Cancel</SmallButton>
                  ) : (
                    row.kind === 'Restore' &&
                    canUndo(row, items) && (
                      <SmallButton
                        onClick={() =>
                          setJob({
                            title: `Undo ${row.metadata.name} on ${database.metadata.namespace}/${database.metadata.name}`,
                            kind: 'Restore',
                            spec: { undo: row.metadata.name },
                          })
                        }
                      >
                        Undo…
                      </SmallButton>
                    )
                  )),
            }}
          />
        )}
      </Loaded>
    </Card>
  );
}
