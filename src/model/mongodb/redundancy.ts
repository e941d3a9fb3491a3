/** Whether a replica set with these members keeps a majority and an electable member while any one of them restarts. */
export function hasRedundancy(
  members: readonly { readonly votes: number; readonly priority: number }[],
): boolean {
  const voters = members.filter(({ votes }) => votes === 1);
  return voters.length >= 3 && voters.filter(({ priority }) => priority > 0).length >= 2;
}
