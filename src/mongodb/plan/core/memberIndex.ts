/** Lookups in a list of member views. They are cached per list, because a search for each member would be quadratic. */

interface View {
  readonly member: { readonly name: string; readonly replicaSet: string };
}

function lookupBy(
  field: keyof View['member'],
): <T extends View>(all: readonly T[], value: string) => readonly T[] {
  const indexes = new WeakMap<readonly View[], ReadonlyMap<string, readonly View[]>>();
  return <T extends View>(all: readonly T[], value: string): readonly T[] => {
    // An index would cost more than it saves.
    if (all.length < 10) return all.filter(({ member }) => member[field] === value);
    if (!indexes.has(all))
      indexes.set(
        all,
        Map.groupBy(all, ({ member }) => member[field]),
      );
    return (indexes.get(all)?.get(value) ?? []) as readonly T[];
  };
}

/** The members of a replica set, or the routers. */
export const membersIn = lookupBy('replicaSet');

const named = lookupBy('name');

export const viewNamed = <T extends View>(all: readonly T[], name: string): T | undefined =>
  named(all, name)[0];
