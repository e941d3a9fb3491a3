/** Keeps objects in groups, so that those that refer to a database or a storage are found without a search. */
import type { Informer, ObjectChanged } from '../../../engine/informer.ts';
import type { ObjectKey, StoredObject } from '../../../engine/store.ts';

export type Named = Pick<ObjectKey, 'namespace' | 'name'>;

export const pathOf = ({ namespace, name }: Named): string => `${namespace}/${name}`;

/** Oldest first. */
export function byAge({ metadata: a }: StoredObject, { metadata: b }: StoredObject): number {
  return a.creationTimestamp.localeCompare(b.creationTimestamp) || a.uid.localeCompare(b.uid);
}

export class ObjectIndex<Kind extends string> {
  readonly #groups = new Map<string, Map<string, StoredObject<Kind>>>();

  /** `groupsOf` names the groups that an object of one of these kinds belongs to. */
  constructor(
    informer: Pick<Informer, 'all' | 'onChange'>,
    kinds: readonly Kind[],
    groupsOf: (object: StoredObject<Kind>) => readonly string[],
  ) {
    const isIndexed = (object: StoredObject | null): object is StoredObject<Kind> =>
      kinds.some((kind) => kind === object?.kind);
    const update = ({ before, after }: ObjectChanged): void => {
      if (isIndexed(before))
        for (const key of groupsOf(before)) {
          this.#groups.get(key)?.delete(before.metadata.uid);
          if (this.#groups.get(key)?.size === 0) this.#groups.delete(key);
        }
      if (isIndexed(after))
        for (const key of groupsOf(after))
          this.#groups.set(key, (this.#groups.get(key) ?? new Map()).set(after.metadata.uid, after));
    };
    informer.onChange(update);
    for (const kind of kinds) for (const after of informer.all<string>(kind)) update({ before: null, after });
  }

  keys(): string[] {
    return [...this.#groups.keys()];
  }

  group(key: string): StoredObject<Kind>[] {
    return [...(this.#groups.get(key)?.values() ?? [])];
  }
}
