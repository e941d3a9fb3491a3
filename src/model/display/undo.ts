/** The message of a Restore, with its promise of an undo withdrawn. */
export function withoutUndo(
  {
    message = '',
    undoNote,
  }: { readonly message?: string | undefined; readonly undoNote?: string | undefined },
  why: string,
): string {
  return undoNote ? message.replace(undoNote, `it can no longer be undone, because ${why}`) : message;
}
