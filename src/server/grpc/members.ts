/** How the members of managed databases appear to gRPC clients, and how tasks about them are prepared. */
import type { Action, NodeSpec, TaskSpec } from '../../maintenance/availability/index.ts';
import { BadAction } from './convert.ts';

export interface MemberOptions {
  /** A primary steps down before its lock is granted. */
  readonly stepDown?: boolean;
  /** Members are dynamic nodes of the tenant `/NAMESPACE/NAME` instead of storage nodes. */
  readonly tenants?: boolean;
  /** `spec.failureDomains` of every Host, by name. */
  readonly failureDomains?: () => ReadonlyMap<string, Readonly<Record<string, string>>>;
}

/** Gives members their address, location and tenant. Topology nodes have their own. */
export function presenter(options: MemberOptions): (node: NodeSpec) => NodeSpec {
  const hosts = options.failureDomains?.();
  return (node) => {
    if (node.id !== undefined) return node;
    const domains = hosts?.get(node.host) ?? {};
    const dataCenter = domains['dataCenter'] ?? domains['dc'] ?? domains['zone'];
    return {
      ...node,
      host: node.address ?? node.host,
      location: { ...domains, ...(dataCenter === undefined ? {} : { dataCenter }) },
      ...(options.tenants === true ? { tenant: `/${node.cluster}` } : {}),
    };
  };
}

/** Resolves addresses to Host names and puts primaries last, so that a rolling restart causes one election. */
export function memberTask(
  task: TaskSpec,
  members: readonly NodeSpec[],
  { stepDown = false }: MemberOptions,
): TaskSpec {
  const primaries = members.filter(({ role }) => role === 'PRIMARY');
  const keys = new Set(primaries.map(({ key }) => key));
  const hosts = new Set(primaries.map(({ host }) => host));
  const hasPrimary = (group: readonly Action[]): boolean =>
    group.some(({ scope }) =>
      scope.kind === 'host' ? hosts.has(scope.host) : scope.kind === 'node' && keys.has(scope.node),
    );
  const groups = task.groups.map((group) => group.map((action) => withHostName(action, members)));
  return {
    ...task,
    stepDown,
    groups: [...groups.filter((g) => !hasPrimary(g)), ...groups.filter(hasPrimary)],
  };
}

function withHostName(action: Action, members: readonly NodeSpec[]): Action {
  if (action.scope.kind !== 'host') return action;
  const address = action.scope.host;
  const names = [
    ...new Set(members.filter((m) => m.address === address || m.host === address).map((m) => m.host)),
  ];
  if (names.length > 1)
    throw new BadAction(`${address} matches the hosts ${names.join(', ')}; use a Host name or node ids`);
  const [host = address] = names;
  return host === address ? action : { ...action, scope: { kind: 'host', host, address } };
}
