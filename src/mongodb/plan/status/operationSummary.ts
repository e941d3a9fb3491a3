/** Summarizes operations in the cluster's status, from which their start and end events are derived. */
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import { runningOperations } from '../core/operations/running.ts';
import type { EndedOperation, OperationRequest, RunningOperation } from '../core/operations/types.ts';
import type { Observed, State } from '../core/types.ts';

type OperationSummary = NonNullable<MongoDBStatus['operations']>[number];

/**
 * The running and the just-finished operations. A finished one appears in at least one status, because its document is
 * updated in the same transaction.
 */
export function operationSummaries(
  state: State,
  { requests }: Observed,
  before: MongoDBStatus | null,
): Pick<MongoDBStatus, 'operation' | 'operations'> {
  const { operation, ended } = state;
  const operations = [
    ...ended.flatMap((over) => endedSummary(over, requests, before) ?? []),
    ...runningOperations(state).map((one) => runningSummary(one, requests)),
  ];
  if (operations.length === 0) return {};
  return { operations, ...(operation === null ? {} : { operation: operation.name }) };
}

function runningSummary(
  { uid, name, type }: RunningOperation,
  requests: readonly OperationRequest[],
): OperationSummary {
  return { uid, name, type, state: 'Running', ...askedBy(requests.find((r) => r.uid === uid)) };
}

/** Null if the document is deleted and the previous status does not list it. */
function endedSummary(
  { uid, state, message }: EndedOperation,
  requests: readonly OperationRequest[],
  before: MongoDBStatus | null,
): OperationSummary | null {
  const how = { state, ...(message === '' ? {} : { message }) };
  const request = requests.find((r) => r.uid === uid);
  if (request !== undefined)
    return { uid, name: request.name, type: request.spec.type, ...how, ...askedBy(request) };
  const known = before?.operations?.find((o) => o.uid === uid);
  return known === undefined ? null : { ...known, ...how };
}

const askedBy = (request: OperationRequest | undefined): Pick<OperationSummary, 'requestedBy'> =>
  request?.requestedBy === undefined ? {} : { requestedBy: request.requestedBy };
