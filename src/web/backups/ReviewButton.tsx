/** Opens the plan of a guided restore. For the latest data, the running members first upload their newest writes. */
import { Button } from '@mantine/core';
import { type ReactNode, useEffect, useEffectEvent, useState } from 'react';
import { UPLOAD_IDLE_LIMIT, waitForUpload } from '../../api/uploadWait.ts';
import { formatDuration } from '../../base/units.ts';
import { useRequest } from '../api/action.ts';
import { ApiError, call } from '../api/client.ts';
import type { DatabaseProps } from '../database/rights.ts';
import { Failure, Notice } from '../ui/parts.tsx';
import { pointsOf, type Source, sourceOf } from './restoreChoice.ts';
import type { Moment } from './restoreForm.ts';

const WITHOUT_LATEST_WRITES = 'To restore without them, choose "A point in time" or "A backup" in step 2.';

interface Props extends DatabaseProps {
  readonly moment: Moment;
  /** Undefined while an answer is missing. */
  readonly source: Source | undefined;
  readonly review: (source: Source) => void;
}

/** Give it a new key when an answer changes, so that an upload that ends afterwards opens no plan. */
export function ReviewButton({ database, moment, source, review }: Props): ReactNode {
  const [isSlow, setSlow] = useState(false);
  const upload = useRequest(async (name: string): Promise<Source> => {
    setSlow(false);
    const params = { ns: database.metadata.namespace, name };
    const { backup, done } = await waitForUpload(call, params, () => setSlow(true));
    if (!done) {
      const detail = `The upload has made no progress for ${formatDuration(UPLOAD_IDLE_LIMIT)}.`;
      throw new ApiError(409, { detail, fix: WITHOUT_LATEST_WRITES });
    }
    const latest = sourceOf(database, pointsOf(database, [backup]), moment);
    if (!latest.ok) throw new Error(latest.error);
    return latest.value;
  });
  const onUploaded = useEffectEvent(review);
  useEffect(() => upload.data && onUploaded(upload.data), [upload.data]);
  const start = (chosen: Source): void =>
    moment.kind === 'latest' ? upload.mutate(chosen.backup.name) : review(chosen);
  return (
    <>
      <Button disabled={!source} loading={upload.isPending} onClick={() => source && start(source)}>
        Review the plan…
      </Button>
      {upload.isPending && isSlow && (
        <Notice tone="warn" title="The latest writes are still being uploaded">
          {WITHOUT_LATEST_WRITES}
        </Notice>
      )}
      <Failure error={upload.error} title="The latest writes cannot be restored" />
    </>
  );
}
