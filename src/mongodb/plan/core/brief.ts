/** About three lines of a terminal. */
const MAX_LENGTH = 300;

/** Drops the last clauses or list items of a long progress message. `status.now` has the whole text. */
export function brief(message: string): string {
  if (message.length <= MAX_LENGTH) return message;
  const clause = message.lastIndexOf('; ', MAX_LENGTH);
  if (clause >= 0) return message.slice(0, clause);
  const item = message.lastIndexOf(', ', MAX_LENGTH - 2);
  return item < 0 ? message : `${message.slice(0, item)} …`;
}
