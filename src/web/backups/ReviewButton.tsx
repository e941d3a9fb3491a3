/** Opens the plan of a guided restore. For the latest data, the control plane first chooses the target. */
import { Button } from '@mantine/core';
import { type ReactNode, useEffect, useEffectEvent, useState } from 'react';
import type { LatestRequest } from '../../api/backups.ts';
import { type Chosen, latestTarget } from '../../api/latestTarget.ts';
import { BelayError } from '../../base/error.ts';
import { kindsOf, refusedAmong } from '../../base/losses.ts';
import type { Loss, LossKind } from '../../base/lossKinds.ts';
import { useRequest } from '../api/action.ts';
import { ApiError, call } from '../api/client.ts';
import { LossList, useAcceptance } from '../change/Losses.tsx';
import type { DatabaseProps } from '../database/rights.ts';
import { capitalize } from '../ui/format.ts';
import { Failure, Notice } from '../ui/parts.tsx';
import type { Source } from './restoreChoice.ts';

interface Props extends DatabaseProps {
  /** Undefined while an answer is missing. */
  readonly source: Source | undefined;
  /** The fields of the Restore that decide which backup fits. */
  readonly selection: Omit<LatestRequest, 'database'>;
  readonly review: (target: Chosen['target'], losses?: readonly Loss[]) => void;
}

const sleep = (millis: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, millis));

/** Give it a new key when an answer changes, so that an upload that ends afterwards opens no plan. */
export function ReviewButton({ database: { metadata }, source, selection, review }: Props): ReactNode {
  const [waiting, setWaiting] = useState<string>();
  const latest = useRequest((acceptLoss: readonly LossKind[]): Promise<Chosen> => {
    setWaiting(undefined);
    const wait = { call, sleep, onWaiting: ({ message }: { message: string }) => setWaiting(message) };
    return latestTarget(wait, metadata.namespace, { ...selection, database: metadata.name }, { acceptLoss });
  });
  const onChosen = useEffectEvent(review);
  useEffect(() => latest.data && onChosen(latest.data.target, latest.data.losses), [latest.data]);
  const { error } = latest;
  const refused = refusedAmong(error instanceof ApiError || error instanceof BelayError ? error.losses : []);
  const { isAccepted, checkboxes } = useAcceptance(refused);
  const start = ({ target }: Source): void =>
    target ? review(target) : latest.mutate(isAccepted ? kindsOf(refused) : []);
  return (
    <>
      <Button disabled={!source} loading={latest.isPending} onClick={() => source && start(source)}>
        Review the plan…
      </Button>
      {latest.isPending && waiting && (
        <Notice tone="warn" title="Waiting for the latest writes">
          {capitalize(waiting)}. To restore without them, choose "A point in time" or "A backup" in step 2.
        </Notice>
      )}
      <LossList losses={refused} />
      {checkboxes}
      {refused.length === 0 && <Failure error={error} title="The latest writes cannot be restored" />}
    </>
  );
}
