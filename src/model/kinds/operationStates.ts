/** The states of an Operation. */

/** How an operation stands. */
export const OPERATION_STATES = [
  'Waiting',
  'Running',
  'Succeeded',
  'Failed',
  'Cancelled',
  'Superseded',
] as const;

/** Whether an operation is over, by how it stands. */
export const isOperationOver = (state: unknown): boolean =>
  state === 'Succeeded' || state === 'Failed' || state === 'Cancelled' || state === 'Superseded';
