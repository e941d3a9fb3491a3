import { getObject, listAll } from '../../core/connection/client.ts';
import type { Context } from '../../core/context.ts';
import { type GetOptions, get } from '../resources/get.ts';

export const withoutKind = (database: string): string => database.replace(/^(mongodbs?|mdb)\//i, '');

/** `belay operations [NAME]`, oldest first. */
export async function operations(
  context: Context,
  name: string | undefined,
  options: GetOptions,
): Promise<void> {
  const target = name === undefined ? undefined : withoutKind(name);
  const selector = target === undefined ? undefined : `belay.dev/mongodb=${target}`;
  if (target !== undefined && !options.watch && !options.allNamespaces) {
    const found = await listAll(context.client, 'operations', context.namespace, selector);
    // Throws `NotFound` if the database does not exist.
    if (found.length === 0) await getObject(context.client, 'mongodb', context.namespace, target);
  }
  const none = target === undefined ? undefined : `${target} has no operations`;
  return get(context, ['operations'], { ...options, selector, none });
}
