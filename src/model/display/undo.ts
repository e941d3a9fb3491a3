/** Replaces the promise of an undo in the message of a Restore. */
export const withoutUndo = (message: string, why: string): string =>
  message.replace(/it can be undone until [^;]*/, `it can no longer be undone, because ${why}`);
