/** The progress of a migration, and the ways to end it. */

import { Button, Progress } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import {
  lateWritesText,
  migrationFigures,
  migrationPercent,
  writerText,
} from '../../model/display/migration.ts';
import type { MigrationStage } from '../../model/kinds/migration.ts';
import { type Job, JobDialog, PatchDialog } from '../change/Review.tsx';
import { type DatabaseProps, useRights } from '../database/rights.ts';
import { useSourceSecret } from '../database/sourceSecret.tsx';
import { databaseUrl, words } from '../ui/format.ts';
import { Card, Notice, Pill, SmallButton, Table } from '../ui/parts.tsx';

const UNFINISHED = 'This database refuses writes until the cutover. To abort, delete it.';
const STAGES: Readonly<Record<MigrationStage, string>> = {
  Preparing: UNFINISHED,
  Copying: UNFINISHED,
  Verifying: UNFINISHED,
  Following: 'Stop the writes on the source, then cut over.',
  CuttingOver: 'This database accepts writes once the source is quiet and its last changes are copied.',
  Finished: 'Point your applications at this database. Before you shut the source down, disconnect from it.',
  Failed: UNFINISHED,
};

export function Migration({ database }: DatabaseProps): ReactNode {
  const { migration, conditions = [] } = database.status ?? {};
  const { edit } = useRights(database);
  const [job, setJob] = useState<Job>();
  const [disconnecting, setDisconnecting] = useState(false);
  const source = useSourceSecret(database);
  if (migration === undefined || database.spec.migration === undefined) return null;
  const { stage, writers = [], lateWrites } = migration;
  const percent = migrationPercent(migration);
  const isCaughtUp = conditions.some(({ type, status }) => type === 'CaughtUp' && status === 'True');
  return (
    <Card
      title="Migration"
      actions={
        <>
          <Pill tone={stage === 'Failed' ? 'bad' : 'info'}>{words(stage)}</Pill>
          {edit && stage === 'Following' && (
            <Button
              size="xs"
              variant={isCaughtUp ? 'filled' : 'default'}
              onClick={() => setJob({ title: 'Cut over', kind: 'Operation', spec: { type: 'Cutover' } })}
            >
              Cut over…
            </Button>
          )}
          {edit && stage === 'Finished' && (
            <SmallButton onClick={() => setDisconnecting(true)}>Disconnect from the source…</SmallButton>
          )}
        </>
      }
    >
      {percent !== undefined && <Progress aria-label="Progress of the migration" value={percent} />}
      <div className="muted">{migrationFigures(migration).join(' · ')}</div>
      <div>{STAGES[stage]}</div>
      {stage === 'Finished' && (
        <Link href={databaseUrl(database.metadata, 'connect')}>
          Get a connection string with a login and the CA
        </Link>
      )}
      <Table
        rows={writers}
        rowKey={writerText}
        empty={null}
        columns={{ 'Client that may still write to the source': writerText }}
      />
      {lateWrites && (
        <>
          <Notice tone="warn" title={lateWritesText(lateWrites)}>
            Belay does not copy them. Stop their client, and repeat them on this database.
          </Notice>
          <Table
            rows={lateWrites.samples}
            rowKey={({ namespace, id }) => `${namespace} ${id}`}
            empty={null}
            columns={{ Collection: ({ namespace }) => namespace, _id: ({ id }) => <code>{id}</code> }}
          />
        </>
      )}
      {disconnecting && (
        <PatchDialog
          database={database}
          patch={{ spec: { migration: null } }}
          onApplied={source.remove}
          onClose={() => setDisconnecting(false)}
        >
          {source.checkbox}
        </PatchDialog>
      )}
      {job && <JobDialog database={database} job={job} onClose={() => setJob(undefined)} />}
    </Card>
  );
}
