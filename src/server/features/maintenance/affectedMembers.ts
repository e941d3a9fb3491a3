/** Lists the members that a maintenance task affects. */

import type { Scope } from '../../../maintenance/availability/index.ts';
import type { HostView, NodeView } from '../../../maintenance/service/index.ts';

export interface AffectedMembers {
  /** With their roles: `orders-0 (PRIMARY)`. */
  readonly members: readonly string[];
  /** Primaries that can step down. */
  readonly primaries: readonly string[];
}

export function affectedMembers(hosts: readonly HostView[]): (scope: Scope) => AffectedMembers {
  const byHost = new Map(hosts.map(({ host, nodes }) => [host, nodes]));
  const byKey = new Map(hosts.flatMap(({ nodes }) => nodes.map((view) => [view.node.key, view] as const)));
  return (scope) => {
    const views = scope.kind === 'host' ? (byHost.get(scope.host) ?? []) : nodeOf(scope, byKey);
    const primaries = views.flatMap(({ node, canStepDown }) => (canStepDown ? [node.name] : []));
    return { members: views.map(memberText), primaries };
  };
}

function nodeOf(scope: Scope, byKey: ReadonlyMap<string, NodeView>): readonly NodeView[] {
  const view = scope.kind === 'node' ? byKey.get(scope.node) : undefined;
  return view === undefined ? [] : [view];
}

const memberText = ({ node }: NodeView): string =>
  node.role === undefined ? node.name : `${node.name} (${node.role})`;
