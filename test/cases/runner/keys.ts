/** The keys that the scenario runners understand. A scenario must not pass because a key was ignored. */
import { z } from 'zod';
import type { Scenario } from './scenario.ts';

/** An object with only these keys: `names` take any value, `nested` are checked in turn. */
const keys = (names: string, nested: Readonly<Record<string, z.ZodType>> = {}): z.ZodType =>
  z
    .strictObject({
      ...Object.fromEntries((names.match(/\S+/g) ?? []).map((name) => [name, z.unknown()])),
      ...nested,
    })
    .partial();

const limits = keys('cluster_limit cluster_ratio tenant_limit tenant_ratio');
const rings = keys('nto_select rings disabled_rings');

// source, note, model, sentinel, state_storage_note and most of mock only describe the original test.
const header = keys('id source note model steps', {
  layer: z.enum(['cms', 'maintenance', 'ydbops', 'unit']),
  status: z.enum(['current', 'adapted', 'derived', 'quirk']),
  mock: keys(
    'max_dynnodes_performed_per_tenant sigterm_after_ms max_seconds inject_performed_action_without_lock',
  ),
  cluster: keys(
    'pdisks nodes_without_pdisks erasure hosts tenants age_seconds bridge_piles storage_groups sentinel state_storage_note',
    {
      nodes: z.union([z.number(), z.record(z.string(), keys('version tenant state'))]),
      limits,
      state_storage: rings,
      sys_tablets: keys('nodes'),
      flags: keys('request_priorities locks_priority smart_mode composite_group'),
    },
  ),
});

const common = {
  // World.set rejects unknown keys of its own.
  set: keys('', { set: z.looseObject({ limits, state_storage: rings }).partial() }),
  advance: keys('advance'),
  restart_cms: keys('restart_cms'),
  note: keys('note'),
};
const actions = z.array(keys('restart shutdown reboot replace tenant service seconds'));
const verdict = { expect: keys('code reason count granted') };
const code = { expect: keys('code') };
const count = { expect: keys('count') };
const status = { expect: keys('status') };
const reply = { expect: keys('status performed pending states retry_after') };
const TASK = 'uid mode priority dry dry_run max_inflight description';
const rpc = keys('CompleteAction RefreshMaintenanceTask GetMaintenanceTask DropMaintenanceTask', {
  Login: keys('user password'),
  ListMaintenanceTasks: keys('user'),
  CreateMaintenanceTask: keys('task_uid description availability_mode lock_seconds priority', {
    groups: z.array(keys('node_id host')),
  }),
});

/** By layer, then by the first key of the step. */
const STEPS: Readonly<Record<string, Readonly<Record<string, z.ZodType>>>> = {
  cms: {
    ...common,
    request: keys('', {
      request: keys(
        'as user mode priority partial schedule dry duration tenant_policy evict_vdisks max_inflight',
        { actions },
      ),
      ...verdict,
    }),
    check: keys('check as user mode dry', verdict),
    done: keys('done user', code),
    reject: keys('reject user', code),
    approve: keys('approve as', { expect: keys('code count') }),
    reject_request: keys('reject_request', code),
    get_request: keys('get_request user', { expect: keys('code actions issues') }),
    list_requests: keys('list_requests', count),
    list_permissions: keys('list_permissions', count),
    list_notifications: keys('list_notifications', count),
    notify: keys('', { notify: keys('as user in_seconds', { actions }), ...code }),
  },
  maintenance: {
    ...common,
    create: keys('user', {
      create: keys(`${TASK} user`, {
        groups: z.array(z.array(keys('node host pdisk drain cordon type seconds'))),
      }),
      ...reply,
    }),
    create_drain: keys('', { create_drain: keys(`${TASK} node`), ...reply }),
    create_cordon: keys('', { create_cordon: keys(`${TASK} node`), ...reply }),
    refresh: keys('refresh', reply),
    get: keys('get', { when: z.string().regex(/^drain (running$|finished)/), ...reply }),
    complete: keys('complete', status),
    drop: keys('drop', { when: z.literal('hive not reachable'), ...status }),
    list: keys('list', { expect: keys('status uids') }),
  },
  ydbops: { ydbops: keys('ydbops expect_output', { expect_rpcs: z.array(z.union([z.string(), rpc])) }) },
};

/** Throws, naming every unknown key and its place. */
export function rejectUnknownKeys(scenario: Scenario): void {
  const check = (where: string, schema: z.ZodType, value: unknown): readonly string[] =>
    (schema.safeParse(value).error?.issues ?? []).map(
      ({ path, message }) => `${[where, ...path].join('.')}: ${message}`,
    );
  const problems = [
    ...check(scenario.id, header, scenario),
    ...scenario.steps.flatMap((step, i) =>
      check(`steps[${i}]`, STEPS[scenario.layer]?.[Object.keys(step)[0] ?? ''] ?? keys(''), step),
    ),
  ];
  if (problems.length > 0) throw new Error(problems.join('; '));
}
