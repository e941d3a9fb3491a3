/** Validates a maintenance request's owner, topology and duplicate targets. */

import type { TaskRequest } from '../../api/maintenance.ts';
import { invalidInput, type Problem } from '../../base/error.ts';
import {
  BELAY_BEHAVIOUR,
  type TaskSpec,
  taskSpecOf,
  YDB_BEHAVIOUR,
} from '../../maintenance/availability/index.ts';
import type { MaintenanceService, NodeView } from '../../maintenance/service/index.ts';
import { inFlightProblem, type MaintenanceTask, type Warning } from '../../model/index.ts';
import { allows } from '../../security/grants.ts';
import type { Identity } from '../deps.ts';

/** Throws `Invalid` with all problems. */
export async function validateTaskRequest(
  maintenance: MaintenanceService,
  request: TaskRequest,
  spec: TaskSpec,
  by: Identity | null,
): Promise<void> {
  const { topology } = request;
  const targets = targetsOf(request, spec);
  const nodes = await maintenance.nodes();
  const problems = [
    ...ownerProblems(spec.owner, by, 'owner'),
    ...(topology === undefined ? [] : topologyProblems(topology, targets, nodes)),
    ...(request.compat === true ? [] : capProblems(spec)),
    // YDB CMS lets such an action wait for its own task.
    ...(request.compat === true ? [] : duplicateTargets(targets, nodes)),
  ];
  if (problems.length > 0) throw invalidInput('the task', problems);
}

function capProblems({ maxInFlight, groups }: TaskSpec): readonly Problem[] {
  const sizes = groups.map((group) => group.length);
  const message = inFlightProblem(maxInFlight, sizes);
  return message === null ? [] : [{ path: 'maxInFlight', message }];
}

interface Target {
  readonly path: string;
  readonly kind: 'host' | 'node';
  /** Name of the host, or key of the node. */
  readonly name: string;
}

/** In the order of the task: hosts and nodes of the short form, then groups. */
function targetsOf({ hosts = [], nodes = [] }: TaskRequest, { groups }: TaskSpec): readonly Target[] {
  const short = hosts.length + nodes.length;
  let nth = -1;
  return groups.flatMap((group, g) =>
    group.flatMap(({ scope }, a): readonly Target[] => {
      nth++;
      const path =
        nth < hosts.length
          ? `hosts.${nth}`
          : nth < short
            ? `nodes.${nth - hosts.length}`
            : `groups.${g}.actions.${a}.scope`;
      if (scope.kind === 'host') return [{ path, kind: 'host', name: scope.host }];
      return scope.kind === 'node' ? [{ path, kind: 'node', name: scope.node }] : [];
    }),
  );
}

function topologyProblems(
  topology: string,
  targets: readonly Target[],
  nodes: readonly NodeView[],
): readonly Problem[] {
  const hosts = new Set(nodes.flatMap(({ node }) => (node.cluster === topology ? [node.host] : [])));
  if (hosts.size === 0) return [{ path: 'topology', message: `topology ${topology} does not exist` }];
  return targets.flatMap(({ path, kind, name }) =>
    kind === 'host' && !hosts.has(name)
      ? [{ path, message: `host ${name} has no node of topology ${topology}` }]
      : [],
  );
}

/** A duplicate target would wait for its own lock. */
function duplicateTargets(targets: readonly Target[], nodes: readonly NodeView[]): readonly Problem[] {
  const hosts = new Set(targets.flatMap(({ kind, name }) => (kind === 'host' ? [name] : [])));
  const hostOf = new Map(nodes.map(({ node }) => [node.key, node.host]));
  const seen = new Set<string>();
  return targets.flatMap(({ path, kind, name }) => {
    const again = seen.has(`${kind} ${name}`);
    seen.add(`${kind} ${name}`);
    if (again) return [{ path, message: `${kind} ${name} is named twice` }];
    const host = kind === 'node' ? hostOf.get(name) : undefined;
    if (host === undefined || !hosts.has(host)) return [];
    return [{ path, message: `node ${name} is on host ${host}, which is also requested` }];
  });
}

/** Events record the owner, so only admins may name another. */
export function ownerProblems(owner: string, by: Identity | null, path: string): readonly Problem[] {
  if (by === null || allows(by, 'admin', null) || owner === by.name) return [];
  const message = `must be ${by.name} or omitted: only admins can set another owner`;
  return [{ path, message }];
}

/** Warns at admission about a task that would fail right after it is stored. */
export async function ungrantableWarnings(
  maintenance: MaintenanceService,
  name: string,
  spec: MaintenanceTask['spec'],
): Promise<readonly Warning[]> {
  const task = taskSpecOf(name, spec, 'whoever applies it', true);
  const compat = spec.compat === true ? YDB_BEHAVIOUR : BELAY_BEHAVIOUR;
  const { status, issues } = await maintenance.create(task, spec.topology, { compat });
  if (status === 'SUCCESS' || status === 'UNAVAILABLE') return [];
  const message = `can never be granted in the current configuration: ${issues.join('; ')}`;
  return [{ path: 'spec.groups', message }];
}
