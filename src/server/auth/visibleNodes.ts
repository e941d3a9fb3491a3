import type { NodeView } from '../../maintenance/service/index.ts';
import { type Identity, namespacesWith } from '../../security/grants.ts';

/** A scoped identity sees the members of its namespaces, and no topology nodes. */
export function visibleNodes(identity: Identity | null, views: readonly NodeView[]): readonly NodeView[] {
  const namespaces = namespacesWith(identity, 'viewer');
  if (namespaces === undefined) return views;
  return views.filter(
    ({ node }) =>
      node.id === undefined && namespaces.some((namespace) => node.cluster.startsWith(`${namespace}/`)),
  );
}
