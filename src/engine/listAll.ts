import type { ListQuery, Store, StoredObject } from './store.ts';

const PAGE_SIZE = 500;

/** Reads every page. */
export async function listAll<Kind extends string>(
  store: Pick<Store, 'list'>,
  kind: Kind,
  filter: Pick<ListQuery, 'namespace' | 'namespaces' | 'labelSelector'> = {},
): Promise<readonly StoredObject<Kind>[]> {
  const query = { ...filter, kind, limit: PAGE_SIZE };
  let page = await store.list(query);
  const objects = [...page.items];
  while (page.continue !== null) {
    page = await store.list({ ...query, continue: page.continue });
    objects.push(...page.items);
  }
  return objects;
}
