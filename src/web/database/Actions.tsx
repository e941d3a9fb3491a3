import { Button, Checkbox, Menu } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { navigate } from 'wouter/use-browser-location';
import type { OperationType } from '../../model/index.ts';
import { isBackupsOnlySpec } from '../../model/kinds/backupsOnly.ts';
import { BACKUPS_ONLY_DELETION } from '../../model/kinds/deletion.ts';
import { seriesOf } from '../../model/mongodb/series.ts';
import { useCan } from '../api/session.ts';
import { DeletionDialog } from '../change/Losses.tsx';
import { type Job, JobDialog } from '../change/Review.tsx';
import { RotateCa } from './RotateCa.tsx';
import { type DatabaseProps, useRights } from './rights.ts';
import { useSourceSecret } from './sourceSecret.tsx';

export function Actions({ database }: DatabaseProps): ReactNode {
  const { spec, status } = database;
  const { edit } = useRights(database);
  const [job, setJob] = useState<Job>();
  const [deleting, setDeleting] = useState(false);
  const [rotating, setRotating] = useState(false);
  const mayRotateCa = useCan('admin') && spec.security.tls.mode !== 'disabled';
  const item = (type: OperationType, title: string, fields = {}): ReactNode => (
    <Menu.Item onClick={() => setJob({ title, kind: 'Operation', spec: { type, ...fields } })}>
      {title}…
    </Menu.Item>
  );
  const fcv = status?.featureCompatibilityVersion;
  const isBackupsOnly = isBackupsOnlySpec(spec);
  return (
    <>
      <Menu position="bottom-end">
        <Menu.Target>
          <Button variant="default">Actions ▾</Button>
        </Menu.Target>
        <Menu.Dropdown>
          {item('Restart', isBackupsOnly ? "Restart Belay's member" : 'Rolling restart')}
          {!isBackupsOnly && item('RotateUsers', 'Rotate system passwords')}
          {!isBackupsOnly && item('RotateUsers', 'Lock out the system users', { endConnections: true })}
          {!isBackupsOnly && item('RotateKeyfile', 'Rotate the keyfile')}
          {!isBackupsOnly && item('Compact', 'Compact')}
          {status?.balancer === 'on' && item('StopBalancer', 'Stop the balancer')}
          {status?.balancer === 'off' && item('StartBalancer', 'Start the balancer')}
          {status?.patch?.state === 'Failed' && item('RetryPatch', 'Retry the patch')}
          {status?.patch?.release && item('SkipPatch', 'Skip the patch')}
          {status?.patch?.previous &&
            status.patch.state !== 'Applying' &&
            item('RevertPatch', `Return to ${status.patch.previous}`)}
          {status?.expiryPaused && item('ResumeExpiry', 'Resume expiry')}
          {edit && !isBackupsOnly && (
            <>
              {item('RotateTLS', 'Rotate certificates')}
              {mayRotateCa && <Menu.Item onClick={() => setRotating(true)}>Rotate the CA…</Menu.Item>}
              {fcv && fcv !== seriesOf(spec.version) && item('RaiseFCV', 'Raise the FCV')}
              {spec.suspend ? item('Resume', 'Resume') : item('Suspend', 'Suspend')}
            </>
          )}
          {edit && (
            <>
              <Menu.Divider />
              <Menu.Item
                c="var(--bad)"
                disabled={spec.deletionProtection === true}
                onClick={() => setDeleting(true)}
              >
                {spec.deletionProtection ? 'Protected from deletion' : 'Delete…'}
              </Menu.Item>
            </>
          )}
        </Menu.Dropdown>
      </Menu>
      {job && <JobDialog database={database} job={job} onClose={() => setJob(undefined)} />}
      {rotating && <RotateCa database={database} onClose={() => setRotating(false)} />}
      {deleting && <DeleteDatabase database={database} onClose={() => setDeleting(false)} />}
    </>
  );
}

export function DeleteDatabase({ database, onClose }: DatabaseProps & { onClose: () => void }): ReactNode {
  const { metadata, spec } = database;
  const [keepsBackups, setKeepsBackups] = useState(true);
  const source = useSourceSecret(database);
  return (
    <DeletionDialog
      title={`Delete ${metadata.namespace}/${metadata.name}`}
      submit="Delete database"
      plural="mongodb"
      object={metadata}
      query={{ deleteBackups: !keepsBackups }}
      onDeleted={() => source.remove().then(() => navigate('/'))}
      onClose={onClose}
    >
      <div>
        {isBackupsOnlySpec(spec)
          ? BACKUPS_ONLY_DELETION
          : 'To stop the database and keep its volumes, suspend it instead. Its MongoDBUsers stay, and return only with its data or when you apply them again.'}
      </div>
      <Checkbox
        label="Keep its backups and saved oplog"
        checked={keepsBackups}
        onChange={({ target }) => setKeepsBackups(target.checked)}
      />
      {source.checkbox}
    </DeletionDialog>
  );
}
