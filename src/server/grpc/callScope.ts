/** Resolves a call's scope: a topology, one managed database or all of them. An ambiguous scope is an error. */

import type { Message } from '@bufbuild/protobuf';
import type { ServerUnaryCall } from '@grpc/grpc-js';
import type { Action } from '../../maintenance/availability/index.ts';
import type { MaintenanceService, NodeView } from '../../maintenance/service/index.ts';
import { allows, type Identity, requireRole } from '../../security/grants.ts';
import { visibleNodes } from '../auth/visibleNodes.ts';
import { BadAction, isNodeOf, managedNumbers, type NodeIds, topologyNumbers } from './convert.ts';

const DATABASE = 'x-ydb-database';

export interface ScopeDeps {
  readonly maintenance: MaintenanceService;
  /** Names of all topologies, in order. */
  readonly topologies: () => readonly string[];
  /** Default topology. If unset: the only topology, otherwise the managed databases. */
  readonly topology?: string;
  readonly scopes?: readonly DefaultScope[];
}

/** The scope of calls that name no database: those with the token of this name or, without `token`, all others. */
export type DefaultScope = Named & { readonly token?: string };

/** `views` has the current node states; most calls need only node ids. */
export interface CallScope {
  readonly numbers: NodeIds;
  /** For messages. */
  readonly name: string;
  readonly views: () => Promise<readonly NodeView[]>;
  /** Describes the first action outside this scope, or returns null. */
  readonly foreign: (actions: readonly Action[]) => Promise<string | null>;
}

export const databaseOf = (call: ServerUnaryCall<Message, unknown>): string =>
  String(call.metadata.get(DATABASE)[0] ?? '');

/** Uses the call's database, then the token's scope, then the endpoint's. Throws `BadAction` if none applies. */
export async function resolveScope(
  deps: ScopeDeps,
  call: ServerUnaryCall<Message, unknown>,
  caller: Identity,
): Promise<CallScope> {
  const database = databaseOf(call);
  if (!allows(caller, 'viewer', null)) return namespaceScope(deps, caller, database);
  const scope =
    deps.scopes?.find(({ token }) => token === caller.name) ??
    deps.scopes?.find(({ token }) => token === undefined);
  if (scope !== undefined && 'managed' in scope && database === '') return managedScope(deps, scope.managed);
  const named = await namedBy(
    scope !== undefined && 'topology' in scope ? { ...deps, topology: scope.topology } : deps,
    database,
  );
  if ('managed' in named) return managedScope(deps, named.managed);
  const { topology } = named;
  return {
    numbers: topologyNumbers(topology),
    name: `topology ${topology}`,
    views: () => deps.maintenance.nodes(topology),
    foreign: foreignTo(deps, (key) => isNodeOf(key, topology)),
  };
}

/** The members in a scoped token's namespaces, whatever the endpoint's default scope is. */
async function namespaceScope(deps: ScopeDeps, caller: Identity, database: string): Promise<CallScope> {
  const parts = database.split('/').filter((part) => part !== '');
  if (parts[0] !== undefined) requireRole(caller, 'viewer', parts[0], `read database ${database}`);
  const scope = await managedScope(deps, parts.join('/') || null);
  return { ...scope, views: async () => visibleNodes(caller, await scope.views()) };
}

/** Node ids do not depend on the selected database. */
async function managedScope(deps: ScopeDeps, database: string | null): Promise<CallScope> {
  const all = (await deps.maintenance.nodes()).filter(({ node }) => node.id === undefined);
  const views = all.filter(({ node }) => database === null || node.cluster === database);
  if (database !== null && views.length === 0)
    throw new BadAction(`database ${database} does not exist or has no members; check --maintenance-scope`);
  const others = new Set(all.filter((view) => !views.includes(view)).map(({ node }) => node.key));
  const isOurs = (key: string): boolean =>
    !others.has(key) && deps.topologies().every((name) => !isNodeOf(key, name));
  return {
    numbers: managedNumbers(all.map(({ node }) => node)),
    name: database === null ? 'the managed databases' : `the managed database ${database}`,
    views: async () => views,
    foreign: foreignTo(deps, isOurs),
  };
}

/** `managed` is one database, or null for all. */
type Named = { readonly topology: string } | { readonly managed: string | null };

async function namedBy(deps: ScopeDeps, database: string): Promise<Named> {
  const names = deps.topologies();
  const usual = deps.topology ?? (names.length === 1 ? names[0] : undefined);
  if (deps.topology !== undefined && !names.includes(deps.topology))
    throw new BadAction(`the default topology ${deps.topology} does not exist`);
  const path = database.replace(/^\/+|\/+$/g, '');
  if (path === '' && usual === undefined && names.length === 0) return { managed: null };
  if (path === '') return { topology: usual ?? which('', names) };
  const named = names.find((name) => path === name || path.split('/')[0] === name);
  if (named !== undefined) return { topology: named };
  const nodes = (await deps.maintenance.nodes()).map(({ node }) => node);
  const have = new Set(
    nodes.filter(({ tenant }) => tenant?.replace(/^\/+/, '') === path).map((node) => node.cluster),
  );
  const found = names.filter((name) => have.has(name));
  const [first, ...more] = found;
  if (first !== undefined) {
    const own = usual !== undefined && have.has(usual) ? usual : null;
    return {
      topology: more.length === 0 ? first : (own ?? which(`${database} is in several topologies. `, found)),
    };
  }
  if (nodes.some((node) => node.id === undefined && node.cluster === path)) return { managed: path };
  // The root of its databases (`/Root` of `/Root/db1`) is the cluster itself.
  const isRoot = nodes.some(
    ({ cluster, tenant }) => cluster === usual && tenant?.replace(/^\/+/, '').startsWith(`${path}/`),
  );
  if (usual !== undefined && isRoot) return { topology: usual };
  if (usual === undefined && names.length === 0) throw new BadAction(`database ${database} does not exist`);
  return which(`database ${database} does not exist. `, names);
}

function which(why: string, names: readonly string[]): never {
  throw new BadAction(
    `cannot select a topology: ${why}Specify one of ${names.join(', ')}, or one of its databases, in ${DATABASE}, or start the server with --maintenance-scope`,
  );
}

/** A host is in every scope that has a node on it; an empty host is in all. */
function foreignTo(
  { maintenance }: ScopeDeps,
  isOurs: (key: string) => boolean,
): (actions: readonly Action[]) => Promise<string | null> {
  return async (actions) => {
    const views = actions.some(({ scope }) => hostsOf(scope).length > 0) ? await maintenance.nodes() : [];
    const ours = new Set(views.filter(({ node }) => isOurs(node.key)).map(({ node }) => node.host));
    const others = new Set(views.map(({ node }) => node.host).filter((host) => !ours.has(host)));
    for (const { scope } of actions) {
      const host = hostsOf(scope).find((name) => others.has(name));
      if (host !== undefined) return `host ${host}`;
      const node = nodesOf(scope).find((key) => !isOurs(key));
      if (node !== undefined) return `node ${node}`;
    }
    return null;
  };
}

const hostsOf = (scope: Action['scope']): readonly string[] => {
  if (scope.kind === 'host') return [scope.host];
  return scope.kind === 'disks' ? scope.disks.flatMap((disk) => (disk.kind === 'path' ? disk.host : [])) : [];
};
const nodesOf = (scope: Action['scope']): readonly string[] => {
  if (scope.kind === 'node') return [scope.node];
  return scope.kind === 'disks' ? scope.disks.flatMap((disk) => (disk.kind === 'path' ? [] : disk.node)) : [];
};
