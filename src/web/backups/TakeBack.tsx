/** Takes back one row of the search. A preview first shows what the selected writes have changed. */

import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import type { ApiObject } from '../../api/objects.ts';
import type { WriteRow } from '../../api/oplogSearch.ts';
import { earlierRevert, type RevertSpec, revertOfRow } from '../../api/revert.ts';
import { SECOND } from '../../base/units.ts';
import { describeRow } from '../../model/display/destructiveWrites.ts';
import { exampleCells, selectedCells } from '../../model/display/revert.ts';
import type { SelectedWrites } from '../../model/kinds/revert.ts';
import type { RevertExample } from '../../protocol/revert.ts';
import { at, call, createObject, jobOf, useRelated } from '../api/client.ts';
import type { MongoDB } from '../api/types.ts';
import { JobDialog } from '../change/Review.tsx';
import { Dialog } from '../ui/FormDialog.tsx';
import { Failure, Loading, Notice, Table } from '../ui/parts.tsx';

interface Preview {
  readonly spec: RevertSpec;
  readonly selected?: SelectedWrites | undefined;
  readonly examples?: readonly RevertExample[];
}

/** Runs a Restore that changes nothing. Deleting it ends its job when the dialog is closed. */
async function previewOf({ metadata }: MongoDB, row: WriteRow, signal: AbortSignal): Promise<Preview> {
  const spec = await revertOfRow(call, at(metadata).params, row);
  if (spec.revert === undefined) return { spec };
  const document = jobOf('Restore', metadata, { ...spec, revert: { ...spec.revert, preview: true } });
  const created = await createObject('restores', metadata.namespace, document);
  const params = { ...at(created.metadata).params, plural: 'restores' } as const;
  try {
    for (;;) {
      await new Promise((resolve) => setTimeout(resolve, SECOND));
      signal.throwIfAborted();
      const restore = (await call('GET namespaces/{ns}/{plural}/{name}', { params })) as ApiObject<'Restore'>;
      const { state = 'Waiting', message, revert } = restore.status ?? {};
      if (state === 'Waiting' || state === 'Running') continue;
      if (state !== 'Succeeded') throw new Error(message);
      const { items } = await call('GET namespaces/{ns}/restores/{name}/examples', at(created.metadata));
      return { spec, selected: revert?.selected, examples: items };
    }
  } finally {
    await call('DELETE namespaces/{ns}/{plural}/{name}', { params });
  }
}

const Cells = ({
  headers,
  rows,
}: {
  headers: readonly string[];
  rows: readonly (readonly string[])[];
}): ReactNode => (
  <Table
    rows={rows}
    rowKey={(row) => String(rows.indexOf(row))}
    empty={null}
    columns={Object.fromEntries(
      headers.map((header, index) => [header, (row: readonly string[]) => row[index]]),
    )}
  />
);

interface Props {
  readonly database: MongoDB;
  readonly row: WriteRow;
  readonly onClose: () => void;
}

export function TakeBack({ database, row, onClose }: Props): ReactNode {
  const { metadata } = database;
  const title = `Take back the ${describeRow(row)}`;
  const restores = useRelated(metadata, 'Restore').data?.items;
  const { data, error } = useQuery({
    queryKey: ['revert-preview', metadata.uid, row.position, row.namespace],
    queryFn: ({ signal }) => previewOf(database, row, signal),
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  if (data === undefined || restores === undefined)
    return (
      <Dialog title={title} onClose={onClose} wide>
        <Failure error={error} title="The preview failed" />
        {!error && (
          <div className="muted">
            Belay recovers the earlier documents from a snapshot. Nothing changes yet.
          </div>
        )}
        {!error && <Loading />}
      </Dialog>
    );
  const { spec, selected, examples = [] } = data;
  const earlier = earlierRevert(restores, metadata.name, spec);
  return (
    <JobDialog database={database} job={{ title, kind: 'Restore', spec }} onClose={onClose}>
      {earlier && (
        <Notice tone="warn" title={`Restore ${earlier.metadata.name} has already taken these writes back`}>
          Apply the plan only to try its conflicts again.
        </Notice>
      )}
      {selected && (
        <Cells headers={['Collection', 'Write', 'Field', 'Count']} rows={selectedCells(selected)} />
      )}
      <Cells
        headers={['Example from', '_id', 'Field', 'Before', 'After']}
        rows={examples.map(exampleCells)}
      />
    </JobDialog>
  );
}
