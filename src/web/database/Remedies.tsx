/** Remedies, each with its command and, if the console can carry it out, a control. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { NextStep } from '../../model/display/summary.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { type Job, JobDialog } from '../change/Review.tsx';
import { capitalize, databaseUrl } from '../ui/format.ts';
import { Card, Copyable, Pill, SmallButton } from '../ui/parts.tsx';
import { type DatabaseProps, useRights } from './rights.ts';

type Props = DatabaseProps & { readonly steps: readonly NextStep[] };

/** The type of the operation for each action on a member. */
const MEMBER_OPERATIONS: Readonly<Record<string, string>> = {
  ResyncMember: 'Resync',
  ReplaceMember: 'Replace',
  MoveMember: 'Move',
};

export const NextSteps = ({ database, steps }: Props): ReactNode =>
  steps.length > 0 && (
    <Card title="What to do" actions={steps.length > 1 && <span className="muted small">Safest first</span>}>
      <Remedies database={database} steps={steps} />
    </Card>
  );

export const Remedies = ({ database, steps }: Props): ReactNode =>
  steps.length > 0 && (
    <ul className="remedies">
      {steps.map((step) => (
        <li key={`${step.description} ${step.command}`}>
          <div>
            {capitalize(step.description)} {step.losesData && <Pill tone="bad">Can lose data</Pill>}{' '}
            {!isWatched(database) && <Control database={database} step={step} />}
          </div>
          {step.command && <Copyable text={step.command} />}
        </li>
      ))}
    </ul>
  );

/** An operation shows its plan before anything changes. */
function Control({ database, step }: DatabaseProps & { step: NextStep }): ReactNode {
  const { operate, edit } = useRights(database);
  const [job, setJob] = useState<Job>();
  const { action = '', member, since, until } = step;
  const link = (text: string, tab: string, query = ''): ReactNode => (
    <Link className="nowrap" href={databaseUrl(database.metadata, tab) + query}>
      {text}
    </Link>
  );
  const operation = (title: string, spec: object): ReactNode => (
    <>
      <SmallButton onClick={() => setJob({ title, kind: 'Operation', spec })}>{title}…</SmallButton>
      {job && <JobDialog database={database} job={job} onClose={() => setJob(undefined)} />}
    </>
  );
  if (!operate) return null;
  if (step.field === 'spec.maintenance.acknowledgedAdvisories' && edit)
    return link('Open the advisories', 'advisories');
  if (action === 'RevertPatch') return operation('Revert the patch', { type: action });
  if (action === 'EditSpec' && edit) return link('Edit the configuration', 'configuration');
  if (action === 'CreateBackup') return link('Open the backups', 'backups');
  if (action === 'RestartMigration' && edit) return operation('Copy again', { type: 'RestartMigration' });
  if (member === undefined) return null;
  if (action === 'ReadLogs') {
    const query = new URLSearchParams({ member, ...(since && { since }), ...(until && { until }) });
    return link('Open the log', 'logs', `?${query}`);
  }
  if (action === 'RestartMembers')
    return operation(`Restart ${member}`, { type: 'Restart', members: [member] });
  // A remedy that can lose data may need options, which only its command has.
  const type = MEMBER_OPERATIONS[action];
  return type !== undefined && edit && !step.losesData && operation(`${type} ${member}`, { type, member });
}
