/** About three lines of a terminal. */
const MAX_LENGTH = 300;

/** Drops the last clauses of a long progress message. `status.now` has the whole text. */
export function brief(message: string): string {
  const end = message.length <= MAX_LENGTH ? -1 : message.lastIndexOf('; ', MAX_LENGTH);
  return end < 0 ? message : message.slice(0, end);
}
