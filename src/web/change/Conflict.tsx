/** What the editor shows when the stored document has changed. The change may be the user's own, if its reply was lost. */

import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { editable } from '../../model/schema/editable.ts';
import { at, call, hasStatus } from '../api/client.ts';
import type { MongoDB } from '../api/types.ts';
import { databaseUrl } from '../ui/format.ts';
import { Failure, Loading, Notice, SmallButton } from '../ui/parts.tsx';
import { metadataChanges } from './draft.ts';

/** The server decides, because it adds the defaults. A document that it refuses is not the stored one. */
async function isStored(live: MongoDB, edited: unknown): Promise<boolean> {
  if (edited === undefined || metadataChanges(editable(live), edited).length > 0) return false;
  try {
    const request = { ...at(live.metadata), body: edited, query: { dryRun: 'plan' } } as const;
    return (await call('PUT namespaces/{ns}/mongodb/{name}', request)).changes.length === 0;
  } catch (error) {
    if (hasStatus(error, 400, 403, 409, 422)) return false;
    throw error;
  }
}

interface Props {
  readonly live: MongoDB;
  /** Undefined while its YAML is not valid. */
  readonly edited: unknown;
  readonly onMerge: () => void;
  readonly onDiscard: () => void;
}

export function Conflict({ live, edited, onMerge, onDiscard }: Props): ReactNode {
  const { name } = live.metadata;
  const { data: isApplied, error } = useQuery({
    queryKey: ['is stored', editable(live), edited],
    queryFn: () => isStored(live, edited),
    refetchInterval: ({ state }) => state.error !== null && 2000,
  });
  if (isApplied === undefined) return error ? <Failure error={error} /> : <Loading />;
  if (isApplied)
    return (
      <Notice
        tone="good"
        title={`${name} has your edits`}
        actions={
          <Link href={databaseUrl(live.metadata, 'activity')} onClick={onDiscard}>
            See what Belay is doing
          </Link>
        }
      >
        The stored document equals this one, so there is nothing left to apply.
      </Notice>
    );
  return (
    <Notice
      tone="warn"
      title={`${name} was changed since you began editing`}
      actions={
        <SmallButton disabled={edited === undefined} onClick={onMerge}>
          Merge and review again
        </SmallButton>
      }
    >
      The stored document differs from this one. Merge your edits into it to get a new plan.
    </Notice>
  );
}
