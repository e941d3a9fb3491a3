/** The list of what a request loses, with a checkbox for each kind that the user must accept. */
import { Checkbox } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import type { Plurals } from '../../api/resources.ts';
import { kindsOf, refusedAmong } from '../../base/losses.ts';
import type { Loss, LossKind } from '../../base/lossKinds.ts';
import { at, call, type DeletionQuery, deleteObject } from '../api/client.ts';
import type { ObjectName } from '../api/types.ts';
import { FormDialog } from '../ui/FormDialog.tsx';
import { capitalize } from '../ui/format.ts';
import { Failure, Notice } from '../ui/parts.tsx';

export const LossList = ({ losses = [] }: { losses: readonly Loss[] | undefined }): ReactNode =>
  losses.length > 0 && (
    <Notice tone="bad" title="This loses">
      {losses.map(({ description }) => (
        <div key={description}>{capitalize(description)}.</div>
      ))}
    </Notice>
  );

/** The value of the query parameter `acceptLoss`, once the user has accepted the refused ones among these losses. */
export const acceptLossOf = (losses: readonly Loss[] | undefined): string | undefined =>
  kindsOf(refusedAmong(losses)).join(',') || undefined;

export function useAcceptance(losses: readonly Loss[] | undefined): {
  isAccepted: boolean;
  checkboxes: ReactNode;
} {
  const [accepted, setAccepted] = useState<readonly LossKind[]>([]);
  const kinds = kindsOf(refusedAmong(losses));
  const checkboxes = kinds.map((kind) => (
    <Checkbox
      key={kind}
      label={`Accept the loss of ${kind.replace('-', ' ')}`}
      checked={accepted.includes(kind)}
      onChange={({ target }) =>
        setAccepted(target.checked ? [...accepted, kind] : accepted.filter((each) => each !== kind))
      }
    />
  ));
  return { isAccepted: kinds.every((kind) => accepted.includes(kind)), checkboxes };
}

interface DeletionProps {
  readonly title: string;
  readonly submit: string;
  readonly plural: keyof Plurals;
  readonly object: ObjectName & { readonly uid?: string };
  readonly query?: DeletionQuery;
  readonly onDeleted?: () => unknown;
  readonly onClose: () => void;
  readonly children?: ReactNode;
}

/** Deletes an object, after showing what a dry run of that deletion loses. */
export function DeletionDialog({
  plural,
  object,
  query = {},
  onDeleted,
  children,
  ...dialog
}: DeletionProps): ReactNode {
  const params = { ...at(object).params, plural };
  const plan = useQuery({
    queryKey: ['deletion', params, query],
    queryFn: () =>
      call('DELETE namespaces/{ns}/{plural}/{name}', { params, query: { ...query, dryRun: 'plan' } }),
    gcTime: 0,
  });
  const losses = plan.data?.losses;
  const { isAccepted, checkboxes } = useAcceptance(losses);
  const remove = async (): Promise<void> => {
    await deleteObject(plural, object, { ...query, acceptLoss: acceptLossOf(losses) });
    await onDeleted?.();
  };
  return (
    <FormDialog
      {...dialog}
      confirm={object.name}
      disabled={plan.data === undefined || !isAccepted}
      action={remove}
    >
      {children}
      <LossList losses={losses} />
      <Failure error={plan.error} title="This cannot be deleted" />
      {checkboxes}
    </FormDialog>
  );
}
