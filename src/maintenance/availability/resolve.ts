/** Resolves an action to the components that it locks. */
import type { Fleet, Item } from './fleet.ts';
import { refuse } from './rules/context.ts';
import type { Action, DiskRef, Refusal } from './types.ts';

/** The nodes, the disks or the empty host that an action covers. */
export type Target =
  | { readonly kind: 'nodes'; readonly nodes: readonly number[] }
  | { readonly kind: 'disks'; readonly disks: readonly number[]; readonly vdisks: readonly number[] }
  | { readonly kind: 'emptyHost'; readonly host: number }
  | { readonly kind: 'none'; readonly refusal: Refusal };

const none = (refusal: Refusal): Target => ({ kind: 'none', refusal });

/** A missing component gives the refusal `NoSuchHost`, `NoSuchNode`, `NoSuchDisk` or `NoSuchService`. */
export function resolve(fleet: Fleet, action: Action): Target {
  const { scope } = action;
  switch (scope.kind) {
    case 'disks':
      return resolveDisks(fleet, scope.disks);
    case 'node': {
      const n = fleet.node(scope.node);
      if (n === undefined)
        return none(refuse('NO_SUCH_HOST', 'NoSuchNode', `node ${scope.node} does not exist`));
      return withService(fleet, [n], action, scope.node);
    }
    case 'host': {
      const nodes = fleet.host(scope.host);
      if (nodes === undefined)
        return none(refuse('NO_SUCH_HOST', 'NoSuchHost', `host ${scope.host} does not exist`));
      // The host itself is locked, so the lock also covers nodes that are placed there later.
      if (nodes.length === 0 && action.service === undefined)
        return { kind: 'emptyHost', host: fleet.hostAt(scope.host) ?? -1 };
      return withService(fleet, nodes, action, scope.host);
    }
  }
}

function withService(fleet: Fleet, nodes: readonly number[], action: Action, name: string): Target {
  const { service } = action;
  if (service === undefined) return { kind: 'nodes', nodes };
  const running = nodes.filter((n) => (fleet.nodes[n]?.kind === 'dynamic') === (service === 'dynnode'));
  if (running.length > 0) return { kind: 'nodes', nodes: running };
  return none(refuse('NO_SUCH_SERVICE', 'NoSuchService', `${name} does not run service ${service}`));
}

function resolveDisks(fleet: Fleet, refs: readonly DiskRef[]): Target {
  const disks: number[] = [];
  const vdisks: number[] = [];
  for (const ref of refs) {
    if (ref.kind === 'vdisk') {
      const v = findVdisk(fleet, ref.group, ref.node);
      if (v === undefined) return noDisk(`vdisk of group ${ref.group} on ${ref.node}`);
      vdisks.push(v);
      continue;
    }
    const [d, name] =
      ref.kind === 'path'
        ? [fleet.diskAtPath(ref.host, ref.path), `${ref.path} on ${ref.host}`]
        : [fleet.disk(fleet.node(ref.node) ?? -1, ref.disk), `${ref.disk} on ${ref.node}`];
    if (d === undefined) return noDisk(`disk ${name}`);
    disks.push(d);
  }
  return { kind: 'disks', disks, vdisks };
}

const noDisk = (what: string): Target =>
  none(refuse('NO_SUCH_DEVICE', 'NoSuchDisk', `${what} does not exist`));

/** Searches by node, because group ids are unique only within a topology. */
function findVdisk(fleet: Fleet, group: number, node: string): number | undefined {
  const n = fleet.node(node);
  if (n === undefined) return undefined;
  const [from, to] = fleet.vdisksOf(n);
  for (let v = from; v < to; v++) if (fleet.groupIds[fleet.vdiskGroup[v] as number] === group) return v;
  return undefined;
}

/** The components to lock. A node with a locked disk counts once toward its limits. */
export function itemsOf(fleet: Fleet, target: Target): readonly Item[] {
  if (target.kind === 'none') return [];
  if (target.kind === 'emptyHost') return [{ kind: 'host', index: target.host }];
  if (target.kind === 'nodes') return target.nodes.map((index) => ({ kind: 'node', index }));
  const nodes = new Set<number>();
  for (const d of target.disks) nodes.add(fleet.diskNode[d] as number);
  for (const v of target.vdisks) nodes.add(fleet.vdiskNode[v] as number);
  return [
    ...target.disks.map((index): Item => ({ kind: 'disk', index })),
    ...target.vdisks.map((index): Item => ({ kind: 'vdisk', index })),
    ...[...nodes].map((index): Item => ({ kind: 'device', index })),
  ];
}
