import type { Store, StoredObject } from './store.ts';

export async function listAll(store: Store, kind: string): Promise<readonly StoredObject[]> {
  let page = await store.list({ kind });
  const objects = [...page.items];
  while (page.continue) {
    page = await store.list({ kind, continue: page.continue });
    objects.push(...page.items);
  }
  return objects;
}
