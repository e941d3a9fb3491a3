/** Remedies, each with its command and, if the console can carry it out, a control. */
import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { NextStep } from '../../model/display/summary.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { at, call, uniqueName, useGet, useRelated } from '../api/client.ts';
import { useCan } from '../api/session.ts';
import { CreateBackup } from '../backups/CreateBackup.tsx';
import { createDrill } from '../backups/drill.ts';
import { StorageForm } from '../backups/StorageForm.tsx';
import { JobDialog, PatchDialog } from '../change/Review.tsx';
import { isActive } from '../change/run.ts';
import { FormDialog } from '../ui/FormDialog.tsx';
import { capitalize, databaseUrl } from '../ui/format.ts';
import { Card, Copyable, Failure, Pill, SmallButton } from '../ui/parts.tsx';
import { DeleteDatabase } from './Actions.tsx';
import { RotateCa } from './RotateCa.tsx';
import { type Control, controlOf, type Step } from './remedyControls.ts';
import { type DatabaseProps, type Named, useRights } from './rights.ts';
import { FailoverPlan } from './Sites.tsx';

type Props = DatabaseProps & { readonly steps: readonly NextStep[] };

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
            {!isWatched(database) && <RemedyControl database={database} step={step} />}
          </div>
          {step.command && <Copyable text={step.command} />}
        </li>
      ))}
    </ul>
  );

interface ControlProps {
  readonly database: Named;
  readonly step: Step;
}

/** A button or a link for a remedy that the user may carry out. Nothing changes before its dialog is confirmed. */
export function RemedyControl({ database, step }: ControlProps): ReactNode {
  const { operate, edit } = useRights(database);
  const installation = useCan('operator') && edit;
  const admin = useCan('admin');
  const [open, setOpen] = useState(false);
  const control = controlOf(step, database.metadata);
  if (control === undefined || !{ operate, edit, installation, admin }[control.needs]) return null;
  if (control.kind === 'Link')
    return (
      <Link className="nowrap" href={control.href}>
        {control.title}
      </Link>
    );
  const button = <SmallButton onClick={() => setOpen(true)}>{control.title}…</SmallButton>;
  return (
    <>
      {control.kind === 'Drill' ? <UnlessDrilling database={database}>{button}</UnlessDrilling> : button}
      {open && (
        <RemedyDialog database={database} step={step} control={control} onClose={() => setOpen(false)} />
      )}
    </>
  );
}

/** The remedy stays until a drill has succeeded. */
function UnlessDrilling({
  database: { metadata },
  children,
}: {
  database: Named;
  children: ReactNode;
}): ReactNode {
  const drills = useRelated(metadata, 'RestoreDrill').data?.items ?? [];
  if (!drills.some(({ status }) => isActive(status?.state))) return children;
  return <Link href={databaseUrl(metadata, 'backups')}>A drill of {metadata.name} is running</Link>;
}

function RemedyDialog({
  database: { metadata },
  step,
  control,
  onClose,
}: ControlProps & { control: Control; onClose: () => void }): ReactNode {
  const { data: database, error } = useGet('GET namespaces/{ns}/mongodb/{name}', at(metadata));
  const [drillName] = useState(() => uniqueName(metadata.name));
  if (database === undefined) return <Failure error={error} />;
  const { title } = control;
  const confirmed = (action: () => Promise<unknown>): ReactNode => (
    <FormDialog
      title={title}
      submit="Confirm"
      confirm={step.losesData ? (step.host ?? metadata.name) : undefined}
      action={action}
      onClose={onClose}
    >
      {capitalize(step.description)}.
    </FormDialog>
  );
  switch (control.kind) {
    case 'Operation':
    case 'Restore':
      return (
        <JobDialog database={database} job={{ ...control, losesData: step.losesData }} onClose={onClose} />
      );
    case 'Patch':
      return <PatchDialog database={database} patch={control.patch} onClose={onClose} />;
    case 'Backup':
      return <CreateBackup database={database} initial={step} onClose={onClose} />;
    case 'Storage':
      return <StorageForm namespace={metadata.namespace} needsPassword onClose={onClose} />;
    case 'Deletion':
      return <DeleteDatabase database={database} onClose={onClose} />;
    case 'CaRotation':
      return <RotateCa database={database} onClose={onClose} />;
    case 'Failover':
      return <FailoverPlan site={step.site ?? ''} onClose={onClose} />;
    case 'Drill':
      return confirmed(() => createDrill(database, drillName, step.backup));
    case 'Request':
      return confirmed(() => call(control.route, control.input as never));
    case 'Link':
      return null;
  }
}
